//! Parses an expression, checks its names and limits, and finds the fields that it reads.
//!
//! **Invariant:** an accepted expression builds no list, object or longer string from a record. So
//! its memory is bounded by that of the record.

use cel::common::ast::{CallExpr, ComprehensionExpr, Expr, LiteralValue, SourceInfo, operators};
use cel::{Env, IdedExpr, RuntimeOptions};

use crate::fields::Fields;
use crate::mistake::Mistake;
use crate::number::Number;
use crate::operators::{declare, declare_pattern, replacement};

const CHARACTERS_MAX: usize = 2_000;
/// The levels of brackets. The parser takes much stack for each.
const NESTING_MAX: u16 = 12;
/// The levels of operators and fields.
const DEPTH_MAX: usize = 32;
const PATTERNS_MAX: usize = 8;
/// The elements that `exists` and `all` may visit for one record.
const ITERATIONS_MAX: u64 = 1_000_000;

const NAMES: [&str; 7] = ["key", "value", "headers", "topic", "partition", "offset", "timestamp"];
const FUNCTIONS: [&str; 5] = ["size", "int", "uint", "double", "string"];
const METHODS: [&str; 4] = ["size", "contains", "startsWith", "endsWith"];
const KNOWN_FUNCTIONS: &str = "has(x.field), size(x), int(x), uint(x), double(x), string(x), \
    x.contains(text), x.startsWith(text), x.endsWith(text), x.matches(regex), x.exists(e, test), \
    x.exists_one(e, test) and x.all(e, test)";

/// An expression that is ready to run.
pub(crate) struct Program {
    pub(crate) expression: IdedExpr,
    pub(crate) env: Env,
    /// Its members are the [`NAMES`].
    pub(crate) fields: Fields,
}

pub(crate) fn compile(text: &str) -> Result<Program, Mistake> {
    if text.chars().nth(CHARACTERS_MAX).is_some() {
        let problem = format!("an expression can have at most {CHARACTERS_MAX} characters");
        return Err(Mistake { position: CHARACTERS_MAX + 1, problem });
    }

    let mut env = Env::stdlib().with_optional_support(false);
    env.set_options(RuntimeOptions::default().with_max_iterations(ITERATIONS_MAX));
    declare(&mut env);

    let parser = env.parser().max_recursion_depth(NESTING_MAX).error_recovery_limit(1);
    let (mut expression, source) = parser.parse_with_source_info(text).map_err(|failure| {
        let mistakes = failure.errors.iter().map(|error| Mistake::from_parser(text, error));
        let first = mistakes.min_by_key(|mistake| mistake.position);
        first.unwrap_or_else(|| Mistake { position: 1, problem: "it is invalid".to_owned() })
    })?;

    let mut checker =
        Checker { source, env, fields: Fields::default(), variables: Vec::new(), patterns: 0 };
    checker.check(&mut expression, 0)?;
    Ok(Program { expression, env: checker.env, fields: checker.fields })
}

struct Checker {
    source: SourceInfo,
    env: Env,
    fields: Fields,
    /// Those of the enclosing loops.
    variables: Vec<String>,
    patterns: usize,
}

impl Checker {
    fn mistake(&self, id: u64, problem: impl Into<String>) -> Mistake {
        let start = self.source.offset_for(id).map_or(0, |(start, _)| start as usize);
        let before = self.source.source.char_indices().take_while(|(at, _)| *at < start);
        Mistake { position: before.count() + 1, problem: problem.into() }
    }

    fn check(&mut self, node: &mut IdedExpr, depth: usize) -> Result<(), Mistake> {
        let id = node.id;
        if depth > DEPTH_MAX {
            return Err(self.mistake(id, format!("it has more than {DEPTH_MAX} levels")));
        }
        if let Some((root, path)) = path_of(node, 0) {
            return self.check_path(root, &path);
        }

        match &mut node.expr {
            Expr::Literal(_) => Ok(()),
            Expr::Select(select) => self.check(&mut select.operand, depth + 1),
            Expr::Call(call) => self.check_call(id, call, depth + 1),
            Expr::Comprehension(comprehension) => self.check_loop(id, comprehension, depth + 1),
            Expr::List(list) if list.elements.iter().all(is_literal) => Ok(()),
            _ => Err(self.mistake(id, "only a list of constants is allowed, such as [1, \"a\"]")),
        }
    }

