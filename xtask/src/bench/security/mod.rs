//! `cargo xtask compare --security`: what TLS, logins, rights and quotas cost one node, and what
//! bad handshakes do to its other clients.
//!
//! This is the list of these benchmarks. `encrypted.rs` measures a listener with TLS and SCRAM that
//! both kinds have with the same settings, `footprint.rs` what Gofka alone is asked about.

mod encrypted;
mod footprint;

use super::benchmark::Goal::{self, Between, Most, RatioMost};
use super::benchmark::Mode::PageCache;
use super::benchmark::Repeat::{EveryRound, Twice};
use super::benchmark::{Benchmark, row};

/// A p99 counts as unchanged up to this ratio.
const SAME_P99: Goal = Most(1.5);

pub(super) const BENCHMARKS: &[Benchmark] = &[
    Benchmark {
        name: "tls",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: encrypted::records,
        rows: &[
            row("produce", "produce 1 kB records over TLS: broker CPU-s/GB", RatioMost(0.25)),
            row("produce-client", "the same: client CPU-s/GB", Goal::None),
            row("produce-plain", "the same without TLS: broker CPU-s/GB", Goal::None),
            row("produce-times", "the same: with TLS : without", Most(2.5)),
            row("consume", "consume 1 kB records over TLS: broker CPU-s/GB", RatioMost(0.5)),
            row("consume-client", "the same: client CPU-s/GB", Goal::None),
            row("consume-plain", "the same without TLS: broker CPU-s/GB", Goal::None),
            row("consume-times", "the same: with TLS : without", Most(2.5)),
        ],
    },
    Benchmark {
        name: "logins",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: encrypted::logins,
        rows: &[
            row("cpu", "1,000 new connections with TLS and SCRAM: broker CPU-s", RatioMost(0.25)),
            row("client", "the same: client CPU-s", Goal::None),
        ],
    },
    Benchmark {
        name: "handshakes",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: encrypted::bad_handshakes,
        rows: &[
            row("alone", "a producer over TLS, alone: p99, ms", Goal::None),
            row("stall", "beside handshakes that stall: p99, ms", Goal::None),
            row("stall-control", "beside the control: p99, ms", Goal::None),
            row("stall-times", "the one : the other", SAME_P99),
            row("stall-rate", "bad handshakes a second", Goal::None),
            row("renegotiate", "beside clients that renegotiate: p99, ms", Goal::None),
            row("renegotiate-control", "beside the control: p99, ms", Goal::None),
            row("renegotiate-times", "the one : the other", SAME_P99),
            row("renegotiate-rate", "bad handshakes a second", Goal::None),
            row("garbage", "beside handshakes of garbage: p99, ms", Goal::None),
            row("garbage-control", "beside the control: p99, ms", Goal::None),
            row("garbage-times", "the one : the other", SAME_P99),
            row("garbage-rate", "bad handshakes a second", Goal::None),
            row("hellos", "beside a flood of handshakes: p99, ms", Goal::None),
            row("hellos-control", "beside the control: p99, ms", Goal::None),
            row("hellos-times", "the one : the other", SAME_P99),
            row("hellos-rate", "bad handshakes a second", Goal::None),
        ],
    },
    Benchmark {
        name: "unanswered",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: encrypted::unanswered_handshakes,
        rows: &[
            row("p99", "beside handshakes that wait for no answer: p99, ms", Goal::None),
            row("control", "beside the same at a sink: p99, ms", Goal::None),
            row("times", "the one : the other", SAME_P99),
            row("rate", "bad handshakes a second", Goal::None),
            row("control-rate", "the same at the sink", Goal::None),
        ],
    },
    Benchmark {
        name: "quotas",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: encrypted::quotas,
        rows: &[
            row("produced", "a quota of 2 MB/s: bytes produced : quota", Between(0.9, 1.1)),
            row("fetched", "the same: bytes fetched : quota", Between(0.9, 1.1)),
        ],
    },
    Benchmark {
        name: "share",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: encrypted::share,
        rows: &[row("cpu", "`request_percentage` of 5: broker CPU, % of a core", Goal::None)],
    },
    Benchmark {
        name: "rights",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: footprint::rights,
        rows: &[
            row("open", "a plain produce of one record: 1,000 instructions", Goal::None),
            row("one", "the same, allowed by the only ACL: % more", Most(3.0)),
            row("many", "the same, by one of 10,000 ACLs: % more than that", Between(-1.0, 1.0)),
        ],
    },
    Benchmark {
        name: "memory",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: footprint::memory,
        rows: &[
            row("grown", "idle, after the first user: more resident memory, MB", Most(2.0)),
            row("anonymous", "the same, without pages of the program, MB", Goal::None),
            row("restarted", "the same node, started again: more resident memory, MB", Most(2.0)),
        ],
    },
];
