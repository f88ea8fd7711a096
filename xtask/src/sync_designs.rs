//! `cargo xtask sync-cost --designs`: the ways to make small appends to many files durable, which
//! docs/design/adr/0036 compares. Nothing of this is shipped.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Instant;

use rustix::fs::{FallocateFlags, OFlags};
use rustix::time::{ClockId, clock_gettime};

const BATCH_BYTES: usize = 16 << 10;
const PAGE_BYTES: usize = 4096;
const BATCHES: usize = 6000;
const JOURNAL_BYTES: usize = 32 << 20;
const THREADS: usize = 8;
const RUNS: usize = 3;
/// The number of files, and the batches that share a round of syncs.
const LOADS: [(usize, usize); 3] = [(1, 3), (12, 12), (1000, 60)];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Design {
    /// Preallocated files, each synced by one of several threads.
    Preallocated,
    /// The same with files that were filled with zeros, which counts as work.
    Zeroed,
    /// As `Preallocated`, and the threads write with `O_DIRECT`.
    Direct,
    FileSystem,
    Journal,
}

const DESIGNS: [Design; 5] =
    [Design::Preallocated, Design::Zeroed, Design::Direct, Design::FileSystem, Design::Journal];

/// A file, where its new batches begin, and how many there are.
type Job<'a> = (&'a File, u64, usize);

pub(crate) fn table(dir: &Path) -> io::Result<()> {
    println!("| files | design | s per GB | CPU-s per GB |\n|---|---|---|---|");
    let unaligned = vec![7; JOURNAL_BYTES + PAGE_BYTES];
    let bytes = &unaligned[unaligned.as_ptr().align_offset(PAGE_BYTES)..][..JOURNAL_BYTES];
    for load in LOADS {
        let mut runs = vec![Vec::new(); DESIGNS.len()];
        for _ in 0..RUNS {
            for (design, runs) in DESIGNS.into_iter().zip(&mut runs) {
                runs.push(measure(dir, load, design, bytes)?);
            }
        }
        for (design, runs) in DESIGNS.into_iter().zip(runs) {
            let median = |at: usize| {
                let mut values: Vec<f64> = runs.iter().map(|run| run[at]).collect();
                values.sort_by(f64::total_cmp);
                values[RUNS / 2] * 1e9 / (BATCHES * BATCH_BYTES) as f64
            };
            println!("| {} | {design:?} | {:.1} | {:.1} |", load.0, median(0), median(1));
        }
    }
    Ok(())
}

/// The seconds, and the CPU seconds of this process, until all files have all batches on the disk.
fn measure(
    dir: &Path,
    (count, each_round): (usize, usize),
    design: Design,
    bytes: &[u8],
) -> io::Result<[f64; 2]> {
    fs::create_dir_all(dir)?;
    let open = |name: String, flags: OFlags| {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(true);
        options.custom_flags(flags.bits() as i32).open(dir.join(name))
    };
    let flags = if design == Design::Direct { OFlags::DIRECT } else { OFlags::empty() };
    let files: Vec<File> =
        (0..count).map(|it| open(it.to_string(), flags)).collect::<Result<_, _>>()?;
    let journal = open("journal".to_owned(), OFlags::empty())?;
    journal.write_all_at(bytes, 0)?;
    rustix::fs::syncfs(&journal)?;
    let (begin, cpu) = (Instant::now(), cpu_seconds());
    let size = BATCHES / count * BATCH_BYTES;
    for file in &files {
        rustix::fs::fallocate(file, FallocateFlags::KEEP_SIZE, 0, size as u64)?;
        for position in (0..size).step_by(bytes.len()).filter(|_| design == Design::Zeroed) {
            file.write_all_at(&bytes[..bytes.len().min(size - position)], position as u64)?;
        }
    }
    rustix::fs::syncfs(&journal)?;
    let each_file = (each_round / count).max(1);
    let job = |turn: usize| {
        (&files[turn % count], (turn / count * each_file * BATCH_BYTES) as u64, each_file)
    };
    let jobs: Vec<Job<'_>> = (0..BATCHES / each_file).map(job).collect();
    let rounds = jobs.chunks(each_round / each_file);
    match design {
        Design::FileSystem | Design::Journal => together(rounds, design, &journal, bytes)?,
        _ => on_threads(rounds, design == Design::Direct, bytes)?,
    }
    rustix::fs::syncfs(&journal)?;
    Ok([begin.elapsed().as_secs_f64(), cpu_seconds() - cpu])
}

fn append((file, position, batches): Job<'_>, bytes: &[u8]) -> io::Result<()> {
    file.write_all_at(&bytes[..batches * BATCH_BYTES], position)
}

fn together<'a>(
    rounds: impl Iterator<Item = &'a [Job<'a>]>,
    design: Design,
    journal: &File,
    bytes: &[u8],
) -> io::Result<()> {
    let (mut copy, mut used) = (Vec::new(), 0);
    for round in rounds {
        round.iter().try_for_each(|job| append(*job, bytes))?;
        if design == Design::Journal {
            let length = round[0].2 * BATCH_BYTES;
            copy.resize(round.len() * length, 0);
            for ((file, position, _), part) in round.iter().zip(copy.chunks_mut(length)) {
                file.read_exact_at(part, *position)?;
            }
            journal.write_all_at(&copy, used as u64)?;
            journal.sync_data()?;
            used += copy.len();
        }
        if design == Design::FileSystem || used + copy.len() > JOURNAL_BYTES {
            rustix::fs::syncfs(journal)?;
            used = 0;
        }
    }
    Ok(())
}

fn on_threads<'a>(
    rounds: impl Iterator<Item = &'a [Job<'a>]>,
    writes_there: bool,
    bytes: &[u8],
) -> io::Result<()> {
    let (report, results) = sync_channel(BATCHES);
    std::thread::scope(|scope| {
        let work = |jobs: Receiver<Job<'a>>, report: SyncSender<io::Result<()>>| {
            for job in jobs {
                let written = if writes_there { append(job, bytes) } else { Ok(()) };
                let _ = report.send(written.and_then(|()| job.0.sync_data()));
            }
        };
        let start = |_| {
            let ((sender, jobs), report) = (sync_channel(BATCHES), report.clone());
            scope.spawn(move || work(jobs, report));
            sender
        };
        let threads: Vec<SyncSender<Job<'a>>> = (0..THREADS).map(start).collect();
        for round in rounds {
            for (job, thread) in round.iter().zip(threads.iter().cycle()) {
                if !writes_there {
                    append(*job, bytes)?;
                }
                thread.send(*job).expect("the thread runs");
            }
            results.iter().take(round.len()).collect::<io::Result<()>>()?;
        }
        Ok(())
    })
}

fn cpu_seconds() -> f64 {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
}
