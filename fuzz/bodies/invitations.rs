//! Any bytes as the file with a token of `gofka cluster invite`: what is taken for a token says
//! nothing but what stands in the file, and names an authority.

use gofka_core::config::encoding;
use gofka_node::security::trust::token::Token;

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let (secret, authority) = ("0123456789abcdef".repeat(2), "fedcba9876543210".repeat(4));
    let one = format!("gofka-token-1.{secret}.{authority}");
    let broken = format!(" {}\r\n.{authority}\n", one.to_uppercase());
    // As PowerShell writes files.
    let wide = format!("\u{feff}{one}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    for text in [&one, &broken] {
        assert!(Token::parse(text).is_some(), "{text}");
    }
    vec![one.into_bytes(), broken.into_bytes(), wide]
}

/// One input.
pub(crate) fn run(data: &[u8]) {
    let text = encoding::text(data);
    let Some(token) = Token::parse(&text) else { return };
    let written = token.to_string();
    let letters = text.chars().filter(|letter| !letter.is_whitespace());
    assert!(letters.map(|letter| letter.to_ascii_lowercase()).eq(written.chars()), "{text}");
    assert!(token.secret.len() == 32 && !token.authorities.is_empty(), "{text}");
    assert!(Token::parse(&written) == Some(token), "{text}");
}
