//! Computes the value of a compiled expression for one record.
//!
//! **Invariant:** no step copies a list, an object or a record's string. So an expression needs no
//! memory beside the record's converted fields.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::time::{Duration, Instant};

use crate::number::{Arithmetic, Number};
use crate::pattern::Pattern;
use crate::value::Value;

/// The limits of all loops together, for one record.
const ITERATIONS_MAX: u64 = 1_000_000;
const LOOP_TIME_MAX: Duration = Duration::from_secs(1);
/// The most characters of a name that a reason shows.
const NAME_CHARACTERS_MAX: usize = 60;

/// The error continues "the records did not match, because".
pub(crate) type Outcome<T> = Result<T, String>;

/// A compiled expression.
pub(crate) enum Node {
    Constant(Value<'static>),
    /// The index of a record's part, such as its key.
    Part(usize),
    /// The index of an enclosing loop.
    Variable(usize),
    Field(Box<Self>, String),
    Has(Box<Self>, String),
    Matches(Box<Self>, Box<Pattern>),
    /// The condition, and the two results.
    Choice(Box<[Self; 3]>),
    /// `||` if a true operand decides the result, or else `&&`.
    Logic(bool, Box<[Self; 2]>),
    /// The list or object, and the test.
    Loop(Quantifier, Box<[Self; 2]>),
    Unary(Unary, Box<Self>),
    Binary(Binary, Box<[Self; 2]>),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Quantifier {
    Exists,
    ExistsOne,
    All,
}

#[derive(Clone, Copy)]
pub(crate) enum Unary {
    Not,
    Negate,
    Size,
    Int,
    Double,
    String,
}

#[derive(Clone, Copy)]
pub(crate) enum Binary {
    Equals,
    NotEquals,
    Order(fn(Ordering) -> bool),
    In,
    Index,
    Arithmetic(Arithmetic),
    /// A method of strings, with its name.
    Text(&'static str, fn(&str, &str) -> bool),
}

/// The evaluation for one record.
pub(crate) struct Evaluation<'a> {
    /// A part without a value is an error only if the result depends on it.
    parts: &'a [Outcome<Value<'a>>],
    variables: Vec<Cow<'a, Value<'a>>>,
    clock: fn() -> Instant,
    iterations: u64,
    deadline: Option<Instant>,
}

impl<'a> Evaluation<'a> {
    pub(crate) fn new(parts: &'a [Outcome<Value<'a>>], clock: fn() -> Instant) -> Self {
        Self { parts, variables: Vec::new(), clock, iterations: 0, deadline: None }
    }

    pub(crate) fn test(&mut self, node: &'a Node) -> Outcome<bool> {
        match *self.value(node)? {
            Value::Bool(result) => Ok(result),
            _ => Err("the result is not true or false. Compare it with a value".to_owned()),
        }
    }

    fn value(&mut self, node: &'a Node) -> Outcome<Cow<'a, Value<'a>>> {
        let result = match node {
            Node::Constant(value) => return Ok(Cow::Borrowed(value)),
            Node::Part(index) => return Ok(Cow::Borrowed(self.parts[*index].as_ref()?)),
            Node::Variable(index) => return Ok(self.variables[*index].clone()),
            Node::Field(owner, name) => return field(&self.value(owner)?, name),
            Node::Choice(nodes) => {
                let [condition, then, otherwise] = &**nodes;
                let chosen = if self.test(condition)? { then } else { otherwise };
                return self.value(chosen);
            }
            Node::Unary(function, operand) => return unary(*function, self.value(operand)?),
            Node::Binary(function, operands) => {
                let left = self.value(&operands[0])?;
                let right = self.value(&operands[1])?;
                return binary(*function, &left, &right);
            }
            Node::Has(owner, name) => match &*self.value(owner)? {
                Value::Object(members) => members.contains_key(name.as_str()),
                other => return Err(format!("a {} has no such field", other.type_name())),
            },
            Node::Matches(text, pattern) => match &*self.value(text)? {
                Value::Text(text) => pattern.is_in(text).ok_or(
                    "the regular expression is too complex for them, or has \\b and they are not \
                     ASCII",
                )?,
                other => return Err(format!("matches does not work with {}", other.type_name())),
            },
            Node::Logic(decisive, operands) => self.logic(*decisive, operands)?,
            Node::Loop(quantifier, nodes) => self.run_loop(*quantifier, nodes)?,
        };
        Ok(Cow::Owned(Value::Bool(result)))
    }

    /// As in CEL, an operand that decides the result hides the other's error.
    fn logic(&mut self, decisive: bool, [left, right]: &'a [Node; 2]) -> Outcome<bool> {
        let left = self.test(left);
        if left == Ok(decisive) {
            return left;
        }

        let right = self.test(right);
        if right == Ok(decisive) { right } else { left.and(right) }
    }

