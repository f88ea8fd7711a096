//! Benchmarks of a listener with TLS and SCRAM: records and new connections.

use compat_tests::broker::Kind;
use compat_tests::secured::{Secured, USERS};

use crate::load::{Load, from_ready};
use crate::process;
use crate::run::{Run, pid};

/// Leaves one cipher, which is one of TLS 1.3.
const ONE_CIPHER: &str = "TLS_AES_256_GCM_SHA384";

/// A broker that runs, and how loads log in there.
struct Encrypted {
    secured: Secured,
    pid: u32,
    ca: String,
}

impl Encrypted {
    fn start(run: &Run<'_>, ciphers: &str) -> Result<Self, String> {
        let broker = run.prepare(&[("num.partitions", "1"), ("ssl.cipher.suites", ciphers)]);
        let secured = Secured::start_prepared(broker, false);
        let ca = secured.path("ca.pem").display().to_string();
        Ok(Self { pid: pid(&secured.broker)?, ca, secured })
    }

    fn with_login<'a>(&'a self, words: &[&'a str]) -> Vec<&'a str> {
        let (user, password) = USERS[0];
        [&["--ca", &self.ca, "--user", user, "--password", password], words].concat()
    }

    fn go(&self, load: &str, words: &[&str]) -> Result<Load, String> {
        Load::spawn_go(load, &self.secured.login, &self.with_login(words))
    }

    /// What librdkafka costs the broker and itself for `count` records, in CPU-s/GB. The topic
    /// `plain` is reached without TLS.
    fn cost(&self, load: &str, topic: &str, count: u64) -> Result<(f64, f64), String> {
        let words = ["--topic", topic, "--count", &count.to_string()];
        if load == "produce" && topic != "warm" {
            process::touch_memory_for(count as f64 * 1000.0)?;
        }
        let before = process::cpu_seconds(self.pid)?;
        let mut load = match topic {
            "plain" => Load::spawn(load, &self.secured.broker.bootstrap(), &words)?,
            _ => Load::spawn(load, &self.secured.login, &self.with_login(&words))?,
        };
        let client = load.seen()?.number("client_cpu_seconds")?;
        let used = process::cpu_seconds(self.pid)? - before;
        let gigabytes = count as f64 / 1e6;
        process::write_dirty_pages();
        Ok((used / gigabytes, client / gigabytes))
    }
}

/// The benchmark `1kb` over TLS. Gofka does the same without TLS right after it.
pub(super) fn records(run: &mut Run<'_>) -> Result<(), String> {
    let node = Encrypted::start(run, ONE_CIPHER)?;
    let loads = [
        ["produce", "produce-client", "produce-plain", "produce-times"],
        ["consume", "consume-client", "consume-plain", "consume-times"],
    ];
    for [load, ..] in loads {
        node.cost(load, "warm", run.warm_records())?;
    }
    let count = run.options.megabytes * 1000;
    for [load, client_key, plain_key, times_key] in loads {
        let (encrypted, client) = node.cost(load, "bench", count)?;
        run.add(load, encrypted);
        run.add(client_key, client);
        if run.kind == Kind::Gofka {
            let (plain, _) = node.cost(load, "plain", count)?;
            run.add(plain_key, plain);
            run.add(times_key, encrypted / plain);
        }
    }
    Ok(())
}

/// New clients, each with a whole handshake and a login.
pub(super) fn logins(run: &mut Run<'_>) -> Result<(), String> {
    let node = Encrypted::start(run, ONE_CIPHER)?;
    // 10,000 for Kafka, unless the command says otherwise.
    let warm = (run.warm_records() / 200).to_string();
    let words = ["--warm", &warm, "--count", &run.options.connections.to_string()];
    let (seen, used) = from_ready(node.go("logins", &words)?, &[node.pid])?;
    let thousands = seen.number("count")? / 1e3;
    run.add("cpu", used / thousands);
    run.add("client", seen.number("client_cpu_seconds")? / thousands);
    Ok(())
}
