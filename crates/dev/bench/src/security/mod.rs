//! The list of `cargo xtask compare --security`: what TLS and authentication cost one node.

mod encrypted;
mod footprint;

use super::benchmark::Mode::PageCache;
use super::benchmark::Repeat::{EveryRound, Twice};
use super::benchmark::{Benchmark, row};

pub(super) const BENCHMARKS: &[Benchmark] = &[
    Benchmark {
        name: "tls",
        workload: "1 kB records over TLS",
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
        repeat: Twice,
        mode: PageCache,
        measure: encrypted::logins,
        rows: &[row("cpu", "broker CPU, s"), row("client", "client CPU, s")],
    },
    Benchmark {
        name: "memory",
        workload: "An idle node with one user",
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
