//! Avro, Protobuf and JSON schemas: parsing, comparison, compatibility, and record data.
//!
//! Used by the registry, the commands and the console. Each format has a module with the same
//! functions, and [`Schema`] selects between them.
//!
//! **Invariant:** nothing in this crate opens a file or a URL. A schema can import only the texts
//! that its caller passes, and the files that are built in.

mod avro;
mod floats;
pub mod framing;
mod json;
mod json_text;
pub mod limits;
mod memory;
mod protobuf;
mod schema;
mod stack;
mod types;

pub use memory::with_memory_budget;
pub use schema::Schema;
pub use stack::on_large_stack;
pub use types::{DataError, Direction, Format, Import, Incompatibility, InvalidSchema};
