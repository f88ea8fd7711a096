//! Tests of what an operator uses: the process, commands, console, metrics, packages and
//! documents.

mod command_line;
mod console;
mod dashboards;
mod linters;
mod log_lines;
mod metrics;
mod moving;
mod object_store;
mod packages;
mod process;
mod readme;
mod startup;
mod tour;
