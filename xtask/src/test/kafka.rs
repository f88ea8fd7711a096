//! `cargo xtask kafka`: records what each client sees on Apache Kafka.

use crate::{builds, step};

/// The tests of a module share one Apache Kafka, so `cargo test` runs them in one process.
pub(crate) fn record() -> Result<(), String> {
    // Kafka is asked at the versions that Gofka announces.
    builds::tests()?;
    let binary = builds::debug_binary().display().to_string();
    let environment = [("COMPAT_BROKERS", "kafka"), ("UPDATE", "1"), ("GOFKA_BIN", &binary)];
    // All clients go through restarts together, and each test of them writes about all.
    let modules = [
        ("clients", "scenarios::", "2"),
        ("clients", "consumer_groups::", "2"),
        ("clients", "queues::", "2"),
        ("clients", "restarts::", "1"),
        // This name includes `old_requests::`.
        ("protocol", "requests::", "1"),
        ("protocol", "rights::", "1"),
        ("protocol", "settings::", "1"),
        ("security", "security_tools::", "1"),
        ("operations", "command_line::", "2"),
    ];
    for (program, module, threads) in modules {
        let select = ["test", "--workspace", "--test", program];
        let arguments = [&select[..], &["--", module, "--test-threads", threads]].concat();
        step::cargo(module, &arguments, &environment)?;
    }
    Ok(())
}
