//! `cargo xtask compare --security`: what TLS, logins, rights and quotas cost one node, and what
//! bad handshakes do to its other clients.
//!
//! This is the list of these benchmarks. `encrypted.rs` measures a listener with TLS and SCRAM that
//! both kinds have with the same settings, `footprint.rs` what Gofka alone is asked about.

mod encrypted;
mod footprint;

use super::benchmark::Mode::PageCache;
use super::benchmark::Repeat::{EveryRound, Twice};
use super::benchmark::{Benchmark, row};

pub(super) const BENCHMARKS: &[Benchmark] = &[
    Benchmark {
        name: "tls",
        workload: "1 kB records over TLS",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: encrypted::records,
        rows: &[
            row("produce", "broker CPU to produce, s per GB"),
            row("produce-client", "client CPU to produce, s per GB"),
            row("produce-plain", "broker CPU to produce without TLS, s per GB"),
            row("produce-times", "broker CPU to produce with TLS : without"),
            row("consume", "broker CPU to consume, s per GB"),
            row("consume-client", "client CPU to consume, s per GB"),
            row("consume-plain", "broker CPU to consume without TLS, s per GB"),
            row("consume-times", "broker CPU to consume with TLS : without"),
        ],
    },
    Benchmark {
        name: "logins",
        workload: "1,000 new connections with TLS and SCRAM",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: encrypted::logins,
        rows: &[row("cpu", "broker CPU, s"), row("client", "client CPU, s")],
    },
    Benchmark {
        name: "handshakes",
        workload: "Bad TLS handshakes",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: encrypted::bad_handshakes,
        rows: &[
            row("alone", "producer's p99 without them, ms"),
            row("stall", "producer's p99 beside stalled handshakes, ms"),
            row("stall-control", "producer's p99 beside the control for stalled handshakes, ms"),
            row("stall-times", "producer's p99 beside stalled handshakes : beside their control"),
            row("stall-rate", "stalled handshakes per second"),
            row("renegotiate", "producer's p99 beside renegotiations, ms"),
            row("renegotiate-control", "producer's p99 beside the control for renegotiations, ms"),
            row("renegotiate-times", "producer's p99 beside renegotiations : beside their control"),
            row("renegotiate-rate", "renegotiations per second"),
            row("garbage", "producer's p99 beside malformed handshakes, ms"),
            row(
                "garbage-control",
                "producer's p99 beside the control for malformed handshakes, ms",
            ),
            row(
                "garbage-times",
                "producer's p99 beside malformed handshakes : beside their control",
            ),
            row("garbage-rate", "malformed handshakes per second"),
            row("hellos", "producer's p99 beside abandoned handshakes, ms"),
            row("hellos-control", "producer's p99 beside the control for abandoned handshakes, ms"),
            row(
                "hellos-times",
                "producer's p99 beside abandoned handshakes : beside their control",
            ),
            row("hellos-rate", "abandoned handshakes per second"),
        ],
    },
    Benchmark {
        name: "unanswered",
        workload: "TLS handshakes that wait for no response",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: encrypted::unanswered_handshakes,
        rows: &[
            row("p99", "producer's p99 when they go to the broker, ms"),
            row("control", "producer's p99 when they go to a sink, ms"),
            row("times", "producer's p99 when they go to the broker : to a sink"),
            row("rate", "handshakes per second at the broker"),
            row("control-rate", "handshakes per second at the sink"),
        ],
    },
    Benchmark {
        name: "quotas",
        workload: "A quota of 2 MB/s",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: encrypted::quotas,
        rows: &[row("produced", "bytes produced : quota"), row("fetched", "bytes fetched : quota")],
    },
    Benchmark {
        name: "share",
        workload: "A `request_percentage` of 5",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: encrypted::share,
        rows: &[row("cpu", "broker CPU, % of a core")],
    },
    Benchmark {
        name: "rights",
        workload: "A produce request with one record",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: footprint::rights,
        rows: &[
            row("open", "thousand instructions without ACLs"),
            row("one", "instructions added by one ACL, %"),
            row("many", "instructions added by 10,000 ACLs instead of one, %"),
        ],
    },
    Benchmark {
        name: "memory",
        workload: "An idle node with one user",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: footprint::memory,
        rows: &[
            row("grown", "added resident memory, MB"),
            row("anonymous", "added resident memory without pages of the executable, MB"),
            row("restarted", "added resident memory after a restart, MB"),
        ],
    },
];
