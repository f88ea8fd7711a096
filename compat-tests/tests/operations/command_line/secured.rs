//! Commands with `--command-config`, on Apache Kafka and on Gofka with TLS, passwords and
//! certificates.

use compat_tests::broker::{Kind, NodeAddress};
use compat_tests::document;
use compat_tests::secured::{STORE_PASSWORD, Secured};
use compat_tests::setup::Tool;
use compat_tests::shell::run;

/// The user ann's. It may stand in no output.
const PASSWORD: &str = "opensesame";

/// The one line of what fails with this file at `address`.
fn complaint(kafka: &Secured, address: &str, lines: &[&str]) -> String {
    let file = kafka.file("wrong.properties", &lines.join("\n"));
    let line = format!("topic list -b {address} --command-config {}", file.display());
    let done = run(&line, "");
    assert_eq!((done.status.code(), done.out.as_str()), (Some(1), ""), "{done:?}");
    assert!(done.complaint.lines().count() == 1, "{done:?}");
    assert!(!done.complaint.contains(PASSWORD), "{done:?}");
    done.complaint
}

#[test]
fn files_of_other_tools_open_a_secured_broker() {
    Tool::Kafka.ensure();
    for kind in [Kind::Kafka, Kind::Gofka] {
        what_is_let_in(&Secured::start(kind, NodeAddress::on_loopback(0)));
    }
}

fn what_is_let_in(kafka: &Secured) {
    let Secured { login, certificate, .. } = kafka;
    let java = document::text_for(
        "operations/command_line/secured.rs",
        "docs/reference/connection-settings.md",
    );
    let java = java.replace("KAFKA:9092", login).replace("=trust.p12", "=DIR/trust.p12");
    let librdkafka = [
        &format!("bootstrap.servers={login}"),
        "security.protocol=sasl_ssl",
        "sasl.mechanisms=PLAIN",
        "sasl.username=ann",
        &format!("sasl.password={PASSWORD}"),
        "ssl.ca.location=DIR/ca.pem",
    ];
    let certified = [
        &format!("bootstrap.servers={certificate}"),
        "security.protocol=SSL",
        "ssl.truststore.type=PEM",
        "ssl.truststore.location=DIR/ca.pem",
        "ssl.keystore.location=DIR/key.p12",
        &format!("ssl.keystore.password={STORE_PASSWORD}"),
    ];
    for (name, text) in
        [("java", java), ("librdkafka", librdkafka.join("\n")), ("certified", certified.join("\n"))]
    {
        let file = kafka.file(&format!("{name}.properties"), &text);
        let output = |line: &str, input: &str| {
            let done = run(&format!("{line} --command-config {}", file.display()), input);
            assert!(done.status.success() && done.complaint.is_empty(), "{line}: {done:?}");
            done.out
        };
        output(&format!("topic create {name}"), "");
        assert!(output("topic list", "").contains(&format!("{name}\t1\t1\t0\t")));
        output(&format!("produce {name}"), "1\n2\n3\n");
        assert_eq!(output(&format!("consume {name} -g {name} -n 2"), ""), "1\n2\n");
        let lag = output(&format!("group lag {name}"), "");
        assert_eq!(lag, format!("{name}\t{name}\t0\t2\t3\t1\t-\n"));
        assert!(output("cluster status", "").contains("in service"));
    }
    what_is_refused(kafka, &librdkafka);
}

/// `right` is a file that works.
fn what_is_refused(kafka: &Secured, right: &[&str; 6]) {
    let Secured { login, certificate, .. } = kafka;
    let with = |changed: &[(usize, &'static str)]| {
        let mut lines = *right;
        for (index, line) in changed {
            lines[*index] = line;
        }
        lines
    };
    let wrong = (4, "sasl.password=guessed");
    let refused = format!("authentication of user ann failed at {login}: ");
    let invalid = format!("{refused}Authentication failed: Invalid username");
    let unsupported = "SCRAM-SHA-256; set sasl.mechanism to one of PLAIN, SCRAM-SHA-512;";
    for (address, lines, words) in [
        (login, with(&[wrong]), invalid.as_str()),
        (login, with(&[wrong, (2, "sasl.mechanism=SCRAM-SHA-512")]), refused.as_str()),
        (login, with(&[(2, "sasl.mechanism=SCRAM-SHA-256")]), unsupported),
        (login, with(&[(5, "")]), "is not trusted (self-signed certificate); set ssl.ca.location"),
        (certificate, with(&[]), "if it requires a client certificate"),
        (&kafka.broker.bootstrap(), with(&[]), "the listener may use plaintext"),
    ] {
        let said = complaint(kafka, address, &lines);
        assert!(said.contains(words) && said.contains(address), "{said}");
    }
    let file = kafka.file("astray.properties", "security.protocol=SSL\nssl.ca.location=DIR/ca.pem");
    let astray = format!("doctor -b {} --command-config {}", kafka.astray, file.display());
    let said = run(&astray, "");
    assert!(said.out.contains("set advertised.listeners to an address"), "{said:?}");
    let said = run(&format!("topic list -b {login}"), "").complaint;
    assert!(said.contains("--command-config") && said.lines().count() == 1, "{said}");
}
