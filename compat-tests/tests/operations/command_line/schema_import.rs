//! `gofka schema import` from one broker's registry to another's.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, mpsc};

use compat_tests::broker::{Kind, behind, gofka_command};
use compat_tests::process::Process;
use compat_tests::shell::Shell;
use compat_tests::wire;
use rustix::process::Signal;
use serde_json::{Value, json};

use super::schemas::{avro, file};
use super::{LIMIT, relay};

const GUID: &str = "00112233-4455-6677-8899-aabbccddeeff";

/// Sends a request to the broker's registry, which must accept it.
fn call(shell: &Shell, method: &str, path: &str, body: &Value) -> Value {
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let mut stream = wire::connect(shell.broker.http_address(), LIMIT).expect("it listens");
    let head =
        format!("{method} /registry{path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n");
    write!(stream, "{head}Content-Length: {}\r\n\r\n{body}", body.len()).expect("it reads");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("text");
    let (head, body) = response.split_once("\r\n\r\n").expect("a response");
    assert!(head.contains(" 200 "), "{method} {path}: {response}");
    serde_json::from_str(body).expect("JSON")
}

fn get(shell: &Shell, path: &str) -> Value {
    call(shell, "GET", path, &Value::Null)
}

/// Six versions. The first subject references a later one, whose version is soft-deleted.
fn fill(source: &Shell) {
    let post = |subject: &str, body: Value| {
        call(source, "POST", &format!("/subjects/{subject}/versions"), &body);
    };
    source.output("schema mode --set IMPORT", "");
    post("money", json!({"schema": avro("Money", &[]), "id": 40, "version": 3, "guid": GUID}));
    source.output("schema delete money --yes", "");
    post(
        "bills-value",
        json!({
            "schema": avro("Bill", &[r#"{"name":"total","type":"Money"}"#]),
            "references": [{"name": "Money", "subject": "money", "version": 3}],
            "metadata": {"properties": {"owner": "billing"}},
            "ruleSet": {"domainRules": [{"name": "r", "kind": "CONDITION", "type": "CEL"}]},
            "id": 7,
        }),
    );
    source.output("schema mode --set READWRITE", "");
    post("counts-value", json!({"schema": "\"int\""}));
    post("counts-value", json!({"schema": "\"long\""}));
    post("sums-value", json!({"schema": "\"long\""}));
    post(":.test:counts-value", json!({"schema": "{}", "schemaType": "JSON"}));
    source.output("schema delete counts-value --version 1 --yes", "");
    source.output("schema compatibility --set FULL", "");
    source.output("schema compatibility :.test: --set NONE", "");
    let config = json!({"compatibility": "FORWARD", "normalize": true});
    call(source, "PUT", "/config/counts-value", &config);
}

#[test]
fn an_import_copies_everything_and_always_restores_the_mode() {
    let (source, target) = (Shell::start(Kind::Gofka), Shell::start(Kind::Gofka));
    fill(&source);
    let import = format!("schema import http://{}/registry", source.broker.http_address());
    a_conflict_changes_nothing(&target, &import);
    assert_eq!(target.output(&format!("{import} --dry-run"), ""), "6\t0\t2\t3\n");
    a_shortened_list_is_continued(&source, &target);
    assert_eq!(target.output("schema list --deleted", ""), "");

    target.output("schema mode sums-value --set READONLY", "");
    let modes = || {
        let scopes = ["", "/:.test:", "/sums-value"];
        scopes.map(|it| get(&target, &format!("/mode{it}?defaultToGlobal=true"))["mode"].clone())
    };
    let before = modes();
    assert_eq!(before, ["READWRITE", "READWRITE", "READONLY"]);
    the_connection_breaks_at_the_second_version(&target, &import);
    assert_eq!(modes(), before);
    the_user_interrupts_during_the_next_version(&target, &import);
    assert_eq!(modes(), before);

    assert_eq!(target.output(&import, ""), "4\t2\t2\t3\n");
    assert_eq!(modes(), before);
    for path in ["/schemas?deleted=true", "/config", "/config/:.test:", "/config/counts-value"] {
        assert_eq!(get(&target, path), get(&source, path), "{path}");
    }
    assert_eq!(get(&target, "/schemas/ids/40")["guid"], GUID);
    assert_eq!(get(&target, "/schemas/ids/7")["metadata"]["properties"]["owner"], "billing");
    assert_eq!(target.output(&import, ""), "0\t6\t0\t0\n");

    target.output("schema compatibility counts-value --set NONE", "");
    assert!(target.complaint(&import).contains("settings of counts-value"));
    assert_eq!(target.output(&format!("{import} --yes"), ""), "0\t6\t0\t1\n");
    let path = file(&target, "new.avsc", "\"bytes\"");
    assert_eq!(target.output(&format!("schema register new {path}"), ""), "new\t1\t43\n");

    // A version that is soft-deleted only here comes back.
    target.output("schema delete counts-value --version 2 --yes", "");
    assert_eq!(target.output(&import, ""), "1\t5\t0\t0\n");
    assert_eq!(get(&target, "/subjects/counts-value/versions"), json!([2]));
    an_alias_keeps_its_own_versions(&source, &target, &import);
}

fn a_shortened_list_is_continued(source: &Shell, target: &Shell) {
    let relay = relay::start(source.broker.http_address(), |chunk| {
        if let Some(start) = relay::find(chunk, "offset=0") {
            chunk[start..start + 8].copy_from_slice(b"limit=02");
        }
        true
    });
    let import = format!("schema import http://{relay}/registry --dry-run");
    assert_eq!(target.output(&import, ""), "6\t0\t2\t3\n");
}

fn an_alias_keeps_its_own_versions(source: &Shell, target: &Shell, import: &str) {
    source.output("schema mode old --set IMPORT", "");
    call(source, "POST", "/subjects/old/versions", &json!({"schema": "\"float\"", "id": 50}));
    call(source, "PUT", "/config/old", &json!({"alias": "sums-value"}));
    assert_eq!(target.output(import, ""), "1\t6\t0\t1\n");
    assert_eq!(get(target, "/schemas/ids/50")["schema"], "\"float\"");
    assert_eq!(target.output(import, ""), "0\t7\t0\t0\n");
}

fn a_conflict_changes_nothing(target: &Shell, import: &str) {
    let path = file(target, "own.avsc", "\"string\"");
    // The first takes a version of the source, and the second an id.
    let subjects = ["sums-value", ":.test:own"];
    for subject in subjects {
        target.output(&format!("schema register {subject} {path}"), "");
    }
    let before = get(target, "/schemas?deleted=true");
    let done = target.run(import, "");
    assert_eq!((done.status.code(), done.out.lines().count()), (Some(1), 2), "{done:?}");
    assert!(done.out.contains(":.test:counts-value\t1\t1\tthis id belongs to another"), "{done:?}");
    assert!(done.out.contains("sums-value\t1\t42\tthis version already exists"), "{done:?}");
    assert_eq!(get(target, "/schemas?deleted=true"), before);
    let skipping = format!("{import} --dry-run --skip sums-value --skip :.test:counts-value");
    assert_eq!(target.output(&skipping, ""), "4\t0\t2\t3\n");
    for subject in subjects {
        target.output(&format!("schema delete {subject} --permanent --yes"), "");
    }
}

fn the_connection_breaks_at_the_second_version(target: &Shell, import: &str) {
    let posts = AtomicUsize::new(0);
    let relay = relay::start(target.broker.http_address(), move |chunk| {
        !chunk.starts_with(b"POST ") || posts.fetch_add(1, Ordering::Relaxed) == 0
    });
    let said = target.complaint(&format!("{import} --registry http://{relay}/registry"));
    assert!(said.contains("version 3 of money") && said.contains("again to resume"), "{said}");
}

fn the_user_interrupts_during_the_next_version(target: &Shell, import: &str) {
    let ((arrive, arrived), (release, released)) = (mpsc::channel(), mpsc::channel::<()>());
    let released = Mutex::new(released);
    let relay = relay::start(target.broker.http_address(), move |chunk| {
        if chunk.starts_with(b"POST ") {
            let _ = arrive.send(());
            let _ = released.lock().unwrap().recv();
        }
        true
    });
    let mut command = gofka_command();
    command.args(import.split(' ')).args(["--registry", &format!("http://{relay}/registry")]);
    // A shell starts background jobs with SIGINT ignored.
    let mut command = behind(&["env", "--default-signal=INT"], &command);
    let mut process = Process::spawn(command.stderr(std::process::Stdio::piped()), None).unwrap();
    arrived.recv_timeout(LIMIT).expect("the command imports a version");
    assert_eq!(get(target, "/mode")["mode"], "IMPORT");
    process.signal(Signal::INT);
    let mut said = String::new();
    BufReader::new(process.child().stderr.as_mut().unwrap()).read_line(&mut said).unwrap();
    assert!(said.contains("restoring"), "{said}");
    drop(release);
    assert_eq!(process.wait(LIMIT).and_then(|status| status.code()), Some(130));
}
