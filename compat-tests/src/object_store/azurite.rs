//! A container in Azurite, Microsoft's emulator of Azure Blob Storage, on loopback and without
//! telemetry. curl sends the requests, with a shared access signature for the account.

use std::collections::BTreeMap;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::process::Command;

use tempfile::TempDir;

use super::{Backend, Settings, elements};
use crate::ports;
use crate::process::{Process, eventually, log_file, passes};
use crate::setup::{self, Tool};
use crate::time_limits::HANG;

const ACCOUNT: &str = "gofkatest";
/// `gofka-test-secret` in Base64.
const KEY: &str = "Z29ma2EtdGVzdC1zZWNyZXQ=";
const CONTAINER: &str = "gofka";
const PREFIX: &str = "tests/";
/// Prints the query of an account SAS. Its arguments are the account and the key.
const SIGN: &str = r"
const [, account, key] = process.argv;
const [sp, ss, srt, se, sv] = ['rwdlc', 'b', 'sco', '2999-01-01', '2019-12-12'];
const text = [account, sp, ss, srt, '', se, '', '', sv, ''].join('\n');
const hmac = require('crypto').createHmac('sha256', Buffer.from(key, 'base64'));
const sig = hmac.update(text).digest('base64');
process.stdout.write(new URLSearchParams({ sp, ss, srt, se, sv, sig }).toString());
";

#[derive(Debug)]
pub(super) struct Azurite {
    /// Dropped before the directory.
    _server: Process,
    dir: TempDir,
    address: SocketAddr,
    signature: String,
}

pub(super) fn start() -> Azurite {
    Tool::Azurite.ensure();
    let dir = tempfile::Builder::new().prefix("compat-azurite-").tempdir().expect("a directory");
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, ports::free()));
    let output = dir.path().join("output.log");
    let log = log_file(&output).expect("an output file");
    let mut command = Command::new("node");
    command.arg(setup::azurite()).current_dir(dir.path());
    command.env("AZURITE_ACCOUNTS", format!("{ACCOUNT}:{KEY}")).env_remove("AZURITE_DB");
    command.args(["--disableTelemetry", "--inMemoryPersistence", "--silent"]);
    command.args(["--blobHost", "127.0.0.1", "--blobPort", &address.port().to_string()]);
    command.stdout(log.try_clone().expect("a second handle")).stderr(log);
    let server = Process::spawn(&mut command, Some(dir.path())).expect("Azurite starts");
    let said = || fs::read_to_string(&output).unwrap_or_default();
    assert!(eventually(HANG, || said().contains("successfully listens")), "Azurite: {}", said());
    let signature = passes(Command::new("node").args(["-e", SIGN, ACCOUNT, KEY]));
    let azurite = Azurite { _server: server, dir, address, signature };
    azurite.request("PUT", "?restype=container&", &["-H", "Content-Length: 0"]);
    azurite
}

impl Azurite {
    /// `target` follows the container in the URL, and ends with `?` or `&`.
    fn request(&self, method: &str, target: &str, more: &[&str]) -> Vec<u8> {
        let Self { address, signature, .. } = self;
        let mut curl = Command::new("curl");
        curl.args(["-q", "-sS", "--fail-with-body", "--noproxy", "*", "--max-time", "60"]);
        curl.args(["-X", method]).args(more);
        curl.arg(format!("http://{address}/{ACCOUNT}/{CONTAINER}{target}{signature}"));
        let output = curl.output().expect("curl is installed");
        assert!(output.status.success(), "{method} {target}: {output:?}");
        output.stdout
    }
}

impl Backend for Azurite {
    fn url(&self) -> String {
        format!("az://{CONTAINER}/{}", PREFIX.trim_end_matches('/'))
    }

    fn address(&self) -> Option<SocketAddr> {
        Some(self.address)
    }

    fn access(&self, proxy: Option<SocketAddr>) -> Settings {
        let endpoint = format!("http://{}/{ACCOUNT}", proxy.unwrap_or(self.address));
        let settings = [("endpoint", &*endpoint), ("access.key", ACCOUNT), ("secret.key", KEY)];
        settings.map(|(name, value)| (format!("remote.storage.{name}"), value.to_owned())).into()
    }

    fn list(&self) -> BTreeMap<String, u64> {
        let page = self.request("GET", "?restype=container&comp=list&", &[]);
        let page = String::from_utf8(page).expect("XML");
        assert!(elements(&page, "NextMarker").concat().is_empty(), "over 5,000 objects");
        let entry = |blob| {
            let key = elements(blob, "Name")[0];
            let size = elements(blob, "Content-Length")[0].parse().expect("a number");
            (key.strip_prefix(PREFIX).unwrap_or(key).to_owned(), size)
        };
        elements(&page, "Blob").into_iter().map(entry).collect()
    }

    fn read(&self, key: &str) -> Vec<u8> {
        self.request("GET", &format!("/{PREFIX}{key}?"), &[])
    }

    fn write(&self, key: &str, bytes: &[u8]) {
        let file = tempfile::NamedTempFile::new_in(self.dir.path()).expect("a temporary file");
        fs::write(&file, bytes).expect("the file is writable");
        let path = file.path().display().to_string();
        let more = ["-H", "x-ms-blob-type: BlockBlob", "--upload-file", &path];
        self.request("PUT", &format!("/{PREFIX}{key}?"), &more);
    }

    fn delete(&self, key: &str) {
        self.request("DELETE", &format!("/{PREFIX}{key}?"), &[]);
    }
}
