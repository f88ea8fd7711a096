//! The log as a whole: what is appended is read, whatever happens in between.

mod append;
mod crash;
mod cut_over;
mod damaged_end;
mod epochs;
mod flipped;
mod follower_append;
mod holes;
mod imported_files;
mod many_logs;
mod model;
pub(crate) mod old_formats;
mod read;
mod recovery;

mod retention;
mod shortened_while_open;
