//! The parts of a `file://` store that `object_store` does not do well enough: it reads in pieces
//! of 8 KiB, and it neither lists nor deletes the temporary file of an upload that a crash has
//! interrupted, and it lets all users read what it writes.

use std::fs::{self, DirBuilder, File, Permissions};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::fs::{DirBuilderExt, FileExt, PermissionsExt};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};

use super::Listing;
use crate::error::StoreError;

const CHUNK_BYTES: u64 = 256 << 10;

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, StoreError> {
    let done =
        tokio::task::spawn_blocking(work).await.unwrap_or_else(|it| Err(io::Error::other(it)));
    done.map_err(|error| StoreError::Failed(error.to_string()))
}

fn at(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

/// Closes the cluster's directory, in which `key` is, to other users: backups have credentials. If
/// the store's root is writable by its group, brokers may share it as different users.
pub(super) async fn protect(root: PathBuf, key: &str) -> Result<(), StoreError> {
    const OTHERS: u32 = 0o007;
    let Some((cluster, _)) = key.split_once('/') else { return Ok(()) };
    let path = root.join(cluster);
    blocking(move || {
        let mode = |path: &Path| fs::metadata(path).map(|it| it.permissions().mode());
        match mode(&path) {
            Ok(open) if open & OTHERS != 0 => {
                // Some network drives have fixed permissions.
                let closed = fs::set_permissions(&path, Permissions::from_mode(open & !OTHERS));
                if closed.is_ok() && mode(&path).is_ok_and(|now| now != open) {
                    tracing::warn!(path = %path.display(),
                        "removed other users' access to the backups, which contain credentials");
                }
                Ok(())
            }
            Ok(_) => Ok(()),
            Err(_) => {
                fs::create_dir_all(&root).map_err(|error| at(&root, &error))?;
                let is_shared = mode(&root)? & 0o022 == 0o020;
                let mut builder = DirBuilder::new();
                builder.recursive(true).mode(if is_shared { 0o770 } else { 0o700 });
                builder.create(&path).map_err(|error| at(&path, &error))?;
                File::open(&root)?.sync_all()
            }
        }
    })
    .await
}

/// The bytes of `file` in `range`.
pub(super) fn chunks(
    file: File,
    range: Range<u64>,
) -> BoxStream<'static, Result<Bytes, StoreError>> {
    let next = |(file, rest): (File, Range<u64>)| {
        blocking(move || {
            if rest.is_empty() {
                return Ok(None);
            }
            let end = rest.end.min(rest.start + CHUNK_BYTES);
            let mut chunk = vec![0; (end - rest.start) as usize];
            file.read_exact_at(&mut chunk, rest.start)?;
            Ok(Some((Bytes::from(chunk), (file, end..rest.end))))
        })
    };
    stream::try_unfold((file, range), next).boxed()
}

/// The keys of all files below the directory `name`, one directory after the other.
pub(super) fn list(root: PathBuf, name: String) -> Listing {
    let next = |(root, mut waiting): (PathBuf, Vec<String>)| {
        blocking(move || {
            let Some(name) = waiting.pop() else { return Ok(None) };
            let path = root.join(&name);
            let keys = match read(&path, &name, &mut waiting) {
                Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
                keys => keys.map_err(|error| at(&path, &error))?,
            };
            Ok(Some((stream::iter(keys).map(Ok), (root, waiting))))
        })
    };
    stream::try_unfold((root, vec![name]), next).try_flatten().boxed()
}

/// The keys and sizes of the files in one directory. Its subdirectories are added to `waiting`.
fn read(path: &Path, name: &str, waiting: &mut Vec<String>) -> io::Result<Vec<(String, u64)>> {
    let mut keys = Vec::new();
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        let key = format!("{name}/{}", entry.file_name().to_string_lossy());
        if entry.file_type()?.is_dir() {
            waiting.push(key);
            continue;
        }
        match entry.metadata() {
            // The file was renamed or deleted during the listing.
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            metadata => keys.push((key, metadata?.len())),
        }
    }
    Ok(keys)
}

/// Deletes files, and the directories of partitions and topics that become empty.
pub(super) async fn delete(root: PathBuf, keys: Vec<String>) -> Result<(), StoreError> {
    blocking(move || {
        for key in keys {
            let path = root.join(&key);
            match fs::remove_file(&path) {
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(at(&path, &error)),
                _ => {}
            }
            let parents = Path::new(&key).ancestors().skip(1);
            for parent in parents.take_while(|parent| parent.components().count() > 1) {
                if fs::remove_dir(root.join(parent)).is_err() {
                    break;
                }
            }
        }
        Ok(())
    })
    .await
}
