//! `gofka consume -f` writes what kcat writes for the same template, byte for byte.

use std::process::Command;

use compat_tests::broker::{Kind, gofka_command};
use compat_tests::process::kcat_command;
use compat_tests::setup::Tool;
use compat_tests::shell::Shell;

/// A full record, one whose parts are there and empty, one without them, and one of bytes.
const RECORDS: &str = r#"
{"key":"k","value":"v","timestamp":1769860800000,"headers":[["a","1"],["a",null],["b",""]]}
{"key":"","value":"","headers":[["","x"]]}
{"key":null,"value":null}
{"key":{"hex":"00ff"},"value":{"hex":"0afe"},"headers":[["raw",{"hex":"fffe"}]]}
"#;

const TEMPLATES: &[&str] =
    &["%t [%p] at %o, %T: %k=%s\\n", "%K %S %R %h\\n", "100%% \\t\\r\\\\ \\x41\\x0a \u{e9}"];

#[test]
fn templates_mean_what_they_mean_to_kcat() {
    Tool::Kcat.ensure();
    let shell = Shell::start(Kind::Gofka);
    shell.output("topic create orders -c retention.ms=-1", "");
    shell.output("produce orders --input json", RECORDS.trim_start());
    let server = shell.broker.bootstrap();
    let written = |command: &mut Command, template: &str| {
        let output = command.args(["-b", &server, "-f", template]).output().expect("it runs");
        assert!(output.status.success(), "{template}: {output:?}");
        output.stdout
    };
    for template in TEMPLATES {
        let mut kcat = kcat_command();
        let theirs = written(kcat.args(["-C", "-t", "orders", "-e", "-q"]), template);
        let ours = written(gofka_command().args(["consume", "orders", "--to", "end"]), template);
        assert!(!theirs.is_empty(), "{template}");
        assert_eq!(ours.escape_ascii().to_string(), theirs.escape_ascii().to_string());
    }
}
