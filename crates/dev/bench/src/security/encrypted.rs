//! Benchmarks of a listener with TLS and SCRAM: records, new connections, bad handshakes beside a
//! producer, and quotas.

use compat_tests::broker::Kind;
use compat_tests::secured::{Secured, USERS};

use crate::fixed_rate::from_ready;
use crate::load::{Load, Seen};
use crate::process;
use crate::run::{Run, pid};

/// Leaves one cipher, which is one of TLS 1.3.
const ONE_CIPHER: &str = "TLS_AES_256_GCM_SHA384";
/// Only TLS 1.2 renegotiates.
const WITH_TLS_1_2: &str = "TLS_AES_256_GCM_SHA384,TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256";
/// Records of 1 kB a second, of the producer beside bad handshakes and of a quota.
const RATE: &str = "2000";
/// A quota lets a client through in bursts, 11 s apart.
const QUOTA_SECONDS: &str = "90";

/// Each kind of bad handshakes: how many clients make them at once, and the keys of its rows. The
/// first key is the name of its load.
const FLOODS: [(&str, [&str; 4]); 4] = [
    // More than Gofka keeps of one address.
    ("3000", ["stall", "stall-control", "stall-times", "stall-rate"]),
    ("64", ["renegotiate", "renegotiate-control", "renegotiate-times", "renegotiate-rate"]),
    ("64", ["garbage", "garbage-control", "garbage-times", "garbage-rate"]),
    ("64", ["hellos", "hellos-control", "hellos-times", "hellos-rate"]),
];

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

    /// One that has served a producer for a while.
    fn warm(run: &Run<'_>, ciphers: &str) -> Result<Self, String> {
        let node = Self::start(run, ciphers)?;
        let warm = (run.warm_records() / 40).to_string();
        from_ready(node.go("latency", &["--warm", "0", "--count", &warm])?, &[node.pid])?;
        Ok(node)
    }

    /// The p99 of a producer beside a load in Go, and what that load has seen.
    fn p99_beside(
        &self,
        seconds: u64,
        start: impl FnOnce() -> Result<Load, String>,
    ) -> Result<(f64, Seen), String> {
        let mut producer = self.producer(seconds, "1000")?;
        let mut other = start()?;
        other.line()?;
        let p99 = producer.seen()?.number("p99_ms")?;
        Ok((p99, other.end()?))
    }

    /// One that has logged in, and has begun to measure after `warm` records.
    fn producer(&self, seconds: u64, warm: &str) -> Result<Load, String> {
        let words = ["--rate", RATE, "--warm", warm, "--seconds", &seconds.to_string()];
        let mut producer = self.go("paced", &words)?;
        producer.line()?;
        Ok(producer)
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

/// A producer alone, and beside each kind of bad handshakes. Their client takes processor time:
/// the control takes as much, without a word to the broker.
pub(super) fn bad_handshakes(run: &mut Run<'_>) -> Result<(), String> {
    let node = Encrypted::warm(run, WITH_TLS_1_2)?;
    let seconds = run.options.seconds;
    run.add("alone", node.producer(seconds, RATE)?.seen()?.number("p99_ms")?);
    for (clients, keys) in FLOODS {
        let load = keys[0];
        let (p99, seen) = node.p99_beside(seconds, || node.go(load, &["--count", clients]))?;
        let (count, took) = (seen.number("count")?, seen.number("seconds")?);
        if count == 0.0 {
            return Err(format!("{load}: no handshake has reached the broker"));
        }
        let cores = (seen.number("client_cpu_seconds")? / took).to_string();
        let (control, _) = node.p99_beside(seconds, || node.go("busy", &["--cores", &cores]))?;
        for (key, value) in keys.into_iter().zip([p99, control, p99 / control, count / took]) {
            run.add(key, value);
        }
    }
    Ok(())
}

/// A producer beside ClientHellos whose senders wait for nothing, and so take all the processor
/// time that they get. In the control they go to a sink.
pub(super) fn unanswered_handshakes(run: &mut Run<'_>) -> Result<(), String> {
    let node = Encrypted::warm(run, ONE_CIPHER)?;
    let flood = |address: &str| {
        let start = || Load::spawn_go("unanswered", address, &node.with_login(&[]));
        let (p99, seen) = node.p99_beside(run.options.seconds, start)?;
        match seen.number("count")? {
            0.0 => Err(format!("no ClientHello has reached {address}")),
            count => Ok((p99, count / seen.number("seconds")?)),
        }
    };
    let mut sink = node.go("sink", &[])?;
    let (control, control_rate) = flood(sink.line()?.trim())?;
    let (p99, rate) = flood(&node.secured.login)?;
    run.add("p99", p99);
    run.add("control", control);
    run.add("times", p99 / control);
    run.add("rate", rate);
    run.add("control-rate", control_rate);
    Ok(())
}

/// A user who writes and reads as fast as its quotas let it.
pub(super) fn quotas(run: &mut Run<'_>) -> Result<(), String> {
    let node = Encrypted::start(run, ONE_CIPHER)?;
    let seen = node.go("quotas", &["--rate", RATE, "--seconds", QUOTA_SECONDS])?.seen()?;
    for key in ["produced", "fetched"] {
        run.add(key, seen.number(key)?);
    }
    Ok(())
}

/// A user who may have a twentieth of a thread's time, and sends small requests as fast as that
/// lets it.
pub(super) fn share(run: &mut Run<'_>) -> Result<(), String> {
    let node = Encrypted::start(run, ONE_CIPHER)?;
    let warm_seconds = if run.kind == Kind::Kafka { "30" } else { "1" };
    let words = ["--rate", "5", "--warm", warm_seconds, "--seconds", "33"];
    let (seen, used) = from_ready(node.go("share", &words)?, &[node.pid])?;
    run.add("cpu", 100.0 * used / seen.number("seconds")?);
    Ok(())
}
