//! Parses a JAAS login module: `MODULE required NAME="VALUE" NAME="VALUE";`.
//!
//! Read in the settings of brokers, and in the files of `gofka --command-config`.

use std::collections::BTreeMap;
use std::iter::Peekable;
use std::str::Chars;

/// The parsed `sasl.jaas.config`. It has no `Debug`, because it contains passwords.
#[derive(Clone, PartialEq, Eq)]
pub struct LoginModule {
    /// The class, without its package.
    pub class: String,
    /// The options of the class.
    pub options: BTreeMap<String, String>,
}

impl LoginModule {
    /// Reads a single module; `None` where `text` has something else.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let words = words(text)?;
        let [module, _required, options @ ..] = &words[..] else { return None };
        let class = module.rsplit('.').next().unwrap_or_default().to_owned();
        let mut known = BTreeMap::new();
        for option in options.chunks(3) {
            match option {
                [name, is, value] if is == "=" => known.insert(name.clone(), value.clone()),
                _ => return None,
            };
        }
        Some(Self { class, options: known })
    }
}

/// Takes a line up to its `;` apart, as Java does: into words, what stands in quotes, and `=`.
/// Comments are skipped.
fn words(text: &str) -> Option<Vec<String>> {
    let (mut words, mut letters) = (Vec::new(), text.trim().chars().peekable());
    let mut has_ended = false;
    while let Some(letter) = letters.next() {
        let mut word = String::new();
        match letter {
            '/' if letters.next_if_eq(&'/').is_some() => {
                letters.find(|it| matches!(it, '\n' | '\r'));
                continue;
            }
            '/' if letters.next_if_eq(&'*').is_some() => {
                while letters.next()? != '*' || letters.next_if_eq(&'/').is_none() {}
                continue;
            }
            _ if letter.is_whitespace() => continue,
            _ if has_ended => return None,
            ';' => {
                has_ended = true;
                continue;
            }
            '"' | '\'' => loop {
                match letters.next()? {
                    '\\' => word.push(escaped(&mut letters)?),
                    end if end == letter => break,
                    other => word.push(other),
                }
            },
            '=' => word.push(letter),
            _ => {
                word.push(letter);
                let is_inside = |next: &char| !next.is_whitespace() && !"=;\"'".contains(*next);
                while let Some(next) = letters.next_if(is_inside) {
                    word.push(next);
                }
            }
        }
        words.push(word);
    }
    has_ended.then_some(words)
}

/// Resolves an escape in quotes: a control character, an octal code, or the character itself.
fn escaped(letters: &mut Peekable<Chars<'_>>) -> Option<char> {
    let letter = letters.next()?;
    let Some(mut number) = letter.to_digit(8) else {
        return Some(match letter {
            'a' => '\x07',
            'b' => '\x08',
            'f' => '\x0c',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\x0b',
            other => other,
        });
    };
    // The largest number is 377.
    let more = if number < 4 { 2 } else { 1 };
    for _ in 0..more {
        let Some(digit) = letters.peek().and_then(|next| next.to_digit(8)) else { break };
        number = number * 8 + digit;
        letters.next();
    }
    char::from_u32(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_module_has_a_class_and_options() {
        let text = "org.apache.kafka.common.security.plain.PlainLoginModule required \
                    username=\"broker\" user_ann='t\"e;a' user_bob = c0ffee ;";
        let LoginModule { class, options } = LoginModule::parse(text).unwrap();
        assert_eq!(class, "PlainLoginModule");
        let options: Vec<_> =
            options.iter().map(|(name, value)| format!("{name}:{value}")).collect();
        assert_eq!(options, ["user_ann:t\"e;a", "user_bob:c0ffee", "username:broker"]);
    }

    #[test]
    fn escapes_are_read_as_java_reads_them() {
        for (written, value) in [
            (r#""c:\\temp\\""#, "c:\\temp\\"),
            (r#""c:\temp\dir""#, "c:\tempdir"),
            (r#""\a\b\f\n\r\v""#, "\x07\x08\x0c\n\r\x0b"),
            (r#""\101\1018\7\477\78""#, "AA8\x07'7\x078"),
            (r"a\tb", "a\\tb"),
        ] {
            let text = format!("A required b={written};");
            let LoginModule { options, .. } = LoginModule::parse(&text).unwrap();
            assert_eq!(options["b"], value, "{written}");
        }
    }

    #[test]
    fn comments_are_skipped() {
        for text in [
            "A required /* b=\"x\"; **/ b=\"//c\";",
            "// users\nA required // b=x\r\n b='//c'; // the end",
            "A required b=\"//c\"/* one */; /* two */",
        ] {
            let LoginModule { options, .. } = LoginModule::parse(text).unwrap();
            assert_eq!(Vec::from_iter(options), [("b".to_owned(), "//c".to_owned())], "{text}");
        }
    }

    #[test]
    fn other_texts_are_none() {
        for text in
            ["", ";", "A;", "A required", "A required b;", "A required b=\"c;", "A required; B"]
        {
            assert!(LoginModule::parse(text).is_none(), "{text}");
        }
        assert!(LoginModule::parse("A required;").is_some());
    }
}
