//! Bounds the memory that parsed schemas take, over all threads that ask for that.
//!
//! The memory of one schema is estimated before it is parsed, and has a limit. Only one thread at a
//! time works with schemas that are not small.

use std::cell::RefCell;
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::limits::JSON_VALUES_MAX;
use crate::types::{Format, InvalidSchema};

const SMALL_BYTES_MAX: usize = 8 << 20;
/// The peak memory for one statement of a Protobuf schema, and for one value of a JSON text.
const STATEMENT_BYTES: usize = 3_600;
const VALUE_BYTES: usize = 200;
/// The least size of a field in a Protobuf descriptor in base64.
const ENCODED_FIELD_BYTES: usize = 16;

static TURN: Mutex<()> = Mutex::new(());

enum Share {
    Unbounded,
    /// The thread has parsed this much, which it may still hold.
    Small(usize),
    Large {
        _turn: MutexGuard<'static, ()>,
    },
}

thread_local! {
    static SHARE: RefCell<Share> = const { RefCell::new(Share::Unbounded) };
}

/// Runs `work`. Once it has parsed more than a little, it waits until no other such work runs.
pub fn with_memory_budget<T>(work: impl FnOnce() -> T) -> T {
    struct Release;
    impl Drop for Release {
        fn drop(&mut self) {
            SHARE.set(Share::Unbounded);
        }
    }
    SHARE.set(Share::Small(0));
    let _release = Release;
    work()
}

/// Called before a schema is parsed, with its text and those of its imports.
pub(crate) fn reserve<'a>(
    format: Format,
    texts: impl Iterator<Item = &'a str>,
) -> Result<(), InvalidSchema> {
    let count = |text: &str| match text.bytes().filter(|byte| b",;[{".contains(byte)).count() {
        0 if format == Format::Protobuf => text.len() / ENCODED_FIELD_BYTES,
        count => count,
    };
    let elements: usize = texts.map(count).sum();
    // Protobuf has its own limit, for which comments do not count.
    if format != Format::Protobuf && elements > JSON_VALUES_MAX {
        let why = format!("the schema exceeds the limit of {JSON_VALUES_MAX} JSON values");
        return Err(InvalidSchema::TooLarge(why));
    }
    let bytes = elements * if format == Format::Protobuf { STATEMENT_BYTES } else { VALUE_BYTES };
    SHARE.with_borrow_mut(|share| match share {
        Share::Small(used) if *used + bytes <= SMALL_BYTES_MAX => *used += bytes,
        Share::Small(_) => {
            *share = Share::Large { _turn: TURN.lock().unwrap_or_else(PoisonError::into_inner) };
        }
        Share::Unbounded | Share::Large { .. } => {}
    });
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_with_a_large_schema_has_the_turn_until_it_ends() {
        let parse = |fields| reserve(Format::Protobuf, [";".repeat(fields).as_str()].into_iter());
        with_memory_budget(|| {
            parse(100).unwrap();
            assert!(TURN.try_lock().is_ok());
            parse(10_000).and(parse(10_000)).unwrap();
            assert!(TURN.try_lock().is_err());
        });
        assert!(TURN.try_lock().is_ok());
    }
}
