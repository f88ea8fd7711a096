//! The functions that replace CEL's own operators in an expression.
//!
//! Comparisons and arithmetic read a string as the number that it holds, because keys, headers and
//! Protobuf's 64-bit integers are strings. `+` joins nothing, and `matches` has a pattern that is
//! compiled once, so that neither can take unlimited memory or time.

use std::cmp::Ordering;
use std::sync::{Mutex, PoisonError};

use cel::common::ast::operators;
use cel::common::types::{CelBool, CelList, CelString, DYN_TYPE, Kind};
use cel::common::value::{CowVal, Val};
use cel::{Env, ExecutionError};
use regex_automata::Input;
use regex_automata::hybrid::dfa::DFA;
use regex_automata::nfa::thompson::{self, WhichCaptures};

use crate::number::Number;
use crate::skipped::type_name;

const PROGRAM_BYTES_MAX: usize = 256 << 10;
/// The states of one pattern. A search that fills them twice is given up.
const STATES_BYTES_MAX: usize = 2 << 20;

type Outcome<'b, 'v> = Result<CowVal<'b, 'v>, ExecutionError>;
type Test = fn(&dyn Val, &dyn Val) -> Result<bool, ExecutionError>;

const TESTS: [(&str, Test); 7] = [
    (operators::EQUALS, |left, right| Ok(is_equal(left, right))),
    (operators::NOT_EQUALS, |left, right| Ok(!is_equal(left, right))),
    (operators::LESS, |left, right| Ok(compare(left, right)?.is_lt())),
    (operators::LESS_EQUALS, |left, right| Ok(compare(left, right)?.is_le())),
    (operators::GREATER, |left, right| Ok(compare(left, right)?.is_gt())),
    (operators::GREATER_EQUALS, |left, right| Ok(compare(left, right)?.is_ge())),
    (operators::IN, is_in),
];

type Arithmetic = (&'static str, fn(i128, i128) -> Option<i128>, fn(f64, f64) -> f64);

const ARITHMETIC: [Arithmetic; 5] = [
    (operators::ADD, i128::checked_add, |left, right| left + right),
    (operators::SUBSTRACT, i128::checked_sub, |left, right| left - right),
    (operators::MULTIPLY, i128::checked_mul, |left, right| left * right),
    (operators::DIVIDE, i128::checked_div, |left, right| left / right),
    (operators::MODULO, i128::checked_rem, |left, right| left % right),
];

/// The name of the function that replaces `operator`, if there is one.
pub(crate) fn replacement(operator: &str) -> Option<String> {
    let mut replaced = TESTS.iter().map(|test| test.0).chain(ARITHMETIC.iter().map(|row| row.0));
    replaced.find(|name| *name == operator).map(own_name)
}

/// No expression can spell this name.
fn own_name(name: &str) -> String {
    format!("@{name}")
}

pub(crate) fn declare(env: &mut Env) {
    for (operator, test) in TESTS {
        declare_one(env, operator, 2, move |arguments| {
            test(arguments[0].as_ref(), arguments[1].as_ref()).map(boolean)
        });
    }

    for arithmetic in ARITHMETIC {
        declare_one(env, arithmetic.0, 2, move |arguments| {
            let result = calculate(arithmetic, arguments[0].as_ref(), arguments[1].as_ref())?;
            Ok(CowVal::Owned(result.into_value()))
        });
    }
}

/// Why a regular expression cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PatternError {
    #[error("the regular expression is invalid: {0}")]
    Invalid(String),
    #[error("the regular expression is too large. Use fewer repetitions, or [0-9] instead of \\d")]
    TooLarge,
}

