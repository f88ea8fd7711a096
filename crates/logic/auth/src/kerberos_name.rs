//! Kerberos principal names (`kafka/node1@EXAMPLE.ORG`), and the rules of
//! `sasl.kerberos.principal.to.local.rules` (`auth_to_local`) that map them to short names.
//!
//! Called by `sasl/gssapi.rs` for each GSSAPI authentication, and to parse the settings.

use gofka_core::java_pattern::{JavaPattern, TooSlow};

use crate::substitution::{Case, Substitution};

const FORM: &str = "a rule must be DEFAULT or RULE:[PARTS:FORMAT](PATTERN)s/PATTERN/REPLACEMENT/, \
                    optionally followed by g, /L or /U";
const TOO_SLOW: &str = "the rule would take too long to evaluate";

/// A name of one or two parts, and its realm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KerberosName<'a> {
    /// A user, or a service.
    pub first: &'a str,
    /// The host of a service, or a role of a user.
    pub second: Option<&'a str>,
    /// The realm, which may be omitted in settings.
    pub realm: Option<&'a str>,
}

impl<'a> KerberosName<'a> {
    /// Returns `None` for a name with more parts, or with a backslash (which escapes `/` and `@`).
    #[must_use]
    pub fn parse(text: &'a str) -> Option<Self> {
        let split = |text: &'a str, at: char| match text.split_once(at) {
            Some((before, behind)) => (before, Some(behind)),
            None => (text, None),
        };
        let (parts, realm) = split(text, '@');
        let (first, second) = split(parts, '/');
        let is_plain = |part: &str| !part.is_empty() && !part.contains(['/', '@', '\\']);
        let mut all = [Some(first), second, realm].into_iter().flatten();
        all.all(is_plain).then_some(Self { first, second, realm })
    }
}

/// The mapping rules, in order.
#[derive(Clone, Debug)]
pub struct ShortNames(Vec<Rule>);

#[derive(Clone, Debug)]
enum Rule {
    /// Maps a name in the default realm to its first part.
    Default,
    Rewrite(Box<Rewrite>),
}

#[derive(Clone, Debug)]
struct Rewrite {
    /// The rule applies to names with this many parts.
    parts: usize,
    /// The format that builds a string from the name.
    format: Vec<Piece>,
    /// The rule applies only if this pattern matches that string.
    filter: Option<JavaPattern>,
    /// The substitution in that string, and whether it replaces all matches.
    substitution: Option<(Substitution, bool)>,
    case: Case,
}

#[derive(Clone, Debug)]
enum Piece {
    Text(String),
    /// The realm is part 0.
    Part(usize),
}

impl ShortNames {
    /// Parses each of `rules`.
    pub fn parse<'a>(rules: impl IntoIterator<Item = &'a str>) -> Result<Self, String> {
        let one = |rule: &str| match rule {
            "DEFAULT" => Ok(Rule::Default),
            _ => match Rewrite::parse(rule) {
                Ok(rewrite) => Ok(Rule::Rewrite(Box::new(rewrite))),
                Err(why) => Err(format!("{rule} is not a valid rule: {why}")),
            },
        };
        let rules = rules.into_iter().map(one).collect::<Result<Vec<_>, _>>()?;
        if rules.is_empty() {
            Err("the value contains no rule".to_owned())
        } else {
            Ok(Self(rules))
        }
    }

    /// Maps `name` with the first matching rule, or returns why it has no short name.
    pub fn apply(&self, name: &str, default_realm: &str) -> Result<String, &'static str> {
        let Some(KerberosName { first, second, realm: Some(realm) }) = KerberosName::parse(name)
        else {
            return Err("only principals of the form NAME@REALM or NAME/HOST@REALM can be mapped");
        };
        let parts: Vec<&str> = [realm, first].into_iter().chain(second).collect();
        for rule in &self.0 {
            match rule {
                Rule::Default if realm == default_realm => return Ok(first.to_owned()),
                Rule::Default => {}
                Rule::Rewrite(rewrite) => {
                    if let Some(text) = rewrite.text(&parts).map_err(|TooSlow| TOO_SLOW)? {
                        return rewrite.shorten(text);
                    }
                }
            }
        }
        Err("no rule matches the principal")
    }
}

