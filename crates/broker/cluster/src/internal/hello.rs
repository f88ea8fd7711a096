//! The response to the first request on a TLS connection between members.
//!
//! Releases up to 0.4.0 send version 0 of that request, and ignore the version that they receive.

/// From this version on, the caller understands [`REVOKED`].
pub(super) const VERSION: i16 = 1;

const REVOKED: &[u8] = &[1];
/// The code that version 0 has in its place. It is never shown, and must not change.
const REVOKED_V0: &[u8] = b"this node has been unregistered, and its certificate is refused; it \
    joins again with empty directories and a token of gofka cluster invite";

/// Whether the called node accepts the caller's certificate.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum HelloResponse {
    Accepted,
    /// The caller has been unregistered.
    Revoked,
    /// A reason that this release does not know, as text for the operator.
    Refused(String),
}

impl HelloResponse {
    /// The body for a caller that has sent `version`.
    pub(super) fn encode(&self, version: i16) -> &[u8] {
        match self {
            Self::Accepted => &[],
            Self::Revoked if version < VERSION => REVOKED_V0,
            Self::Revoked => REVOKED,
            Self::Refused(why) => why.as_bytes(),
        }
    }

    pub(super) fn decode(body: &[u8]) -> Self {
        match body {
            [] => Self::Accepted,
            REVOKED | REVOKED_V0 => Self::Revoked,
            other => Self::Refused(String::from_utf8_lossy(other).into_owned()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::HelloResponse::{self, Accepted, Refused, Revoked};

    #[test]
    fn every_response_is_understood_in_both_versions() {
        for response in [Accepted, Revoked, Refused("too old".to_owned())] {
            for version in [0, 1] {
                assert_eq!(HelloResponse::decode(response.encode(version)), response);
            }
        }
    }

    #[test]
    fn an_older_node_gets_the_bytes_that_it_compares() {
        let of_0_4 = "this node has been unregistered, and its certificate is refused; it joins \
                      again with empty directories and a token of gofka cluster invite";
        assert_eq!(Revoked.encode(0), of_0_4.as_bytes());
        assert_eq!(Revoked.encode(1), [1]);
    }
}
