//! What three copies of a record cost without a broker: a thread appends it to a file, has two
//! others do the same, and answers. Nothing is parsed, checked, indexed or synced.

use std::fs::File;
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::thread;
use std::time::{Duration, Instant};

use crate::process::{pause, thread_cpu_seconds};
use crate::round_trip::{ANSWER_BYTES, REQUEST_BYTES, connection};

/// The CPU time of the three threads for each of `count` records, in us, at `rate` a second.
pub(super) fn of_three_copies(rate: u64, count: u64) -> io::Result<f64> {
    let logs = [tempfile::tempfile()?, tempfile::tempfile()?, tempfile::tempfile()?];
    Ok(replicate(&logs, rate, count)? * 1e6 / count as f64)
}

fn replicate(logs: &[File; 3], rate: u64, count: u64) -> io::Result<f64> {
    thread::scope(|scope| {
        let (mut client, leader) = connection()?;
        let ((to_one, one), (to_other, other)) = (connection()?, connection()?);
        let replicas = [
            scope.spawn(|| replica(leader, &logs[0], &mut [to_one, to_other], count)),
            scope.spawn(|| replica(one, &logs[1], &mut [], count)),
            scope.spawn(|| replica(other, &logs[2], &mut [], count)),
        ];
        let begin = Instant::now();
        for record in 0..count {
            let due = Duration::from_secs_f64(record as f64 / rate as f64);
            pause(due.saturating_sub(begin.elapsed()));
            client.write_all(&[0; REQUEST_BYTES])?;
            client.read_exact(&mut [0; ANSWER_BYTES])?;
        }
        replicas.into_iter().map(|it| it.join().expect("a replica does not panic")).sum()
    })
}

/// Takes so many records; the CPU time that this took.
fn replica(
    mut source: TcpStream,
    mut log: &File,
    followers: &mut [TcpStream],
    count: u64,
) -> io::Result<f64> {
    let (mut record, mut answer) = ([0; REQUEST_BYTES], [0; ANSWER_BYTES]);
    let before = thread_cpu_seconds();
    for _ in 0..count {
        source.read_exact(&mut record)?;
        log.write_all(&record)?;
        followers.iter_mut().try_for_each(|follower| follower.write_all(&record))?;
        followers.iter_mut().try_for_each(|follower| follower.read_exact(&mut answer))?;
        source.write_all(&answer)?;
    }
    Ok(thread_cpu_seconds() - before)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_log_gets_each_record() {
        let logs = [(); 3].map(|()| tempfile::tempfile().unwrap());
        replicate(&logs, 10_000, 20).unwrap();
        assert_eq!(logs.map(|log| log.metadata().unwrap().len()), [20 * REQUEST_BYTES as u64; 3]);
    }
}