    fn check_path(&mut self, id: u64, path: &[&str]) -> Result<(), Mistake> {
        let name = path[0];
        if self.variables.iter().any(|variable| variable == name) {
            return Ok(());
        }

        if !NAMES.contains(&name) {
            // In jq, a field starts with a dot.
            let name = name.trim_start_matches('.');
            let problem = format!(
                "{name} is unknown. Write a field as value.{name}, and a text as \"{name}\". A \
                 record has {}",
                NAMES.join(", ")
            );
            return Err(self.mistake(id, problem));
        }
        self.fields.add(path);
        Ok(())
    }

    fn check_call(&mut self, id: u64, call: &mut CallExpr, depth: usize) -> Result<(), Mistake> {
        let name = call.func_name.as_str();
        let is_operator = !name.starts_with(|first: char| first.is_alphanumeric());
        let known: &[&str] = if call.target.is_some() { &METHODS } else { &FUNCTIONS };

        if let [left, right] = call.args.as_slice() {
            self.check_operands(id, name, left, right)?;
        }

        if let Some(function) = replacement(name) {
            call.func_name = function;
        } else if name == "matches" && call.target.is_some() {
            self.compile_pattern(id, call)?;
        } else if !is_operator && !known.contains(&name) {
            return Err(self.mistake(id, format!("the functions are {KNOWN_FUNCTIONS}")));
        }

        let target = call.target.as_deref_mut();
        target.into_iter().chain(&mut call.args).try_for_each(|child| self.check(child, depth))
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
        NAMES.contains(&name) || self.variables.iter().any(|variable| variable == name)
    }

    /// Turns `text.matches("pattern")` into the call of a function that has the pattern.
    fn compile_pattern(&mut self, id: u64, call: &mut CallExpr) -> Result<(), Mistake> {
        let [IdedExpr { id: at, expr: Expr::Literal(LiteralValue::String(pattern)) }] =
            call.args.as_slice()
        else {
            return Err(self.mistake(id, "matches takes one regular expression in quotes"));
        };

        self.patterns += 1;
        if self.patterns > PATTERNS_MAX {
            return Err(self.mistake(*at, format!("matches can be used {PATTERNS_MAX} times")));
        }

        let function = declare_pattern(&mut self.env, id, pattern.inner());
        call.func_name = function.map_err(|error| self.mistake(*at, error.to_string()))?;
        call.args = call.target.take().into_iter().map(|target| *target).collect();
        Ok(())
    }

    fn check_loop(
        &mut self,
        id: u64,
        comprehension: &mut ComprehensionExpr,
        depth: usize,
    ) -> Result<(), Mistake> {
        // `map` and `filter` start with a list.
        if !is_literal(&comprehension.accu_init) {
            return Err(self.mistake(id, format!("the functions are {KNOWN_FUNCTIONS}")));
        }
        self.check(&mut comprehension.iter_range, depth)?;

        let outer = self.variables.len();
        self.variables.extend([comprehension.iter_var.clone(), comprehension.accu_var.clone()]);
        self.check(&mut comprehension.loop_step, depth)?;
        self.variables.truncate(outer);
        Ok(())
    }
}

fn is_literal(node: &IdedExpr) -> bool {
    matches!(node.expr, Expr::Literal(_))
}

/// The names in a path such as `value.a["b"]`, and the id of the first.
fn path_of(node: &IdedExpr, depth: usize) -> Option<(u64, Vec<&str>)> {
    let (owner, name) = match &node.expr {
        _ if depth > DEPTH_MAX => return None,
        Expr::Ident(name) => return Some((node.id, vec![name])),
        Expr::Select(select) => (&*select.operand, select.field.as_str()),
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
