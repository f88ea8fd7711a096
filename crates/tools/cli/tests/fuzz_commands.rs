//! The body of the fuzz target `commands` on the stable toolchain.

#[path = "../../../../fuzz/bodies/commands.rs"]
mod body;
#[path = "../../../../fuzz/feed.rs"]
mod feed;

use body::{Stop, say};

#[test]
fn commands_take_any_text() {
    let dir = tempfile::tempdir().unwrap();
    feed::feed(body::seeds(), 300, |input| body::run(dir.path(), input));
}
