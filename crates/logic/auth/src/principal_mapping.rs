//! The rules of `ssl.principal.mapping.rules` (KIP-371), which map the name in a client's
//! certificate to a short name.
//!
//! Called by the server for each connection with a certificate.

use crate::substitution::{Case, Substitution};

/// The mapping rules, in order.
#[derive(Clone, Debug)]
pub struct PrincipalMapping(Vec<Rule>);

#[derive(Clone, Debug)]
enum Rule {
    /// The name stays as it is.
    Default,
    Replace(Box<Replace>),
}

/// How a name that matches a pattern is rewritten.
#[derive(Clone, Debug)]
struct Replace {
    substitution: Substitution,
    case: Case,
}

impl Default for PrincipalMapping {
    fn default() -> Self {
        Self(vec![Rule::Default])
    }
}

impl PrincipalMapping {
    /// Parses comma-separated rules: `DEFAULT`, or `RULE:PATTERN/REPLACEMENT/` with an optional `L`
    /// or `U` at the end for lowercase or uppercase.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut rules = Vec::new();
        let mut rest = text;
        while !rest.is_empty() {
            rules.extend(take_rule(&mut rest)?);
        }
        if rules.is_empty() {
            Err("the value contains no rule".to_owned())
        } else {
            Ok(Self(rules))
        }
    }

    /// Maps `name` with the first rule that matches all of it. Returns `None` if no rule matches,
    /// or if matching would take too long.
    #[must_use]
    pub fn apply(&self, name: &str) -> Option<String> {
        for rule in &self.0 {
            let Rule::Replace(replace) = rule else { return Some(name.to_owned()) };
            let Replace { substitution, case } = &**replace;
            if substitution.pattern.matches(name).ok()? {
                // As in Kafka, the replaced part may be less than the whole name.
                return Some(case.apply(substitution.replace(name, true).ok()?));
            }
        }
        None
    }
}

/// Removes the next rule and its comma from `rest`. A rule between two commas may be empty.
fn take_rule(rest: &mut &str) -> Result<Option<Rule>, String> {
    let all = rest.trim_start();
    let (parts, behind) = match all.strip_prefix("RULE:").and_then(take_parts) {
        Some((parts, behind)) => (Some(parts), behind),
        None => (None, all.strip_prefix("DEFAULT").unwrap_or(all)),
    };
    let is_default = parts.is_none() && behind.len() < all.len();
    let (more, after) = behind.split_once(',').unwrap_or((behind, ""));
    let rule = all[..all.len() - after.len()].trim_end_matches(',').trim_end();
    if !more.trim().is_empty() {
        return Err(format!(
            "{rule} is not a valid rule: a rule must be DEFAULT or RULE:PATTERN/REPLACEMENT/, \
             optionally followed by L or U"
        ));
    }
    *rest = after;
    match parts {
        Some([pattern, replacement, case]) => {
            let case = Case::of(case).unwrap_or(Case::Kept);
            let substitution = Substitution::new(pattern, replacement);
            let substitution = substitution.map_err(|why| format!("{rule}: {why}"))?;
            Ok(Some(Rule::Replace(Box::new(Replace { substitution, case }))))
        }
        None => Ok(is_default.then_some(Rule::Default)),
    }
}

/// Returns the pattern, the replacement and the case letter, and then the remaining text.
fn take_parts(text: &str) -> Option<([&str; 3], &str)> {
    let (pattern, rest) = split_at_slash(text)?;
    let (replacement, rest) = split_at_slash(rest)?;
    let letter = usize::from(rest.starts_with(['L', 'U']));
    Some(([pattern, replacement, &rest[..letter]], &rest[letter..]))
}