impl Rewrite {
    fn parse(rule: &str) -> Result<Self, String> {
        let (head, mut rest) =
            rule.strip_prefix("RULE:[").and_then(|rest| rest.split_once(']')).ok_or(FORM)?;
        let (parts, format) = head.split_once(':').ok_or(FORM)?;
        let parts = number(parts).ok_or(FORM)?;
        let format = pieces(format, parts).ok_or(
            "a $ in the format must be followed by 0 for the realm, or by the number of a part",
        )?;
        let mut filter = None;
        if let Some(inside) = rest.strip_prefix('(') {
            let (pattern, behind) = inside.split_once(')').ok_or(FORM)?;
            (filter, rest) = (Some(JavaPattern::new(pattern)?), behind);
        }
        let mut substitution = None;
        if let Some(inside) = rest.strip_prefix("s/") {
            let (pattern, behind) = inside.split_once('/').ok_or(FORM)?;
            let (replacement, behind) = behind.split_once('/').ok_or(FORM)?;
            let made = Substitution::new(pattern, replacement)?;
            // The reference would stay literal text, so all users would get the same name.
            if made.names_unknown_group() {
                return Err(
                    "the replacement refers to a group that the pattern does not have".to_owned()
                );
            }
            rest = behind.strip_prefix('g').unwrap_or(behind);
            substitution = Some((made, rest.len() < behind.len()));
        }
        let case = Case::of(rest.strip_prefix('/').unwrap_or(rest)).ok_or(FORM)?;
        Ok(Self { parts, format, filter, substitution, case })
    }

    /// Formats the realm and the parts of a name. Returns `None` if the rule does not match.
    fn text(&self, parts: &[&str]) -> Result<Option<String>, TooSlow> {
        if parts.len() - 1 != self.parts {
            return Ok(None);
        }
        let written = self.format.iter().map(|piece| match piece {
            Piece::Text(text) => text.as_str(),
            Piece::Part(number) => parts[*number],
        });
        let text: String = written.collect();
        let matches = self.filter.as_ref().map_or(Ok(true), |filter| filter.matches(&text))?;
        Ok(matches.then_some(text))
    }

    fn shorten(&self, text: String) -> Result<String, &'static str> {
        let short = match &self.substitution {
            None => text,
            Some((substitution, is_global)) => {
                substitution.replace(&text, *is_global).map_err(|TooSlow| TOO_SLOW)?
            }
        };
        if short.is_empty() || short.contains(['/', '@']) {
            return Err("the result of the rule is empty or contains / or @");
        }
        Ok(self.case.apply(short))
    }
}

fn number(digits: &str) -> Option<usize> {
    digits.bytes().all(|digit| digit.is_ascii_digit()).then(|| digits.parse().ok())?
}

