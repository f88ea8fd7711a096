//! Damages one file of a stopped node.

use std::fs;
use std::path::Path;

use anyhow::Result;
use fastrand::Rng;

use crate::files::files_below;

/// A node may refuse to start if these are damaged.
const REQUIRED: [&str; 4] =
    ["__cluster_metadata-0", "meta.properties", ".gofka_journal_0", ".gofka_journal_1"];

/// Returns what it has done.
pub(crate) fn damage_one_file(log_dir: &Path, random: &mut Rng) -> Result<String> {
    let mut files = files_below(log_dir)?;
    files.retain(|file| !REQUIRED.iter().any(|name| file.starts_with(log_dir.join(name))));

    // Each kind of file is as likely as any other, however many there are of it.
    let mut kinds: Vec<_> = files.iter().map(|file| kind_of(file)).collect();
    kinds.sort_unstable();
    kinds.dedup();
    let kind = random.choice(kinds);
    files.retain(|file| Some(kind_of(file)) == kind);
    let Some(file) = random.choice(files) else { return Ok("found no file".to_owned()) };

    let mut bytes = fs::read(&file)?;
    let at = random.usize(..=bytes.len());
    let harm = match random.u8(..3) {
        0 if at < bytes.len() => {
            bytes[at] ^= 1 << random.u8(..8);
            fs::write(&file, bytes)?;
            format!("flipped a bit of byte {at} in")
        }
        1 => {
            fs::write(&file, &bytes[..at])?;
            format!("kept {at} bytes of")
        }
        _ => {
            fs::remove_file(&file)?;
            "removed".to_owned()
        }
    };
    Ok(format!("{harm} {}", file.display()))
}

fn kind_of(file: &Path) -> String {
    file.extension().or(file.file_name()).unwrap_or_default().to_string_lossy().into_owned()
}