/// Splits at the first slash that is not escaped by a backslash.
fn split_at_slash(text: &str) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    for (place, letter) in text.char_indices() {
        match letter {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = true,
            '/' => return Some((&text[..place], &text[place + 1..])),
            _ => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::substitution::PIECES_MAX;

    /// The examples in Kafka's documentation.
    const RULES: &str = "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/,
        RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L,
        RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/L,
        DEFAULT";

    fn applied(rules: &str, name: &str) -> Option<String> {
        PrincipalMapping::parse(rules).unwrap().apply(name)
    }

    #[test]
    fn the_first_rule_that_matches_all_of_a_name_counts() {
        let unknown = "O=Unknown,L=Unknown,ST=Unknown,C=Unknown";
        for (name, short) in [
            (format!("CN=serviceuser,OU=ServiceUsers,{unknown}"), "serviceuser"),
            (format!("CN=adminUser,OU=Admin,{unknown}"), "adminuser@admin"),
            ("OU=Tea,cn=Ann.B,O=c".to_owned(), "ann.b"),
            ("OU=Tea,O=Ltd".to_owned(), "OU=Tea,O=Ltd"),
        ] {
            assert_eq!(applied(RULES, &name).as_deref(), Some(short), "{name}");
        }
        assert_eq!(applied("RULE:CN=ann/a/", "CN=ann,O=b"), None);
        assert_eq!(PrincipalMapping::default().apply("CN=ann").as_deref(), Some("CN=ann"));
    }

    #[test]
    fn replacements_are_written_as_in_java() {
        for (rule, short) in [
            ("RULE:^CN=(.*),O=(.*)$/$2.$1/U", "B.ANN"),
            ("RULE:^CN=(.*),O=(.*)$/$12$3/", "ann2$3"),
            ("RULE:^CN=(.*),O=.*$/\\$\\/$1\\\\{x}/", "$/ann\\{x}"),
            ("RULE:^CN=(.*),O=.*$/all of $0/", "all of CN=ann,O=b"),
            ("RULE:^CN=([^,]+)(,.*|$)/$1/", "ann"),
            (r"RULE:^CN=([\w-.]+),.*$/$1/,DEFAULT", "ann"),
            (r"RULE:^CN=(?<user>\p{Alnum}+)(x)?,.*$/${user}$2/", "ann"),
            ("RULE:^CN=(?!ann).*$/other/,RULE:^CN=(?=a)(.*),.*$/$1/", "ann"),
        ] {
            assert_eq!(applied(rule, "CN=ann,O=b").as_deref(), Some(short), "{rule}");
        }
    }

    #[test]
    fn a_pattern_is_looked_for_again_behind_what_is_replaced() {
        for (rule, short) in [
            // Empty matches count too, even at the end.
            ("RULE:.*/x/", "xx"),
            ("RULE:(.*)/$1@tea/", "a\u{e9}a@tea@tea"),
            ("RULE:^.*$/x/", "x"),
            ("RULE:b*|.*/-/", "-a-\u{e9}-a-"),
            ("RULE:a|.*/b/", "bbb"),
        ] {
            assert_eq!(applied(rule, "a\u{e9}a").as_deref(), Some(short), "{rule}");
        }
    }

    #[test]
    fn a_rule_that_would_take_long_is_refused() {
        // Finding each letter scans the whole name.
        let rule = "RULE:.*b|a|a*/x/,DEFAULT";
        assert_eq!(applied(rule, &"a".repeat(PIECES_MAX - 1)), Some("x".repeat(PIECES_MAX)));
        assert_eq!(applied(rule, &"a".repeat(PIECES_MAX)), None);
        // The next rule must not get a name that this one could not decide.
        assert_eq!(applied(r"RULE:(a*)*\1b/x/,DEFAULT", &"a".repeat(60)), None);
        assert!(PrincipalMapping::parse("RULE:(.{99}){99}/x/").is_err());
    }

    #[test]
    fn commas_part_rules_and_may_stand_in_them() {
        let rules = " ,, RULE:a,DEFAULT/b,c/ ,RULE:a\\/b/x/L  ,  , DEFAULT,";
        for (name, short) in [("a,DEFAULT", "b,c"), ("a/b", "x"), ("a", "a")] {
            assert_eq!(applied(rules, name).as_deref(), Some(short), "{name}");
        }
    }

    #[test]
    fn an_invalid_rule_is_named() {
        for (rules, expected) in [
            ("", "contains no rule"),
            ("default", "default is not a valid rule"),
            ("DEFAULT/L", "DEFAULT/L is not a valid rule"),
            ("DEFAULT, RULE:^CN=(.*)$/L", "RULE:^CN=(.*)$/L is not a valid rule"),
            ("RULE:^CN=(.*)$/$1", "RULE:^CN=(.*)$/$1 is not a valid rule"),
            ("RULE:^CN=(.*)$/$1/LU", "RULE:^CN=(.*)$/$1/LU is not a valid rule"),
            ("RULE:^CN=\\p{InGreek}$/x/", "not supported"),
            ("RULE:^CN=(.*)$/${name}/", "number of a group"),
            ("RULE:^CN=(.*$/x/", "RULE:^CN=(.*$/x/: "),
            ("RULE:^CN=(.*)$/$x/", "number of a group"),
        ] {
            let why = PrincipalMapping::parse(rules).unwrap_err();
            assert!(why.contains(expected), "{rules}: {why}");
        }
    }
}