    fn run_loop(&mut self, quantifier: Quantifier, [range, test]: &'a [Node; 2]) -> Outcome<bool> {
        let elements: Box<dyn Iterator<Item = Cow<'a, Value<'a>>>> = match self.value(range)? {
            Cow::Borrowed(Value::List(elements)) => Box::new(elements.iter().map(Cow::Borrowed)),
            Cow::Borrowed(Value::Object(members)) => {
                Box::new(members.keys().map(|name| Cow::Owned(Value::Text(Cow::Borrowed(name)))))
            }
            other => return Err(format!("a {} has no elements", other.type_name())),
        };

        let mut true_count = 0;
        let mut failure = None;
        for element in elements {
            self.count_iteration()?;
            self.variables.push(element);
            let result = self.test(test);
            self.variables.pop();

            match (result, quantifier) {
                (Ok(true), Quantifier::Exists) => return Ok(true),
                (Ok(false), Quantifier::All) => return Ok(false),
                (Ok(is_true), _) => true_count += usize::from(is_true),
                (Err(why), _) => failure = failure.or(Some(why)),
            }
        }
        failure.map_or(Ok(quantifier == Quantifier::All || true_count == 1), Err)
    }

    fn count_iteration(&mut self) -> Outcome<()> {
        let now = (self.clock)();
        self.iterations += 1;

        if self.iterations > ITERATIONS_MAX
            || now > *self.deadline.get_or_insert(now + LOOP_TIME_MAX)
        {
            return Err("the expression takes too long for them".to_owned());
        }
        Ok(())
    }
}

/// Lists and objects are always borrowed, because no expression builds one.
#[allow(clippy::ptr_arg, reason = "the result borrows from what `owner` borrows")]
fn field<'a>(owner: &Cow<'a, Value<'a>>, name: &str) -> Outcome<Cow<'a, Value<'a>>> {
    let Cow::Borrowed(Value::Object(members)) = owner else {
        return Err(format!("a {} has no such field", owner.type_name()));
    };

    members.get(name).map(Cow::Borrowed).ok_or_else(|| {
        let name: String = name.chars().take(NAME_CHARACTERS_MAX).collect();
        format!("the field or header {name:?} is missing")
    })
}

fn unary<'a>(function: Unary, operand: Cow<'a, Value<'a>>) -> Outcome<Cow<'a, Value<'a>>> {
    let number = || operand.as_number();
    let size = |count: usize| Some(Value::integer(count as u64));

    let result = match (function, &*operand) {
        (Unary::String, Value::Text(_)) => return Ok(operand),
        (Unary::String, Value::Number(number)) => Some(Value::Text(number.to_string().into())),
        (Unary::String, Value::Bool(flag)) => Some(Value::Text(flag.to_string().into())),
        (Unary::Not, Value::Bool(flag)) => Some(Value::Bool(!flag)),
        (Unary::Size, Value::Text(text)) => size(text.chars().count()),
        (Unary::Size, Value::Bytes(bytes)) => size(bytes.len()),
        (Unary::Size, Value::List(elements)) => size(elements.len()),
        (Unary::Size, Value::Object(members)) => size(members.len()),
        (Unary::Negate, _) => number()
            .and_then(|number| Number::Integer(0).calculate(Arithmetic::Subtract, number))
            .map(Value::Number),
        (Unary::Int, _) => number().and_then(Number::truncated).map(Value::integer),
        (Unary::Double, _) => {
            number().map(|number| Value::Number(Number::Double(number.to_double())))
        }
        _ => None,
    };

    let problem = || format!("a function or sign does not work with this {}", operand.type_name());
    result.map(Cow::Owned).ok_or_else(problem)
}

#[allow(clippy::ptr_arg, reason = "an element borrows from what `left` borrows")]
fn binary<'a>(
    function: Binary,
    left: &Cow<'a, Value<'a>>,
    right: &Value<'a>,
) -> Outcome<Cow<'a, Value<'a>>> {
    let (left_type, right_type) = (left.type_name(), right.type_name());

    let result = match (function, &**left, right) {
        (Binary::Equals, ..) => left.equals(right),
        (Binary::NotEquals, ..) => !left.equals(right),
        (Binary::Order(test), ..) => match left.compare(right) {
            Some(order) => test(order),
            None => return Err(format!("a {left_type} cannot be compared with a {right_type}")),
        },
        (Binary::In, _, Value::List(elements)) => elements.iter().any(|other| left.equals(other)),
        (Binary::In, Value::Text(name), Value::Object(members)) => members.contains_key(name),
        (Binary::In, ..) => {
            return Err(format!(
                "a {left_type} cannot be in a {right_type}. Strings have contains()"
            ));
        }
        (Binary::Text(_, test), Value::Text(text), Value::Text(part)) => test(text, part),
        (Binary::Text(name, _), ..) => {
            return Err(format!("{name} does not work with {left_type} and {right_type}"));
        }
        (Binary::Index, _, Value::Text(name)) => return field(left, name),
        (Binary::Index, ..) => {
            let (Cow::Borrowed(Value::List(elements)), Value::Number(Number::Integer(index))) =
                (left, right)
            else {
                return Err(format!("a {right_type} is no index of a {left_type}"));
            };
            let element = usize::try_from(*index).ok().and_then(|index| elements.get(index));
            return Ok(Cow::Borrowed(element.ok_or("a list is shorter than the index")?));
        }
        (Binary::Arithmetic(operator), ..) => {
            let Some((left, right)) = left.as_number().zip(right.as_number()) else {
                return Err(format!(
                    "arithmetic needs numbers, and got a {left_type} and a {right_type}"
                ));
            };
            let result = left.calculate(operator, right);
            let result = result.ok_or("a number is divided by zero, or is too large")?;
            return Ok(Cow::Owned(Value::Number(result)));
        }
    };
    Ok(Cow::Owned(Value::Bool(result)))
}
