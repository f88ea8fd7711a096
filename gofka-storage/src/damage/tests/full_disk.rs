//! A shortage leaves a derived file incomplete.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::io::Errno;

use super::*;
use crate::disk::{Disk, Faults, Operation};

/// Fails the writes to the indexes of aborted transactions.
#[derive(Debug)]
struct Shortage {
    error: Errno,
    is_over: AtomicBool,
}

impl Faults for Shortage {
    fn check(&self, operation: Operation, path: &Path, len: usize) -> io::Result<usize> {
        let is_index = path.extension().is_some_and(|it| it == names::TXN_INDEX);
        let writes = matches!(operation, Operation::Create | Operation::Write);

        let fails = is_index && writes && !self.is_over.load(Ordering::Relaxed);
        if fails { Err(self.error.into()) } else { Ok(len) }
    }
}

#[test]
fn an_abort_that_does_not_reach_its_index_stays_an_abort() {
    let expected = Replica::filled().committed().unwrap();
    let ends: [fn(Replica) -> Replica; 3] = [
        |replica| replica,
        |replica| Replica::open(replica.stop()),
        |replica| Replica::open(replica.kill()),
    ];

    for (error, end) in
        [Errno::NOSPC, Errno::MFILE].into_iter().flat_map(|it| ends.map(|end| (it, end)))
    {
        let replica = Replica::open(Home::in_memory(config()));
        replica.write(0..3);
        let home = replica.stop();

        let shortage = Arc::new(Shortage { error, is_over: AtomicBool::new(true) });
        let disk = Disk::with_faults(shortage.clone());
        let dirs = LogDirs::open_on(&disk, &[home.root.path().to_owned()], &dir_options()).unwrap();
        dirs.load(claim(&home.config), NOW).unwrap();
        let replica = Replica { log: dirs.get(&partition()).unwrap(), dirs, home };

        shortage.is_over.store(false, Ordering::Relaxed);
        replica.write(3..12);
        shortage.is_over.store(true, Ordering::Relaxed);
        replica.write(12..13);

        assert!(!replica.dirs.is_any_offline());
        assert_eq!(end(replica).committed().unwrap(), expected);
    }
}
