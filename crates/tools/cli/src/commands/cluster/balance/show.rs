//! Prints a plan, and the balancer's status.

use gofka_admin::List;
use gofka_balance::{Preview, Status};
use indicatif::HumanBytes;
use serde_json::{Value, json};

use crate::{Output, Stop, output, say};

/// The most moves that a table shows.
const MOVES_SHOWN: usize = 20;

/// Prints the moves. A table shows only the first ones, followed by the load of each node.
pub(crate) fn plan(preview: &Preview, output: Output) -> Result<(), Stop> {
    let shown = if output.is_table() { MOVES_SHOWN } else { usize::MAX };
    let mut moves = List::new(&["topic", "partition", "from", "to", "copy_bytes"]);
    for one in preview.moves.iter().take(shown) {
        let (topic, partition) = (one.topic.as_str().into(), one.partition.into());
        moves.push([topic, partition, json!(one.from), json!(one.to), one.bytes.into()]);
    }
    let printed = output
        .print_or(&moves, "no replica has to move")
        .and_then(|()| if output.is_table() { output::write(&summary(preview)) } else { Ok(()) });
    for sentence in &preview.blocked {
        say(&format!("gofka: {sentence}"));
    }
    for sentence in &preview.warnings {
        say(&format!("gofka: warning: {sentence}"));
    }
    // A closed pipe, as in `gofka cluster balance | head`, must not keep the plan from starting.
    if matches!(printed, Err(Stop::ReaderGone)) { Ok(()) } else { printed }
}

fn summary(preview: &Preview) -> String {
    let change = |[before, after]: [String; 2]| -> Value {
        if before == after { before.into() } else { format!("{before} -> {after}").into() }
    };
    let mut nodes = List::new(&["node", "replicas", "leaders", "size"]);
    for node in &preview.nodes {
        nodes.push([
            node.node.into(),
            change(node.replicas.map(|count| count.to_string())),
            change(node.leaders.map(|count| count.to_string())),
            change(node.bytes.map(|bytes| HumanBytes(bytes).to_string())),
        ]);
    }
    let nodes = output::table(&nodes);
    let (count, bytes) = (preview.moves.len(), preview.moves.iter().map(|one| one.bytes).sum());
    if count == 0 {
        return nodes;
    }
    let more = match count.saturating_sub(MOVES_SHOWN) {
        0 => String::new(),
        more => format!("and {more} more; --output tsv lists all moves\n"),
    };
    format!("{more}\n{nodes}\npartitions to change: {count}; to copy: {}\n", HumanBytes(bytes))
}

/// Prints the status as one row. Below a table, the reasons for waiting follow as sentences.
pub(crate) fn status(status: &Status, output: Output) -> Result<(), Stop> {
    let columns =
        ["mode", "state", "draining", "ongoing_moves", "planned_moves", "copy_bytes", "blocked"];
    let mut list = List::new(&columns);
    list.push([
        json!(status.mode),
        json!(status.state),
        json!(status.draining),
        status.ongoing_moves.into(),
        status.planned_moves.into(),
        status.planned_bytes.into(),
        json!(status.blocked),
    ]);
    if !output.is_table() {
        return output.print(&list);
    }
    list.leave_out(&["blocked"]);
    output.print(&list)?;
    status.blocked.iter().try_for_each(|sentence| output::write(&format!("{sentence}\n")))
}
