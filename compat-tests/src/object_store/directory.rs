//! A `file://` store in a temporary directory.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use tempfile::TempDir;

use super::{Backend, Settings};

#[derive(Debug)]
pub(super) struct Directory(TempDir);

impl Directory {
    pub(super) fn new(parent: &Path) -> Self {
        let directory = tempfile::Builder::new().prefix("compat-store-").tempdir_in(parent);
        Self(directory.expect("a directory"))
    }
}

impl Backend for Directory {
    fn url(&self) -> String {
        format!("file://{}", self.0.path().display())
    }

    fn address(&self) -> Option<SocketAddr> {
        None
    }

    fn access(&self, _: Option<SocketAddr>) -> Settings {
        Settings::new()
    }

    /// A broker may delete files and directories meanwhile. Those are left out.
    fn list(&self) -> BTreeMap<String, u64> {
        let (mut objects, mut waiting) = (BTreeMap::new(), vec![self.0.path().to_owned()]);
        while let Some(directory) = waiting.pop() {
            for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
                let (path, Ok(metadata)) = (entry.path(), entry.metadata()) else { continue };
                if metadata.is_dir() {
                    waiting.push(path);
                } else {
                    let key = path.strip_prefix(self.0.path()).expect("it is in the store");
                    objects.insert(key.display().to_string(), metadata.len());
                }
            }
        }
        objects
    }

    fn read(&self, key: &str) -> Vec<u8> {
        fs::read(self.0.path().join(key)).unwrap_or_else(|error| panic!("{key}: {error}"))
    }

    /// As in an object store, a reader sees the old content or the new one.
    fn write(&self, key: &str, bytes: &[u8]) {
        let path = self.0.path().join(key);
        fs::create_dir_all(path.parent().expect("it is in the store")).expect("a directory");
        let file = tempfile::NamedTempFile::new_in(self.0.path()).expect("a temporary file");
        fs::write(&file, bytes).expect("the file is writable");
        file.persist(path).expect("the file can be renamed");
    }

    fn delete(&self, key: &str) {
        fs::remove_file(self.0.path().join(key)).unwrap_or_else(|error| panic!("{key}: {error}"));
    }
}
