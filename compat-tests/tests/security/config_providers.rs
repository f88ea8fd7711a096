//! Kafka's config providers fill the settings of a start and of a command, and no others.

use std::fs;
use std::path::Path;

use compat_tests::broker::{Broker, Kind, gofka_command};
use compat_tests::process::passes;
use compat_tests::shell::{self, output_at};

const DIRECTORY: &str = "org.apache.kafka.common.config.provider.DirectoryConfigProvider";
const ENVIRONMENT: &str = "org.apache.kafka.common.config.provider.EnvVarConfigProvider";

#[test]
fn a_start_reads_providers_and_a_request_cannot() {
    let secrets = tempfile::tempdir().unwrap();
    let reference = format!("${{dir:{}:rack}}", secrets.path().display());
    let settings = [("config.providers", "dir"), ("broker.rack", &reference)];
    let mut broker = Broker::prepare(Kind::Gofka, &settings);
    broker.set_variable("GOFKA_CONFIG_PROVIDERS_DIR_CLASS", Path::new(DIRECTORY));
    let error = broker.start_in_vain();
    assert!(error.contains(&format!("broker.rack: cannot resolve {reference}")), "{error}");

    fs::write(secrets.path().join("rack"), "7654321\r\n").unwrap();
    broker.resume();
    assert!(output_at(&broker, "cluster status").contains("7654321"));
    for change in ["config.providers=dir", &format!("max.connections={reference}")] {
        let done =
            shell::run(&format!("config set --brokers {change} -b {}", broker.bootstrap()), "");
        let (name, _) = change.split_once('=').unwrap();
        assert!(!done.status.success() && done.complaint.contains(name), "{done:?}");
    }
}

#[test]
fn a_profile_keeps_the_references_of_its_file() {
    let broker = Broker::start(Kind::Gofka, &[]);
    let home = tempfile::tempdir().unwrap();
    let text = format!(
        "config.providers=env\nconfig.providers.env.class={ENVIRONMENT}\n\
         bootstrap.servers=${{env:BROKER}}\n"
    );
    fs::write(home.path().join("client.properties"), text).unwrap();
    let gofka = |line: &str| {
        let mut command = gofka_command();
        command.current_dir(&home).env("XDG_CONFIG_HOME", home.path());
        command.env("BROKER", broker.bootstrap()).args(line.split(' '));
        command
    };
    passes(&mut gofka("profile add test --command-config client.properties"));
    passes(&mut gofka("topic create orders --profile test"));
    assert!(output_at(&broker, "topic list").contains("orders"));

    let done = gofka("topic list --profile test").env_remove("BROKER").output().unwrap();
    let error = String::from_utf8_lossy(&done.stderr);
    assert!(error.contains("${env:BROKER}: that environment variable is not set"), "{error}");
}
