//! Selects topics or groups by name.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Names in which `*` stands for any text.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Patterns {
    pub include: Vec<String>,
    /// These take precedence.
    pub exclude: Vec<String>,
}

impl Patterns {
    pub fn of(include: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self { include: include.into_iter().map(Into::into).collect(), exclude: Vec::new() }
    }

    pub fn matches(&self, name: &str) -> bool {
        let any = |patterns: &[String]| patterns.iter().any(|pattern| matches(pattern, name));
        any(&self.include) && !any(&self.exclude)
    }

    /// Fails if an included pattern matches none of the `topics` of `mirror`.
    pub fn check_matches<'a>(
        &self,
        mirror: &str,
        topics: &(impl Iterator<Item = &'a str> + Clone),
    ) -> Result<(), String> {
        let is_unused = |pattern: &&String| !topics.clone().any(|name| matches(pattern, name));
        self.include.iter().find(is_unused).map_or(Ok(()), |pattern| {
            Err(format!(
                "no topic of the mirror matches {pattern}; gofka mirror describe {mirror} \
                 lists them"
            ))
        })
    }

    /// The included patterns that have no `*`.
    pub fn literals(&self) -> impl Iterator<Item = &str> {
        self.include.iter().map(String::as_str).filter(|pattern| !pattern.contains('*'))
    }
}

impl fmt::Display for Patterns {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.include.join(","))?;
        if self.exclude.is_empty() {
            Ok(())
        } else {
            write!(f, " except {}", self.exclude.join(","))
        }
    }
}

fn matches(pattern: &str, name: &str) -> bool {
    let Some((prefix, rest)) = pattern.split_once('*') else { return pattern == name };
    let (middle, suffix) = rest.rsplit_once('*').unwrap_or(("", rest));
    let inner = name.strip_prefix(prefix).and_then(|name| name.strip_suffix(suffix));
    let after = |mut inner| {
        for part in middle.split('*') {
            inner = str::split_once(inner, part)?.1;
        }
        Some(())
    };
    inner.and_then(after).is_some()
}
