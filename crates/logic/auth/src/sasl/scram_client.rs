//! The client side of SCRAM (RFC 5802), for the `gofka` commands.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use subtle::ConstantTimeEq;

use super::{ITERATIONS, ScramCredential, ScramMechanism};

/// This many iterations take a few seconds.
const ITERATIONS_MAX: i32 = 10_000_000;
const UNCLEAR: &str = "the broker's response is not valid SCRAM";

/// One authentication. It has no `Debug`, because it holds the password.
pub struct ScramClient<'a> {
    /// The hash function.
    pub mechanism: ScramMechanism,
    /// The name of the user.
    pub user: &'a str,
    /// The password of the user.
    pub password: &'a str,
    /// Random text without commas, used only once.
    pub nonce: &'a str,
}

impl ScramClient<'_> {
    /// The message that starts the exchange.
    pub fn first_message(&self) -> String {
        let user = self.user.replace('=', "=3D").replace(',', "=2C");
        format!("n,,n={user},r={}", self.nonce)
    }

    /// The client's proof for the broker's `challenge`, and what the broker must respond with.
    pub fn final_message(&self, challenge: &[u8]) -> Result<(String, ServerSignature), String> {
        let (mechanism, challenge) = (self.mechanism, text(challenge)?);
        let first = self.first_message().split_off("n,,".len());
        let nonce = field(challenge, "r=")?;
        if !nonce.starts_with(self.nonce) {
            return Err(UNCLEAR.to_owned());
        }
        let salt = BASE64_STANDARD.decode(field(challenge, "s=")?).map_err(|_| UNCLEAR)?;
        let iterations: i32 = field(challenge, "i=")?.parse().map_err(|_| UNCLEAR)?;
        // With fewer iterations than Kafka permits, an impostor could guess the password.
        if !(ITERATIONS..=ITERATIONS_MAX).contains(&iterations) {
            return Err(format!(
                "the broker requested an unsupported number of SCRAM iterations: {iterations}"
            ));
        }
        let last = format!("c=biws,r={nonce}");
        let messages = format!("{first},{challenge},{last}");
        let salted = mechanism.salted(self.password, &salt, iterations);
        let keys = ScramCredential::new(mechanism, &salted, salt, iterations);
        let client_key = mechanism.keyed_hash(&salted, b"Client Key");
        let signature = mechanism.keyed_hash(&keys.stored_key, messages.as_bytes());
        let proof: Vec<u8> = client_key.iter().zip(&signature).map(|(a, b)| a ^ b).collect();
        let expected = mechanism.keyed_hash(&keys.server_key, messages.as_bytes());
        Ok((format!("{last},p={}", BASE64_STANDARD.encode(proof)), ServerSignature(expected)))
    }
}

/// The proof that a broker knows the password too.
pub struct ServerSignature(Vec<u8>);

impl ServerSignature {
    /// Checks the broker's last message.
    pub fn verify(&self, response: &[u8]) -> Result<(), String> {
        let shown = BASE64_STANDARD.decode(field(text(response)?, "v=")?).map_err(|_| UNCLEAR)?;
        if !bool::from(shown.ct_eq(&self.0)) {
            let why = "the server could not prove that it knows the password, so it may be \
                       impersonating the broker";
            return Err(why.to_owned());
        }
        Ok(())
    }
}

fn text(response: &[u8]) -> Result<&str, String> {
    str::from_utf8(response).map_err(|_| UNCLEAR.to_owned())
}

fn field<'a>(response: &'a str, name: &str) -> Result<&'a str, String> {
    let found = response.split(',').find_map(|field| field.strip_prefix(name));
    found.ok_or_else(|| UNCLEAR.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The example of RFC 7677, and a broker that cannot prove that it knows the password.
    #[test]
    fn both_sides_show_that_they_know_the_password() {
        let nonce = "rOprNGfwEbeRWgbNEkqO";
        let both = format!("{nonce}%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0");
        let proof = "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
        for (shown, is_known) in [("6r", true), ("7r", false)] {
            let last = format!("v={shown}riTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
            let mechanism = ScramMechanism::Sha256;
            let exchange = ScramClient { mechanism, user: "user", password: "pencil", nonce };
            assert_eq!(exchange.first_message(), format!("n,,n=user,r={nonce}"));
            let challenge = format!("r={both},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096");
            let (message, signature) = exchange.final_message(challenge.as_bytes()).unwrap();
            assert_eq!(message, format!("c=biws,r={both},p={proof}"));
            let done = signature.verify(last.as_bytes());
            assert_eq!(done.is_ok(), is_known, "{done:?}");
        }
    }
}
