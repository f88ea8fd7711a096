//! The check of every request and response body before the codec decodes it.
//!
//! The codec allocates according to the lengths on the wire: four bytes can make it ask for more
//! memory than there is, and the process aborts. So each body is first walked along its grammar
//! (`table.rs` and `response_table.rs`, one line per API), which compares every count and length
//! with the remaining bytes and applies the limits. Called by `net::reader` and by `response.rs`.

mod limits;
mod program;
mod response_table;
mod sample;
mod table;
mod varint;
mod walk;
mod wide;

use std::sync::{LazyLock, OnceLock};

pub use limits::Limits;
use program::Program;
pub use varint::read as read_varint;
pub use walk::Refusal;
pub(crate) use walk::tagged_fields_size;

/// Above every version of any API.
const VERSIONS: usize = 32;

struct Compiled {
    row: &'static table::Row,
    line: &'static str,
    programs: [OnceLock<Program>; VERSIONS],
}

/// The grammars of one direction, by API key. Each version is compiled when it is first used.
struct Grammars(Vec<Option<Compiled>>);

static REQUESTS: LazyLock<Grammars> = LazyLock::new(|| Grammars::new(|row| Some(row.text)));
static RESPONSES: LazyLock<Grammars> =
    LazyLock::new(|| Grammars::new(|row| response_table::line(row.key)));

impl Grammars {
    fn new(line: fn(&table::Row) -> Option<&'static str>) -> Self {
        let mut by_key = Vec::new();
        for row in table::ROWS {
            by_key.resize_with(row.key as usize, || None);
            let programs = [const { OnceLock::new() }; VERSIONS];
            by_key.push(line(row).map(|line| Compiled { row, line, programs }));
        }
        Self(by_key)
    }

    fn get(&self, key: i16) -> Option<&Compiled> {
        self.0.get(usize::try_from(key).ok()?)?.as_ref()
    }

    fn program(&self, key: i16, version: i16) -> Option<(&table::Row, &Program)> {
        let Compiled { row, line, programs } = self.get(key)?;
        let compile = || program::compile(line, version, version >= row.flexible_from);
        Some((row, programs.get(usize::try_from(version).ok()?)?.get_or_init(compile)))
    }
}

/// The limits of an API's requests.
pub fn limits(key: i16) -> Option<&'static Limits> {
    REQUESTS.get(key).map(|compiled| compiled.row.limits)
}

/// Checks a request's body and estimates the bytes that the decoded message and its handler take
/// beside the frame. Bytes after the last field are ignored, by Kafka and by the codec.
pub fn check(key: i16, version: i16, body: &[u8]) -> Result<usize, Refusal> {
    let (row, program) = REQUESTS.program(key, version).ok_or(Refusal::Unknown)?;
    walk::walk(program, row.limits, body)
}

/// Like [`check`], for a response's body.
pub(crate) fn check_response(key: i16, version: i16, body: &[u8]) -> Result<usize, Refusal> {
    let (_, program) = RESPONSES.program(key, version).ok_or(Refusal::Unknown)?;
    walk::walk(program, &limits::of_response(body.len()), body)
}

/// A valid request body, for tests and for fuzzing; the same for the same seed.
pub fn sample_body(key: i16, version: i16, seed: u64) -> Vec<u8> {
    sample::body(REQUESTS.program(key, version).expect("the API has a grammar").1, seed)
}

/// For each array of a request, a valid body in which that array has `count` different elements.
pub fn wide_bodies(key: i16, version: i16, count: u32) -> impl Iterator<Item = Vec<u8>> {
    let program = REQUESTS.program(key, version).expect("the API has a grammar").1;
    (0..).map_while(move |array| wide::body(program, array, count))
}

/// Like [`sample_body`], for a response.
pub fn sample_response_body(key: i16, version: i16, seed: u64) -> Vec<u8> {
    sample::body(RESPONSES.program(key, version).expect("the API has a grammar").1, seed)
}

#[cfg(test)]
mod response_tests;
#[cfg(test)]
mod tests;
