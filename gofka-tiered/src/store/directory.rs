//! The parts of a `file://` store that `object_store` does not do well enough: it reads in pieces
//! of 8 KiB, and it neither lists nor deletes the temporary file of an upload that a crash has
//! interrupted.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};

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
pub(super) fn list(root: PathBuf, name: String) -> BoxStream<'static, Result<String, StoreError>> {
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

/// The keys of the files in one directory. Its subdirectories are added to `waiting`.
fn read(path: &Path, name: &str, waiting: &mut Vec<String>) -> io::Result<Vec<String>> {
    let mut keys = Vec::new();
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        let key = format!("{name}/{}", entry.file_name().to_string_lossy());
        if entry.file_type()?.is_dir() { &mut *waiting } else { &mut keys }.push(key);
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
