//! Parses an expression with the crate `cel`, checks its names and limits, and turns it into the
//! nodes of `evaluate.rs`. It also finds the fields that the expression reads.

use std::cmp::Ordering;

use cel::IdedExpr;
use cel::common::ast::{CallExpr, ComprehensionExpr, Expr, LiteralValue, SourceInfo, operators};
use cel::parser::Parser;

use crate::evaluate::{Binary, Node, Quantifier, Unary};
use crate::fields::Fields;
use crate::mistake::{Mistake, NESTING_MAX};
use crate::number::{Arithmetic, Number};
use crate::pattern::Pattern;
use crate::value::Value;

const CHARACTERS_MAX: usize = 2_000;
/// The levels of operators and fields.
const DEPTH_MAX: usize = 32;
const PATTERNS_MAX: usize = 8;

/// The parts of a record.
pub(crate) const PARTS: [&str; 7] =
    ["key", "value", "headers", "topic", "partition", "offset", "timestamp"];
const FUNCTIONS: &str = "the functions are \
    has(x.field), size(x), int(x), uint(x), double(x), string(x), \
    x.contains(text), x.startsWith(text), x.endsWith(text), x.matches(regex), x.exists(e, test), \
    x.exists_one(e, test) and x.all(e, test)";

/// An expression that is ready to run.
pub(crate) struct Program {
    pub(crate) root: Node,
    /// Its members are the [`PARTS`].
    pub(crate) fields: Fields,
}

pub(crate) fn compile(text: &str) -> Result<Program, Mistake> {
    if text.chars().nth(CHARACTERS_MAX).is_some() {
        let problem = format!("an expression can have at most {CHARACTERS_MAX} characters");
        return Err(Mistake { position: CHARACTERS_MAX + 1, problem });
    }

    let parser = Parser::new().max_recursion_depth(NESTING_MAX).error_recovery_limit(1);
    let (expression, source) = parser.parse_with_source_info(text).map_err(|failure| {
        let mistakes = failure.errors.iter().map(|error| Mistake::from_parser(text, error));
        let first = mistakes.min_by_key(|mistake| mistake.position);
        first.unwrap_or_else(|| Mistake { position: 1, problem: "it is invalid".to_owned() })
    })?;

    let mut compiler =
        Compiler { source, fields: Fields::default(), variables: Vec::new(), patterns: 0 };
    let root = compiler.node(&expression, 0)?;
    Ok(Program { root, fields: compiler.fields })
}

struct Compiler {
    source: SourceInfo,
    fields: Fields,
    /// Those of the enclosing loops.
    variables: Vec<String>,
    patterns: usize,
}

impl Compiler {
    fn mistake(&self, id: u64, problem: impl Into<String>) -> Mistake {
        let start = self.source.offset_for(id).map_or(0, |(start, _)| start as usize);
        let before = self.source.source.char_indices().take_while(|(at, _)| *at < start);
        Mistake { position: before.count() + 1, problem: problem.into() }
    }

    fn node(&mut self, parsed: &IdedExpr, depth: usize) -> Result<Node, Mistake> {
        let id = parsed.id;
        if depth > DEPTH_MAX {
            return Err(self.mistake(id, format!("it has more than {DEPTH_MAX} levels")));
        }
        if let Some((root, path)) = path_of(parsed, 0) {
            let owner = self.name(root, &path)?;
            return Ok(select(owner, &path[1..], parsed));
        }

        match &parsed.expr {
            Expr::Select(field) => {
                Ok(select(self.node(&field.operand, depth + 1)?, &[&field.field], parsed))
            }
            Expr::Call(call) => self.call(id, call, depth + 1),
            Expr::Comprehension(comprehension) => self.quantifier(id, comprehension, depth + 1),
            _ => constant(parsed).map(Node::Constant).ok_or_else(|| {
                self.mistake(id, "only a list of constants is allowed, such as [1, \"a\"]")
            }),
        }
    }

    /// The variable or the part with which `path` starts.
    fn name(&mut self, id: u64, path: &[&str]) -> Result<Node, Mistake> {
        let name = path[0];
        if let Some(index) = self.variables.iter().rposition(|variable| variable == name) {
            return Ok(Node::Variable(index));
        }
        if let Some(index) = PARTS.iter().position(|part| *part == name) {
            self.fields.add(path);
            return Ok(Node::Part(index));
        }

        // In jq, a field starts with a dot.
        let name = name.trim_start_matches('.');
        let problem = format!(
            "{name} is unknown. Write a field as value.{name}, and a text as \"{name}\". A record \
             has {}",
            PARTS.join(", ")
        );
        Err(self.mistake(id, problem))
    }

