//! Keeps secrets out of messages when somebody has put them in the wrong place.
//!
//! A key may be pasted where a path belongs, and a line break may turn a part of a password into
//! the name of a setting. Messages repeat such text only if it looks like what belongs there.

use std::path::Path;

/// Text that appears in a key, in a token, or in a line that sets a secret.
const MARKERS: [&str; 8] = [
    "-----BEGIN",
    "PRIVATE KEY",
    "LoginModule",
    "gofka-token-",
    ".password=",
    ".secret=",
    ".key=",
    ".jaas.config=",
];
/// A key in Base64 has longer runs of letters and digits than a path. A UUID has 36 characters.
const PATH_WORD_MAX: usize = 40;
const PATH_MAX: usize = 1_000;

/// Whether the value of a setting that is not secret holds a secret by mistake.
pub fn holds_secret(value: &str) -> bool {
    MARKERS.iter().any(|marker| value.contains(marker))
}

/// Whether `name` is spelled like the name of a setting: words in lower case, with dots.
pub fn looks_like_setting(name: &str) -> bool {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
    name.starts_with(|first: char| first.is_ascii_lowercase())
        && name.contains('.')
        && name.chars().all(is_allowed)
        && name.split(['.', '_', '-']).all(|word| word.len() <= PATH_WORD_MAX)
}

/// For a message about a file with secrets that cannot be opened: its path, or a placeholder if the
/// text may be the secret itself.
pub fn shown_path(path: &Path) -> String {
    let text = path.to_string_lossy();
    let looks_like_path = text.len() <= PATH_MAX
        && text.contains(['/', '.'])
        && !holds_secret(&text)
        && !text.contains(|letter: char| letter.is_control() || "+=\"".contains(letter))
        && text.split(['/', '.', '_', '-', ' ']).all(|word| word.len() <= PATH_WORD_MAX);
    if looks_like_path { text.into_owned() } else { "[hidden: it may be a secret]".to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_shown_and_secrets_are_not() {
        for path in ["/etc/gofka/node.pem", "key.p12", "../a b/c", "/run/secrets/cluster-token"] {
            assert_eq!(shown_path(Path::new(path)), path);
        }
        let base64 = format!("MIGH/{}/x", "AgEAMBMGByqGSM49".repeat(3));
        for secret in [
            "hunter2",
            "-----BEGIN PRIVATE KEY----- a/b",
            "gofka-token-1.abc.def",
            "/a.p12ssl.keystore.password=tea",
            "a/b\nc",
            "ab/c+d",
            &base64,
        ] {
            assert!(shown_path(Path::new(secret)).starts_with("[hidden"), "{secret}");
        }
    }

    #[test]
    fn parts_of_secrets_do_not_look_like_settings() {
        for name in ["zookeeper.connect", "listener.name.SSL.ssl.keystore.key", "a.b_c-d"] {
            assert!(looks_like_setting(name), "{name}");
        }
        for name in ["", "-----END", "MIGHAgEA", "migh/a.b", "user_ann", "password", "\"a.b\";"] {
            assert!(!looks_like_setting(name), "{name}");
        }
    }
}
