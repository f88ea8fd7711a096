//! Power that is lost under load, in each durability mode, from one disk and from two: a bounded
//! part of `cargo xtask faults`. Mounts disks of its own, in a mount namespace of its own, which
//! requires root and loop devices.

use std::time::Duration;

use compat_tests::faults::power::{self, Disks, Durability, Run};
use compat_tests::faults::topic::Topic;
use compat_tests::faults::{kill, namespace};
use compat_tests::setup::Tool;
use compat_tests::time_limits;

/// For the whole test, which is another process.
const LIMIT: Duration = Duration::from_secs(600);
/// For a benchmark: longer than what `page-cache` may lose, so that something must be there.
const LATE: (Duration, Duration) = (Duration::from_secs(6), Duration::from_secs(7));
/// Where less has to come together.
const SOON: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(1));
const SEED: u64 = 4;

#[test]
fn what_is_acknowledged_survives_the_power_as_the_mode_promises() {
    if namespace::is_private() {
        return lose_power();
    }
    namespace::test_again_with_disks(&[Tool::Go], LIMIT);
}

fn lose_power() {
    let kills =
        kill::Run { durability: Durability::Auto, seed: SEED, kills: 10, topic: Topic::Tombstones };
    let power = |durability, topic, disks, after| {
        power::run(&Run { durability, topic, disks, seed: SEED, cuts: 1, after })
    };
    let late = if time_limits::apply() { LATE } else { SOON };
    let reports = [
        power(Durability::Fsync, Topic::Expiring, Disks::One, LATE),
        power(Durability::PageCache, Topic::Expiring, Disks::One, late),
        power(Durability::Fsync, Topic::Recreated, Disks::Both, SOON),
        power(Durability::Fsync, Topic::Many, Disks::Second, SOON),
        power(Durability::PageCache, Topic::Removed, Disks::One, SOON),
        power(Durability::PageCache, Topic::Flushed, Disks::One, SOON),
        power(Durability::PageCache, Topic::FlushedSoon, Disks::One, late),
        power(Durability::Fsync, Topic::Transactions, Disks::One, SOON),
        kill::run(&kills),
    ];
    for report in reports {
        let report = report.unwrap_or_else(|error| panic!("{error}"));
        println!("{report}");
        assert!(report.complaints.is_empty(), "{report}");
    }
}