    fn call(&mut self, id: u64, call: &CallExpr, depth: usize) -> Result<Node, Mistake> {
        let name = call.func_name.as_str();
        let operands: Vec<&IdedExpr> =
            call.target.as_deref().into_iter().chain(&call.args).collect();

        Ok(match (name, &operands[..]) {
            ("matches", [text, pattern]) => {
                let pattern = Box::new(self.pattern(id, pattern)?);
                Node::Matches(Box::new(self.node(text, depth)?), pattern)
            }
            (operators::CONDITIONAL, [condition, then, otherwise]) => {
                let [condition, then] = *self.pair(condition, then, depth)?;
                Node::Choice(Box::new([condition, then, self.node(otherwise, depth)?]))
            }
            (operators::LOGICAL_AND | operators::LOGICAL_OR, [left, right]) => {
                Node::Logic(name == operators::LOGICAL_OR, self.pair(left, right, depth)?)
            }
            (_, [operand]) => {
                let function = unary(name).ok_or_else(|| self.mistake(id, FUNCTIONS))?;
                Node::Unary(function, Box::new(self.node(operand, depth)?))
            }
            (_, [left, right]) => {
                let function = binary(name).ok_or_else(|| self.mistake(id, FUNCTIONS))?;
                self.check_operands(id, name, left, right)?;
                Node::Binary(function, self.pair(left, right, depth)?)
            }
            _ => return Err(self.mistake(id, FUNCTIONS)),
        })
    }

    fn pair(
        &mut self,
        left: &IdedExpr,
        right: &IdedExpr,
        depth: usize,
    ) -> Result<Box<[Node; 2]>, Mistake> {
        Ok(Box::new([self.node(left, depth)?, self.node(right, depth)?]))
    }

    /// Refuses two usual mistakes that are valid CEL.
    fn check_operands(
        &self,
        id: u64,
        operator: &str,
        left: &IdedExpr,
        right: &IdedExpr,
    ) -> Result<(), Mistake> {
        match (&left.expr, &right.expr) {
            (Expr::Select(select), Expr::Ident(name))
                if operator == operators::SUBSTRACT && !self.is_known(name) =>
            {
                let name = format!("{}-{name}", select.field);
                Err(self.mistake(id, format!("write a name with a hyphen in brackets: [{name:?}]")))
            }
            (Expr::Ident(name), Expr::Literal(LiteralValue::String(text)))
                if name == "timestamp" && Number::parse(text.inner()).is_none() =>
            {
                let problem = "timestamp is in milliseconds since 1970. To search from a date, \
                               give that as the position to start from";
                Err(self.mistake(right.id, problem))
            }
            _ => Ok(()),
        }
    }

    fn is_known(&self, name: &str) -> bool {
        PARTS.contains(&name) || self.variables.iter().any(|variable| variable == name)
    }

    fn pattern(&mut self, call: u64, pattern: &IdedExpr) -> Result<Pattern, Mistake> {
        let Expr::Literal(LiteralValue::String(text)) = &pattern.expr else {
            return Err(self.mistake(call, "matches takes one regular expression in quotes"));
        };

        self.patterns += 1;
        if self.patterns > PATTERNS_MAX {
            return Err(
                self.mistake(pattern.id, format!("matches can be used {PATTERNS_MAX} times"))
            );
        }
        Pattern::new(text.inner()).map_err(|error| self.mistake(pattern.id, error.to_string()))
    }

    /// Finds the test in the loop to which the parser has expanded `exists`, `exists_one` or `all`.
    fn quantifier(
        &mut self,
        id: u64,
        comprehension: &ComprehensionExpr,
        depth: usize,
    ) -> Result<Node, Mistake> {
        // `map` and `filter` start with a list.
        let (Expr::Literal(_), Expr::Call(step)) =
            (&comprehension.accu_init.expr, &comprehension.loop_step.expr)
        else {
            return Err(self.mistake(id, FUNCTIONS));
        };
        let (quantifier, test) = match (step.func_name.as_str(), step.args.as_slice()) {
            (operators::LOGICAL_OR, [_, test]) => (Quantifier::Exists, test),
            (operators::LOGICAL_AND, [_, test]) => (Quantifier::All, test),
            (operators::CONDITIONAL, [test, ..]) => (Quantifier::ExistsOne, test),
            _ => return Err(self.mistake(id, FUNCTIONS)),
        };

        let range = self.node(&comprehension.iter_range, depth)?;
        self.variables.push(comprehension.iter_var.clone());
        let test = self.node(test, depth)?;
        self.variables.pop();
        Ok(Node::Loop(quantifier, Box::new([range, test])))
    }
}