/// Parses a format such as `$1@$0`, for names with `parts` parts.
fn pieces(format: &str, parts: usize) -> Option<Vec<Piece>> {
    let mut between = format.split('$');
    let mut pieces = vec![Piece::Text(between.next()?.to_owned())];
    for behind in between {
        let text = behind.trim_start_matches(|letter: char| letter.is_ascii_digit());
        let part = number(&behind[..behind.len() - text.len()]).filter(|part| *part <= parts)?;
        pieces.extend([Piece::Part(part), Piece::Text(text.to_owned())]);
    }
    Some(pieces)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Rules, a name, and the result in Apache Kafka 4.4.0 with the default realm `TEA`.
    const AS_IN_KAFKA: [(&str, &str, Option<&str>); 20] = [
        ("DEFAULT", "ann@TEA", Some("ann")),
        ("DEFAULT", "app/node1@TEA", Some("app")),
        ("DEFAULT", "ann@COFFEE", None),
        ("DEFAULT", "ann@tea", None),
        ("DEFAULT", "a/b/c@TEA", None),
        ("RULE:[1:$1]", "ann@COFFEE", Some("ann")),
        ("RULE:[1:$1]", "app/node1@TEA", None),
        ("RULE:[2:$2-$1.$0],DEFAULT", "app/node1@TEA", Some("node1-app.TEA")),
        ("RULE:[1:$1@$0](.*@COFFEE)s/@.*//,DEFAULT", "ann@COFFEE", Some("ann")),
        ("RULE:[1:$1@$0](.*@COFFEE)s/@.*//,DEFAULT", "ann@COFFEE.ORG", None),
        ("RULE:[1:$1@$0](.*@COFFEE)s/@.*//,DEFAULT", "ben@TEA", Some("ben")),
        ("RULE:[1:$1]s/n/m/", "Ann@TEA", Some("Amn")),
        ("RULE:[1:$1]s/n/m/g/L", "Ann@TEA", Some("amm")),
        ("RULE:[1:$1]s/(.)(.*)/$2$1/U", "Ann@TEA", Some("NNA")),
        ("RULE:[1:$1]s/.*/x/g", "Ann@TEA", Some("xx")),
        ("RULE:[1:$1]s/x/y//L", "Ann@TEA", Some("ann")),
        ("RULE:[1:$1](a|A.*)/U", "Ann@TEA", Some("ANN")),
        (r"RULE:[1:$1@$0]([\w-.]+@\p{Upper}+)s/@.*//", "a-n.n@COFFEE", Some("a-n.n")),
        ("RULE:[1:$1]s/n(?=n)/m/g", "Ann@TEA", Some("Amn")),
        // A rule that leaves an @ ends the search.
        ("RULE:[1:$1@$0],DEFAULT", "ann@TEA", None),
    ];

    fn short(rules: &str, name: &str) -> Option<String> {
        ShortNames::parse(rules.split(',')).unwrap().apply(name, "TEA").ok()
    }

    #[test]
    fn names_are_shortened_as_in_kafka() {
        for (rules, name, expected) in AS_IN_KAFKA {
            assert_eq!(short(rules, name).as_deref(), expected, "{rules}: {name}");
        }
    }

    #[test]
    fn empty_and_ambiguous_names_are_refused() {
        assert_eq!(short("RULE:[1:$1]s/.*//", "ann@TEA"), None);
        for name in ["@TEA", "ann", r"ann\/x@TEA", r"ann\@TEA", "ann@TEA@TEA"] {
            assert_eq!(short("DEFAULT,RULE:[1:$1],RULE:[2:$1]", name), None, "{name}");
        }
    }

    #[test]
    fn an_invalid_rule_is_named() {
        for (rule, expected) in [
            ("default", "default is not a valid rule: a rule must be"),
            ("DEFAULT/L", "a rule must be"),
            ("RULE:[:$1]", "a rule must be"),
            ("RULE:[+1:$1]", "a rule must be"),
            ("RULE:[1:$1", "a rule must be"),
            ("RULE:[1:$1](a", "a rule must be"),
            ("RULE:[1:$1]s/a/b", "a rule must be"),
            ("RULE:[1:$1]/LU", "a rule must be"),
            ("RULE:[1:$2]", "the number of a part"),
            ("RULE:[1:$x]", "the number of a part"),
            ("RULE:[1:$1]s/[a//", "no closing ]"),
            ("RULE:[1:$1]s/(.*)/$2/", "refers to a group"),
        ] {
            let why = ShortNames::parse([rule]).unwrap_err();
            assert!(why.contains(expected), "{rule}: {why}");
        }
        assert!(ShortNames::parse([]).is_err());
    }
}