/// Declares a function that searches its argument for `pattern`, and returns its name.
pub(crate) fn declare_pattern(
    env: &mut Env,
    id: u64,
    pattern: &str,
) -> Result<String, PatternError> {
    let syntax = regex_automata::util::syntax::parse(pattern).map_err(|error| {
        let text = error.to_string();
        PatternError::Invalid(text.rsplit("error: ").next().unwrap_or_default().to_owned())
    })?;

    let limits = thompson::Config::new()
        .nfa_size_limit(Some(PROGRAM_BYTES_MAX))
        .which_captures(WhichCaptures::None);
    let program = thompson::Compiler::new().configure(limits).build_from_hir(&syntax);
    let limits = DFA::config()
        .cache_capacity(STATES_BYTES_MAX)
        .minimum_cache_clear_count(Some(1))
        .unicode_word_boundary(true);
    let automaton = DFA::builder()
        .configure(limits)
        .build_from_nfa(program.map_err(|_| PatternError::TooLarge)?)
        .map_err(|_| PatternError::TooLarge)?;

    let states = Mutex::new(automaton.create_cache());
    let name = format!("matches{id}");
    declare_one(env, &name, 1, move |arguments| {
        let Some(text) = arguments[0].downcast_ref::<CelString<'_>>() else {
            return Err(failure(format!("matches does not work with {}", name_of(&*arguments[0]))));
        };

        let mut states = states.lock().unwrap_or_else(PoisonError::into_inner);
        if states.clear_count() > 0 {
            states.reset(&automaton);
        }
        let found = automaton.try_search_fwd(&mut states, &Input::new(text.inner()).earliest(true));
        let why =
            "the regular expression is too complex for them, or has \\b and they are not ASCII";
        found.map(|found| boolean(found.is_some())).map_err(|_| failure(why.to_owned()))
    });
    Ok(own_name(&name))
}

fn declare_one<F>(env: &mut Env, name: &str, arity: usize, function: F)
where
    F: for<'b, 'v> Fn(Vec<CowVal<'b, 'v>>) -> Outcome<'b, 'v>,
    F: Send + Sync + std::panic::UnwindSafe + std::panic::RefUnwindSafe + 'static,
{
    let name = own_name(name);
    let types: Vec<_> = (0..arity).map(|_| DYN_TYPE).collect();
    env.add_overload_with(&name, &name, types, function).expect("each name is declared once");
}

fn boolean<'b, 'v>(value: bool) -> CowVal<'b, 'v> {
    CowVal::owned(CelBool::from(value))
}

fn failure(message: String) -> ExecutionError {
    ExecutionError::FunctionError { function: own_name(""), message }
}

fn name_of(value: &dyn Val) -> &str {
    type_name(value.get_type().name())
}

fn is_string(value: &dyn Val) -> bool {
    value.get_type().kind() == Kind::String
}

fn numbers(left: &dyn Val, right: &dyn Val) -> Option<(Number, Number)> {
    Number::from_value(left).zip(Number::from_value(right))
}

fn is_equal(left: &dyn Val, right: &dyn Val) -> bool {
    if is_string(left) && is_string(right) {
        return left.equals(right);
    }

    match numbers(left, right) {
        Some((left, right)) => left.compare(right) == Some(Ordering::Equal),
        None => left.equals(right),
    }
}

fn compare(left: &dyn Val, right: &dyn Val) -> Result<Ordering, ExecutionError> {
    let order = match numbers(left, right) {
        Some((left, right)) => left.compare(right),
        None => left.as_comparer().and_then(|left| left.compare(right).ok()),
    };

    order.ok_or_else(|| {
        failure(format!("a {} cannot be compared with a {}", name_of(left), name_of(right)))
    })
}

fn is_in(element: &dyn Val, container: &dyn Val) -> Result<bool, ExecutionError> {
    if let Some(list) = container.downcast_ref::<CelList<'_>>() {
        return Ok(list.iter().any(|other| is_equal(element, other.as_ref())));
    }

    match container.as_container() {
        Some(object) => object.contains(element),
        None => Err(failure(format!(
            "in needs a list or an object, and got a {}. For a string, use contains()",
            name_of(container)
        ))),
    }
}

fn calculate(
    (_, for_integers, for_doubles): Arithmetic,
    left: &dyn Val,
    right: &dyn Val,
) -> Result<Number, ExecutionError> {
    match numbers(left, right) {
        Some((Number::Integer(left), Number::Integer(right))) => for_integers(left, right)
            .map(Number::Integer)
            .ok_or_else(|| failure("a number is divided by zero, or is too large".to_owned())),
        Some((left, right)) => Ok(Number::Double(for_doubles(left.to_double(), right.to_double()))),
        None => Err(failure(format!(
            "arithmetic needs numbers, and got a {} and a {}",
            name_of(left),
            name_of(right)
        ))),
    }
}
