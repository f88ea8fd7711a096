//! A bucket of an S3 server on loopback. curl signs and sends the requests.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;

use tempfile::TempDir;

use super::{Backend, Settings, elements};
use crate::process::{Process, eventually};
use crate::time_limits::HANG;

pub(super) const ACCESS_KEY: &str = "gofka-test";
pub(super) const SECRET_KEY: &str = "gofka-test-secret";
const BUCKET: &str = "gofka";
const PREFIX: &str = "tests/";

#[derive(Debug)]
pub(super) struct S3 {
    /// Dropped before the directory, in which it would create new files.
    pub(super) _server: Process,
    /// Contains the server's data, and its output in `output.log`.
    pub(super) dir: TempDir,
    pub(super) address: SocketAddr,
    /// The CA's certificate, if the server uses HTTPS.
    pub(super) ca_file: Option<PathBuf>,
}

impl S3 {
    /// Waits until the server has started and has created the bucket.
    pub(super) fn with_bucket(self) -> Self {
        let mut result = Ok(Vec::new());
        eventually(HANG, || {
            result = self.try_request("PUT", "", &[]);
            result.as_ref().err().is_none_or(|error| error.contains("BucketAlreadyOwnedByYou"))
        });
        if let Err(error) = self.try_request("GET", "?list-type=2", &[]) {
            let output = fs::read_to_string(self.dir.path().join("output.log"));
            panic!("the S3 server has no bucket: {error}\n{result:?}\n{output:?}");
        }
        self
    }

    fn endpoint(&self, address: SocketAddr) -> String {
        format!("{}://{address}", if self.ca_file.is_some() { "https" } else { "http" })
    }

    /// `target` follows the bucket in the URL. Its query must be sorted and percent-encoded,
    /// because curl 7 signs it as it is.
    fn try_request(&self, method: &str, target: &str, more: &[&str]) -> Result<Vec<u8>, String> {
        let mut curl = Command::new("curl");
        curl.args(["-q", "-sS", "--fail-with-body", "--noproxy", "*", "--max-time", "60"]);
        curl.args(["--aws-sigv4", "aws:amz:us-east-1:s3", "-X", method]);
        curl.args(["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]).args(more);
        curl.args(["--user", &format!("{ACCESS_KEY}:{SECRET_KEY}")]);
        if let Some(file) = &self.ca_file {
            curl.arg("--cacert").arg(file);
        }
        curl.arg(format!("{}/{BUCKET}{target}", self.endpoint(self.address)));
        let output = curl.output().expect("curl is installed");
        if output.status.success() {
            return Ok(output.stdout);
        }
        Err(String::from_utf8_lossy(&[output.stderr, output.stdout].concat()).into_owned())
    }

    fn request(&self, method: &str, target: &str, more: &[&str]) -> Vec<u8> {
        let response = self.try_request(method, target, more);
        response.unwrap_or_else(|error| panic!("{method} {target}: {error}"))
    }
}

impl Backend for S3 {
    fn url(&self) -> String {
        format!("s3://{BUCKET}/{}", PREFIX.trim_end_matches('/'))
    }

    fn address(&self) -> Option<SocketAddr> {
        self.ca_file.is_none().then_some(self.address)
    }

    fn access(&self, proxy: Option<SocketAddr>) -> Settings {
        let ca_file = self.ca_file.iter().map(|file| ("ca.file", file.display().to_string()));
        let settings = [
            ("endpoint", self.endpoint(proxy.unwrap_or(self.address))),
            ("access.key", ACCESS_KEY.to_owned()),
            ("secret.key", SECRET_KEY.to_owned()),
        ];
        let all = settings.into_iter().chain(ca_file);
        all.map(|(name, value)| (format!("remote.storage.{name}"), value)).collect()
    }

    fn list(&self) -> BTreeMap<String, u64> {
        let (mut objects, mut target) = (BTreeMap::new(), "?list-type=2".to_owned());
        loop {
            let page = String::from_utf8(self.request("GET", &target, &[])).expect("XML");
            for object in elements(&page, "Contents") {
                let key = elements(object, "Key")[0];
                let size = elements(object, "Size")[0].parse().expect("a number");
                objects.insert(key.strip_prefix(PREFIX).unwrap_or(key).to_owned(), size);
                target = format!("?list-type=2&start-after={}", key.replace('/', "%2F"));
            }
            if elements(&page, "IsTruncated") != ["true"] {
                return objects;
            }
        }
    }

    fn read(&self, key: &str) -> Vec<u8> {
        self.request("GET", &format!("/{PREFIX}{key}"), &[])
    }

    fn write(&self, key: &str, bytes: &[u8]) {
        let file = tempfile::NamedTempFile::new_in(self.dir.path()).expect("a temporary file");
        fs::write(&file, bytes).expect("the file is writable");
        let path = file.path().display().to_string();
        self.request("PUT", &format!("/{PREFIX}{key}"), &["--upload-file", &path]);
    }

    fn delete(&self, key: &str) {
        self.request("DELETE", &format!("/{PREFIX}{key}"), &[]);
    }
}
