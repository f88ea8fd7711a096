//! Which clients a metrics subscription applies to (KIP-714): the entries of its setting `match`.
//!
//! Used by the controller, which rejects invalid entries, and by the broker, which matches clients.

use crate::java_pattern::JavaPattern;

/// What a client can be chosen by.
pub const SELECTORS: [&str; 6] = [
    "client_id",
    "client_instance_id",
    "client_software_name",
    "client_software_version",
    "client_source_address",
    "client_source_port",
];

/// A longer value matches no pattern.
const VALUE_BYTES_MAX: usize = 512;

/// One `selector=expression`.
#[derive(Debug)]
pub struct ClientPattern {
    /// The index in [`SELECTORS`].
    selector: usize,
    expression: JavaPattern,
}

impl ClientPattern {
    /// None where the selector is unknown, or the expression is wrong or too large.
    pub fn parse(text: &str) -> Option<Self> {
        let (selector, expression) = text.split_once('=')?;
        let selector = SELECTORS.iter().position(|known| *known == selector.trim())?;
        let expression =
            Some(expression.trim()).filter(|it| !it.is_empty() && !it.contains('='))?;
        Some(Self { selector, expression: JavaPattern::new(expression).ok()? })
    }

    /// Whether all of the client's value matches. `client` is in the order of [`SELECTORS`].
    pub fn matches(&self, client: &[Option<String>; SELECTORS.len()]) -> bool {
        let value = client[self.selector].as_deref();
        value.is_some_and(|it| {
            it.len() <= VALUE_BYTES_MAX && self.expression.matches(it) == Ok(true)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_name_a_selector_and_an_expression() {
        for good in [
            "client_id=x",
            " client_software_name = apache-.*",
            "client_id=(a|[b)])",
            r"client_id=(?!a)[\w-.]+",
        ] {
            assert!(ClientPattern::parse(good).is_some(), "{good}");
        }
        for bad in ["", "=[", "=a)(b", "=*", "=a=b", "=", "=(a{999}){999}", "s=1"] {
            assert!(ClientPattern::parse(&format!("client_id{bad}")).is_none(), "{bad}");
        }
    }

    #[test]
    fn the_whole_value_has_to_match() {
        let pattern = ClientPattern::parse("client_id=shop|till.*").unwrap();
        let matches = |id: Option<&str>| {
            pattern.matches(&[id.map(str::to_owned), None, None, None, None, None])
        };
        assert!(matches(Some("shop")) && matches(Some("till-1")));
        assert!(!matches(Some("shop-1")) && !matches(Some("a-till")) && !matches(None));
        assert!(!matches(Some(&"till".repeat(VALUE_BYTES_MAX))));
    }
}
