//! GSSAPI (RFC 4752): the client presents a Kerberos ticket, and both sides agree to use no
//! Kerberos security layer afterwards.
//!
//! This module implements the message sequence. A library behind [`SecurityContext`] has the keys
//! and does the cryptography. The server calls this module on a thread that may block.

use std::sync::Arc;

use super::mechanism::Mechanism;
use super::refusal::{FOR_ANOTHER, Refusal, shown};
use super::step::{Accepted, Proof, Step};
use crate::kerberos_name::ShortNames;
use crate::principal::Principal;

/// The security layer "none", with a maximum message size of 0. As in Kafka, it is the only layer.
const NO_LAYER: [u8; 4] = [1, 0, 0, 0];
/// The prefix of the principal name in anonymous tickets (RFC 8062).
const NOBODY: &str = "WELLKNOWN/ANONYMOUS@";

/// The broker's side of one GSS-API context (RFC 2743). Errors are for the log.
pub trait SecurityContext {
    /// Processes a client's token. Returns the response, which may be empty, and the principal name
    /// in the ticket once that is verified.
    fn accept(&mut self, token: &[u8]) -> Result<(Vec<u8>, Option<String>), String>;
    /// Signs a message for the client.
    fn wrap(&mut self, message: &[u8]) -> Result<Vec<u8>, String>;
    /// Verifies a message that the client signed, and returns its content.
    fn unwrap(&mut self, token: &[u8]) -> Result<Vec<u8>, String>;
}

/// How one listener maps Kerberos principals to user names.
#[derive(Debug)]
pub struct TicketRules {
    /// The first part of the broker's own principal name.
    pub service: String,
    /// The realm that the `DEFAULT` rule matches.
    pub default_realm: String,
    /// The rules that map principal names to short names.
    pub short_names: ShortNames,
}

/// The state of one GSSAPI exchange.
pub struct Negotiation<C> {
    context: C,
    rules: Arc<TicketRules>,
    state: State,
}

/// What the client sends next. Each string is the principal name in its ticket.
enum State {
    Token,
    /// An empty message, once the client has verified the broker's proof.
    Empty(String),
    Layer(String),
    Over,
}

impl<C: SecurityContext> Negotiation<C> {
    /// Starts an exchange, before the client's first message.
    pub fn new(context: C, rules: Arc<TicketRules>) -> Self {
        Self { context, rules, state: State::Token }
    }

    /// Processes a client's message. The result goes to [`super::Login::negotiated`].
    pub fn take(&mut self, message: &[u8]) -> Result<Step, Refusal> {
        match std::mem::replace(&mut self.state, State::Over) {
            State::Token => match self.context.accept(message).map_err(failed)? {
                (answer, Some(name)) if answer.is_empty() => self.offer(name),
                (answer, name) => {
                    self.state = name.map_or(State::Token, State::Empty);
                    Ok(Step::Continue(answer))
                }
            },
            State::Empty(name) if message.is_empty() => self.offer(name),
            State::Layer(name) => {
                let chosen = self.context.unwrap(message).map_err(failed)?;
                self.finish(&name, &chosen)
            }
            State::Empty(_) | State::Over => Err(Refusal::out_of_turn()),
        }
    }

    fn offer(&mut self, name: String) -> Result<Step, Refusal> {
        let offer = self.context.wrap(&NO_LAYER).map_err(failed)?;
        self.state = State::Layer(name);
        Ok(Step::Continue(offer))
    }

    /// `chosen` contains the security layer, the maximum message size and the authorization id.
    fn finish(&self, name: &str, chosen: &[u8]) -> Result<Step, Refusal> {
        let TicketRules { service, default_realm, short_names } = &*self.rules;
        let split = chosen.split_first_chunk::<{ NO_LAYER.len() }>();
        let Some((_, speaks_for)) = split.filter(|(layer, _)| layer[0] == NO_LAYER[0]) else {
            return Err(failed(format!(
                "{} requested a Kerberos security layer, which Gofka does not support. Configure \
                 the client with qop auth, and use TLS to protect the connection",
                shown(name)
            )));
        };
        let speaks_for = String::from_utf8_lossy(speaks_for);
        if !is_itself(&speaks_for, name, service) {
            let cause = format!(
                "the client asked to act as {}, but its ticket belongs to {}. The authorization ID \
                 must be that principal or empty",
                shown(&speaks_for),
                shown(name)
            );
            return Err(Refusal::failed(FOR_ANOTHER, cause));
        }
        if name.starts_with(NOBODY) {
            return Err(failed(
                "the client's Kerberos ticket is anonymous. Use the ticket of a named principal"
                    .to_owned(),
            ));
        }
        let short = short_names.apply(name, default_realm).map_err(|why| {
            failed(format!(
                "{} cannot be mapped to a short name: {why}. Check \
                 sasl.kerberos.principal.to.local.rules. The DEFAULT rule matches only the realm \
                 {default_realm}",
                shown(name)
            ))
        })?;
        let (mechanism, proof) = (Mechanism::Gssapi, Proof::Ticket);
        let accepted = Accepted { mechanism, principal: Principal::user(short), proof };
        Ok(Step::Done { answer: Vec::new(), accepted })
    }
}

/// Whether an authorization id stands for the ticket's own principal. aiokafka and kafka-python
/// send the target service there, as `SERVICE@HOST`.
fn is_itself(speaks_for: &str, name: &str, service: &str) -> bool {
    let before_at =
        |text: &str, wanted: &str| text.split_once('@').is_some_and(|it| it.0 == wanted);
    speaks_for.is_empty()
        || speaks_for == name
        || before_at(name, speaks_for)
        || before_at(speaks_for, service)
}