fn unary(name: &str) -> Option<Unary> {
    Some(match name {
        operators::LOGICAL_NOT => Unary::Not,
        operators::NEGATE => Unary::Negate,
        "size" => Unary::Size,
        "int" | "uint" => Unary::Int,
        "double" => Unary::Double,
        "string" => Unary::String,
        _ => return None,
    })
}

fn binary(name: &str) -> Option<Binary> {
    Some(match name {
        operators::EQUALS => Binary::Equals,
        operators::NOT_EQUALS => Binary::NotEquals,
        operators::LESS => Binary::Order(Ordering::is_lt),
        operators::LESS_EQUALS => Binary::Order(Ordering::is_le),
        operators::GREATER => Binary::Order(Ordering::is_gt),
        operators::GREATER_EQUALS => Binary::Order(Ordering::is_ge),
        operators::IN => Binary::In,
        operators::INDEX => Binary::Index,
        operators::ADD => Binary::Arithmetic(Arithmetic::Add),
        operators::SUBSTRACT => Binary::Arithmetic(Arithmetic::Subtract),
        operators::MULTIPLY => Binary::Arithmetic(Arithmetic::Multiply),
        operators::DIVIDE => Binary::Arithmetic(Arithmetic::Divide),
        operators::MODULO => Binary::Arithmetic(Arithmetic::Remainder),
        "contains" => Binary::Text("contains", |text, part| text.contains(part)),
        "startsWith" => Binary::Text("startsWith", |text, part| text.starts_with(part)),
        "endsWith" => Binary::Text("endsWith", |text, part| text.ends_with(part)),
        _ => return None,
    })
}

/// A literal, or a list of them.
fn constant(parsed: &IdedExpr) -> Option<Value<'static>> {
    let literal = match &parsed.expr {
        Expr::Literal(literal) => literal,
        Expr::List(list) => {
            return list.elements.iter().map(constant).collect::<Option<_>>().map(Value::List);
        }
        _ => return None,
    };

    Some(match literal {
        LiteralValue::Null => Value::Null,
        LiteralValue::Boolean(flag) => Value::Bool(*flag.inner()),
        LiteralValue::Int(integer) => Value::integer(*integer.inner()),
        LiteralValue::UInt(integer) => Value::integer(*integer.inner()),
        LiteralValue::Double(double) => Value::Number(Number::Double(*double.inner())),
        LiteralValue::String(text) => Value::Text(text.inner().to_owned().into()),
        LiteralValue::Bytes(bytes) => Value::Bytes(bytes.to_vec().into()),
    })
}

/// Selects `names` below `owner`. If `whole` is a call of `has`, the last is only looked for.
fn select(mut owner: Node, names: &[&str], whole: &IdedExpr) -> Node {
    let is_test = matches!(&whole.expr, Expr::Select(select) if select.test);

    for (index, name) in names.iter().enumerate() {
        let node = if is_test && index + 1 == names.len() { Node::Has } else { Node::Field };
        owner = node(Box::new(owner), (*name).to_owned());
    }
    owner
}

/// The names in a path such as `value.a["b"]`, and the id of the first.
fn path_of(node: &IdedExpr, depth: usize) -> Option<(u64, Vec<&str>)> {
    let (owner, name) = match &node.expr {
        _ if depth > DEPTH_MAX => return None,
        Expr::Ident(name) => return Some((node.id, vec![name])),
        Expr::Select(select) if depth == 0 || !select.test => {
            (&*select.operand, select.field.as_str())
        }
        Expr::Call(call) if call.func_name == operators::INDEX => match call.args.as_slice() {
            [owner, IdedExpr { expr: Expr::Literal(LiteralValue::String(name)), .. }] => {
                (owner, name.inner())
            }
            _ => return None,
        },
        _ => return None,
    };

    let (root, mut path) = path_of(owner, depth + 1)?;
    path.push(name);
    Some((root, path))
}
