//! The bodies of the fuzz targets `commands` and `filters` on the stable toolchain.

#[path = "../../../../fuzz/bodies/commands.rs"]
mod body;
#[path = "../../../../fuzz/feed.rs"]
mod feed;
#[path = "../../../../fuzz/bodies/filters.rs"]
mod filters;

use body::{Stop, say};

#[test]
fn commands_take_any_text() {
    let dir = tempfile::tempdir().unwrap();
    feed::feed(body::seeds(), 300, |input| body::run(dir.path(), input));
}

#[test]
fn filters_take_any_expression_and_record() {
    feed::feed(filters::seeds(), 300, filters::run);
}