fn failed(cause: String) -> Refusal {
    Refusal::invalid("GSSAPI", "authentication", cause)
}

#[cfg(test)]
mod tests {
    use gofka_core::error::ErrorCode;

    use super::*;
    use crate::sasl::{Login, LoginRules, ScramUsers};

    /// A ticket is just its name, after a `?` if the client asks for a proof. `!` is a signature.
    struct Unprotected;

    impl SecurityContext for Unprotected {
        fn accept(&mut self, token: &[u8]) -> Result<(Vec<u8>, Option<String>), String> {
            let text = std::str::from_utf8(token).map_err(|_| "no ticket")?;
            let (answer, name) = text.strip_prefix('?').map_or(("", text), |name| ("proof", name));
            Ok((answer.into(), Some(name.to_owned())))
        }

        fn wrap(&mut self, message: &[u8]) -> Result<Vec<u8>, String> {
            Ok([b"!", message].concat())
        }

        fn unwrap(&mut self, token: &[u8]) -> Result<Vec<u8>, String> {
            Ok(token.strip_prefix(b"!").ok_or("not signed")?.to_vec())
        }
    }

    /// The step after each message. `earlier` is the user that the connection already had, if any.
    fn steps(earlier: Option<&str>, said: &[&[u8]]) -> Result<Vec<Step>, Refusal> {
        let mechanism = Mechanism::Gssapi;
        let rules = Arc::new(LoginRules { mechanisms: vec![mechanism], ..LoginRules::default() });
        let mut login = match earlier {
            Some(name) => Login::again(rules, mechanism, Principal::user(name.to_owned())),
            None => Login::new(rules),
        };
        login.choose("GSSAPI")?;
        let (service, default_realm) = ("kafka".to_owned(), "TEA".to_owned());
        let short_names = ShortNames::parse(["DEFAULT"]).unwrap();
        let rules = Arc::new(TicketRules { service, default_realm, short_names });
        let mut negotiation = Negotiation::new(Unprotected, rules);
        let step = |message: &&[u8]| {
            assert_eq!(login.take(message, &ScramUsers::new(), "")?, Step::Negotiate);
            login.negotiated(negotiation.take(message))
        };
        said.iter().map(step).collect()
    }

    fn ann_is_in() -> Step {
        let (principal, proof) = (Principal::user("ann".to_owned()), Proof::Ticket);
        let accepted = Accepted { mechanism: Mechanism::Gssapi, principal, proof };
        Step::Done { answer: Vec::new(), accepted }
    }

    #[test]
    fn a_client_is_in_once_it_has_chosen_no_layer() {
        let offer = Step::Continue(b"!\x01\0\0\0".to_vec());
        let mutual = steps(None, &[b"?ann@TEA", b"", b"!\x01\0\0\0"]).unwrap();
        assert_eq!(mutual, [Step::Continue(b"proof".to_vec()), offer.clone(), ann_is_in()]);
        for speaks_for in ["", "ann@TEA", "ann", "kafka@node1"] {
            let chosen = format!("!\x01\x01\0\0{speaks_for}");
            let heard = steps(Some("ann"), &[b"ann@TEA", chosen.as_bytes()]).unwrap();
            assert_eq!(heard, [offer.clone(), ann_is_in()], "{speaks_for}");
        }
    }

    #[test]
    fn the_log_says_why_a_client_is_refused() {
        let cases: [(&[&[u8]], &str); 9] = [
            (&[b"\xff"], "no ticket"),
            (&[b"ann@TEA", b"\x01\0\0\0"], "not signed"),
            (&[b"ann@TEA", b"!\x04\0\0\0"], "requested a Kerberos security layer"),
            (&[b"ann@TEA", b"!\x01\0\0"], "requested a Kerberos security layer"),
            (&[b"ann@TEA", b"!\x01\0\0\0root@TEA"], "asked to act as \"root@TEA\""),
            (&[b"ann@TEA", b"!\x01\0\0\0ann@COFFEE"], "asked to act as \"ann@COFFEE\""),
            (&[b"ann@COFFEE", b"!\x01\0\0\0"], "Check sasl.kerberos.principal.to.local.rules"),
            (&[b"WELLKNOWN/ANONYMOUS@TEA", b"!\x01\0\0\0"], "anonymous"),
            (&[b"ben@TEA", b"!\x01\0\0\0"], "as \"ann\" and tried to re-authenticate as \"ben\""),
        ];
        for (said, expected) in cases {
            let Refusal { answer, cause, .. } = steps(Some("ann"), said).unwrap_err();
            assert_eq!(answer.code, ErrorCode::SaslAuthenticationFailed, "{cause}");
            assert!(cause.contains(expected), "{cause}");
        }
    }

    #[test]
    fn messages_keep_their_order() {
        let early: &[&[u8]] = &[b"?ann@TEA", b"!\x01\0\0\0"];
        for said in [early, &[b"ann@TEA", b"!\x01\0\0\0", b""]] {
            assert_eq!(steps(None, said).unwrap_err(), Refusal::out_of_turn());
        }
        let mut unasked = Login::new(Arc::default());
        assert_eq!(unasked.negotiated(Ok(ann_is_in())), Err(Refusal::out_of_turn()));
    }
}
