//! OAUTHBEARER (RFC 7628): the client presents a token that a third party has issued to it.
//!
//! This module parses the message around the token. The server, which has the keys, validates the
//! token itself.

use std::fmt;
use std::time::Duration;

use super::credential::decode_name;
use super::refusal::{NAME_SHOWN_MAX, Refusal, shown};
use crate::principal::Principal;

/// The response to a rejected token, whatever is wrong with it.
pub(super) const INVALID: &str = r#"{"status":"invalid_token"}"#;
const SEPARATOR: char = '\x01';

/// A token that a client presented. Anyone who has it can authenticate, so `Debug` hides it.
#[derive(Clone, PartialEq, Eq)]
pub struct BearerToken(pub String);

/// The claims of a valid token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bearer {
    /// The principal that the token was issued to.
    pub principal: Principal,
    /// The token's remaining lifetime.
    pub left: Duration,
}

impl fmt::Debug for BearerToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BearerToken")
    }
}

/// Returns the authorization id, if the client sent one, and the token.
pub(super) fn read(message: &[u8]) -> Result<(Option<String>, BearerToken), Refusal> {
    let text = std::str::from_utf8(message).ok();
    text.and_then(parse).ok_or_else(|| {
        Refusal::invalid("OAUTHBEARER", "authentication", "the client's SASL message is malformed")
    })
}

/// Parses `n,a=NAME,` and `auth=Bearer TOKEN`, and ignores other pairs (KIP-342). A separator
/// follows each element, and one more ends the message.
fn parse(text: &str) -> Option<(Option<String>, BearerToken)> {
    let (speaks_for, pairs) = text.strip_prefix("n,")?.split_once(',')?;
    let speaks_for = match speaks_for {
        "" => None,
        given => Some(decode_name(given.strip_prefix("a=")?)?),
    };
    let pairs = pairs.strip_prefix(SEPARATOR)?.strip_suffix(SEPARATOR)?.strip_suffix(SEPARATOR)?;
    let mut auth = None;
    for pair in pairs.split(SEPARATOR) {
        let (key, value) = pair.split_once('=')?;
        if key == "auth" && auth.replace(value).is_some() {
            return None;
        }
    }
    let (scheme, token) = auth?.split_once(' ')?;
    let token = token.trim_start_matches(' ');
    let is_token = scheme.eq_ignore_ascii_case("bearer") && !token.is_empty();
    is_token.then(|| (speaks_for, BearerToken(token.to_owned())))
}

/// The failure for a client that asks to act as `other` with the token of `owner`.
pub(super) fn for_another(other: &str, owner: &str) -> Refusal {
    let other: String = other.chars().take(NAME_SHOWN_MAX).collect();
    let answer = format!(
        "Authentication failed: Client requested an authorization id ({other}) that is different \
         from the token's principal name ({owner})"
    );
    let cause = format!(
        "the client asked to act as {}, but its token belongs to {}",
        shown(&other),
        shown(owner)
    );
    Refusal::failed(answer, cause)
}
