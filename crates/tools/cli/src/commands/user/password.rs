//! The source of a user's password: random generation, a file, or standard input.
//!
//! Never an argument, because all users of the machine can see arguments. Used by `gofka user`.

use std::fs::File;
use std::io::{self, Read};
use std::path::PathBuf;

use clap::Args;
use gofka_admin::users::{PASSWORD_BYTES_MAX, check_password};
use gofka_client::random_text;
use gofka_core::config::encoding;
use gofka_core::secrets::shown_path;
use gofka_core::user_messages;

/// Who chooses the password.
#[derive(Args, Debug)]
pub(crate) struct Source {
    /// Read the password from this file; - means standard input [default: generate a random
    /// password]
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
}

/// A password. It has no `Debug`, as it is secret.
pub(crate) struct Password {
    pub(crate) text: String,
    /// The password was generated here, so the user does not know it yet.
    pub(crate) is_new: bool,
}

impl Source {
    pub(crate) fn password(&self) -> Result<Password, String> {
        let Some(file) = &self.password_file else {
            return Ok(Password { text: random_text(), is_new: true });
        };
        let (place, read) = if file.as_os_str() == "-" {
            ("standard input".to_owned(), take(io::stdin()))
        } else {
            (format!("--password-file {}", shown_path(file)), File::open(file).and_then(take))
        };
        let bytes = read.map_err(|error| format!("{place}: {}", user_messages::plain(&error)))?;
        let text = encoding::text(&bytes);
        // Editors and `echo` add a trailing newline.
        let text = text.strip_suffix('\n').unwrap_or(&text);
        let text = text.strip_suffix('\r').unwrap_or(text);
        check_password(text, bytes.len()).map_err(|why| format!("{place}: {why}"))?;
        Ok(Password { text: text.to_owned(), is_new: false })
    }
}

/// Reads at most slightly more than the maximum password length.
fn take(from: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.take(PASSWORD_BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use gofka_admin::users::client_files::is_plain;

    use super::*;

    #[test]
    fn a_password_is_what_the_line_of_a_file_has() {
        let long = "a".repeat(PASSWORD_BYTES_MAX + 1);
        for (text, expected) in [
            ("open sesame\n", Some("open sesame")),
            ("opensesame\r\n", Some("opensesame")),
            ("tê=\"a;#", Some("tê=\"a;#")),
            ("", None),
            ("\n", None),
            ("one\ntwo\n", None),
            (" opensesame", None),
            ("open\\sesame", None),
            (&long, None),
        ] {
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(file.path(), text).unwrap();
            let source = Source { password_file: Some(file.path().to_owned()) };
            let found = source.password().map(|password| (password.text, password.is_new));
            let expected = expected.map(|text| (text.to_owned(), false));
            assert_eq!(found.ok(), expected, "{text:?}");
        }
    }

    #[test]
    fn generated_passwords_differ() {
        let source = Source { password_file: None };
        let [first, second] = [(); 2].map(|()| source.password().unwrap());
        assert!(first.is_new && is_plain(&first.text) && first.text != second.text);
    }
}
