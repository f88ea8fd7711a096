//! Who a client is, as Kafka writes it (`KafkaPrincipal`).
//!
//! Known of each connection. `authorizer/` decides what it may do, and `quota/` how much.

use std::borrow::Cow;
use std::fmt;

/// A user, by name.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Principal {
    name: Cow<'static, str>,
    is_delegated: bool,
}

static ANONYMOUS: Principal = Principal { name: Cow::Borrowed("ANONYMOUS"), is_delegated: false };

impl Principal {
    /// The type that every client's name has.
    pub const KIND: &str = "User";

    /// Who has shown that this is its name.
    #[must_use]
    pub fn user(name: String) -> Self {
        Self { name: Cow::Owned(name), is_delegated: false }
    }

    /// Who has shown a delegation token of the user with this name.
    #[must_use]
    pub fn delegated(name: String) -> Self {
        Self { is_delegated: true, ..Self::user(name) }
    }

    /// Whether it has logged in with a delegation token.
    #[must_use]
    pub fn is_delegated(&self) -> bool {
        self.is_delegated
    }

    /// Who has not said who it is.
    #[must_use]
    pub fn anonymous() -> &'static Self {
        &ANONYMOUS
    }

    /// The name alone.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", Self::KIND, self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_principal_is_written_with_its_type() {
        assert_eq!(Principal::user("ann".to_owned()).to_string(), "User:ann");
        assert_eq!(Principal::anonymous().to_string(), "User:ANONYMOUS");
    }
}
