//! Measures the start time and the idle memory of a node that never uses the registry.
//!
//! Two binaries take turns, and the result is the median of the ratios within each pair.

use compat_tests::paths;

use super::{Options, Table};
use crate::idle_node::start;

const ROWS: [&str; 3] = [
    "unused: start until the first Kafka response, ms",
    "unused: resident memory, MB",
    "unused: resident memory without the pages of files, MB",
];

pub(super) fn measure(options: &Options, table: &mut Table) -> Result<(), String> {
    let mut binaries = vec![paths::gofka()];
    if let Some(path) = &options.baseline {
        binaries.push(path.canonicalize().map_err(|cause| format!("{}: {cause}", path.display()))?);
    }
    // The first start of a binary reads it from the disk, and is not counted.
    binaries.iter().try_for_each(|binary| start(binary).map(drop))?;
    let mut starts = vec![Vec::new(); binaries.len()];
    for round in 0..options.starts as usize {
        for turn in 0..binaries.len() {
            let index = (round + turn) % binaries.len();
            starts[index].push(start(&binaries[index])?);
        }
    }
    for (at, row) in ROWS.into_iter().enumerate() {
        let column = |index: usize| starts[index].iter().map(move |values| values[at]);
        table.add(row, "Gofka", column(0).collect());
        if options.baseline.is_some() {
            table.add(row, "the baseline", column(1).collect());
            let ratios = column(0).zip(column(1)).map(|(own, baseline)| own / baseline);
            table.add(row, "Gofka : the baseline", ratios.collect());
        }
    }
    Ok(())
}
