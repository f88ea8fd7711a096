//! The five ways to damage a file. A seed chooses the position.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;

use compat_tests::batch;
use compat_tests::faults::seed::Seed;

use super::files::{Listing, Role, Target};

/// A sector. A page would cover each of the small files completely.
const BLOCK: usize = 512;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Harm {
    Delete,
    Truncate,
    Zero,
    Flip,
    Older,
}

/// A harm with its position.
#[derive(Clone, Copy, Debug)]
pub(super) enum Change {
    Delete,
    Truncate { length: usize },
    Zero { from: usize, to: usize },
    Flip { byte: usize, bit: usize },
    Older { copy: usize },
}

impl Harm {
    pub(super) const ALL: [Self; 5] =
        [Self::Delete, Self::Truncate, Self::Zero, Self::Flip, Self::Older];

    pub(super) fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }

    /// Returns `None` if this harm cannot change the target, such as a flip in an empty file.
    /// `copies` ends with the current files.
    pub(super) fn plan(self, target: &Target, copies: &[Listing], seed: u64) -> Option<Change> {
        let seed = &mut Seed::new(seed);
        let current = copies.last().expect("the current files");
        let bytes = current.get(&target.path).map_or(&[][..], Vec::as_slice);
        // A journal ends with unused zeros.
        let used = bytes.iter().rposition(|byte| *byte != 0).map_or(bytes.len(), |last| last + 1);

        Some(match self {
            Self::Delete => Change::Delete,
            // A cut between two batches leaves no invalid batch that would reveal it.
            Self::Truncate if target.role == Role::Records && seed.below(2) == 0 => {
                let batches = batch::split(bytes);
                let kept = &batches[..choose(seed, 0..batches.len())?];
                Change::Truncate { length: kept.iter().map(|batch| batch.bytes.len()).sum() }
            }
            Self::Truncate => Change::Truncate { length: choose(seed, 0..used)? },
            Self::Zero => {
                let from = choose(seed, (0..used).filter(|at| bytes[*at] != 0))? / BLOCK * BLOCK;
                Change::Zero { from, to: bytes.len().min(from + BLOCK) }
            }
            Self::Flip => Change::Flip { byte: choose(seed, 0..used)?, bit: choose(seed, 0..8)? },
            Self::Older => {
                let different = (0..copies.len()).filter(|copy| {
                    let older = below(&copies[*copy], &target.path);
                    !older.is_empty() && older != below(current, &target.path)
                });
                Change::Older { copy: choose(seed, different)? }
            }
        })
    }
}

impl Change {
    pub(super) fn apply(self, data_dir: &Path, target: &Path, copies: &[Listing]) {
        let path = data_dir.join(target);
        match self {
            Self::Delete => remove(&path),
            Self::Truncate { length } => open(&path).set_len(length as u64).expect("a file"),
            Self::Zero { from, to } => overwrite(&path, from, &vec![0; to - from]),
            Self::Flip { byte, bit } => flip(&path, byte, bit),
            Self::Older { copy } => put_back(data_dir, target, &copies[copy]),
        }
    }
}

pub(super) fn flip(path: &Path, byte: usize, bit: usize) {
    let bytes = fs::read(path).expect("a file");
    overwrite(path, byte, &[bytes[byte] ^ (1 << bit)]);
}

/// Removes a file or a directory.
pub(super) fn remove(path: &Path) {
    let removed = if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
    removed.unwrap_or_else(|error| panic!("{}: {error}", path.display()));
}

/// Replaces a file or a directory with its version in `copy`.
pub(super) fn put_back(data_dir: &Path, target: &Path, copy: &Listing) {
    if data_dir.join(target).exists() {
        remove(&data_dir.join(target));
    }

    for (path, bytes) in below(copy, target) {
        let path = data_dir.join(path);
        fs::create_dir_all(path.parent().expect("a directory")).expect("a new directory");
        fs::write(path, bytes).expect("a new file");
    }
}

/// Changes bytes as a bad disk does: the file keeps its inode and its modification time.
fn overwrite(path: &Path, position: usize, bytes: &[u8]) {
    let file = open(path);
    let modified = file.metadata().and_then(|metadata| metadata.modified()).expect("a time");

    file.write_all_at(bytes, position as u64).expect("a writable file");
    file.set_modified(modified).expect("its own file");
}

fn open(path: &Path) -> File {
    File::options().write(true).open(path).expect("a writable file")
}

fn below<'a>(listing: &'a Listing, target: &Path) -> Vec<(&'a Path, &'a [u8])> {
    let files = listing.iter().filter(|(path, _)| path.starts_with(target));
    files.map(|(path, bytes)| (path.as_path(), bytes.as_slice())).collect()
}

fn choose(seed: &mut Seed, mut choices: impl Iterator<Item = usize> + Clone) -> Option<usize> {
    let count = choices.clone().count();
    choices.nth(seed.below(count as u64) as usize)
}
