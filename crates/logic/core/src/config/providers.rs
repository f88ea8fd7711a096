//! Kafka's three built-in config providers (KIP-297, KIP-632, KIP-887, KIP-993), which replace
//! `${NAME:PATH:KEY}` in the value of a setting.
//!
//! Only the settings of a start and of a command's file pass through here. A value that arrives in
//! a request never does, because it could then read the node's files.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use super::{broker_setting, encoding, properties};
use crate::java_pattern::JavaPattern;

/// The beginning of the settings that describe one provider.
pub const PREFIX: &str = "config.providers.";
const PACKAGE: &str = "org.apache.kafka.common.config.provider.";

/// What providers read.
#[derive(Clone, Copy)]
pub struct Sources<'a> {
    /// Returns the content of a file.
    pub file: &'a dyn Fn(&Path) -> io::Result<Vec<u8>>,
    /// Returns a path without links and `..`.
    pub real_path: &'a dyn Fn(&Path) -> io::Result<PathBuf>,
    /// Returns the value of an environment variable.
    pub variable: &'a dyn Fn(&str) -> Option<String>,
}

impl std::fmt::Debug for Sources<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Sources")
    }
}

/// A reference has no value. Kafka would keep its text, and might use that as a password.
#[derive(Debug, thiserror::Error)]
#[error("cannot resolve ${{{reference}}}: {cause}")]
pub struct Unresolved {
    reference: String,
    cause: Cause,
}

#[derive(Debug, thiserror::Error)]
enum Cause {
    #[error(
        "Gofka cannot load Java classes. Set {PREFIX}{0}.class to {PACKAGE}FileConfigProvider, or \
         to DirectoryConfigProvider or EnvVarConfigProvider of that package"
    )]
    Class(String),
    #[error("config.providers does not list {0}. Add it there")]
    NotListed(String),
    #[error("it must have the form {0}")]
    Form(&'static str),
    #[error("{0} does not allow it")]
    NotAllowed(String),
    #[error("allowlist.pattern: {0}")]
    Pattern(String),
    #[error("the file cannot be read: {0}")]
    File(#[from] io::Error),
    #[error("the file is not in the format of Java's properties")]
    Syntax,
    #[error("the file does not have that key")]
    NoKey,
    #[error("that environment variable is not set")]
    NoVariable,
}

/// The providers that one set of settings declares.
#[derive(Debug)]
pub struct Providers<'a> {
    settings: &'a BTreeMap<String, String>,
    sources: Sources<'a>,
}

impl<'a> Providers<'a> {
    /// Nothing is read or checked until a value refers to a provider.
    pub fn new(settings: &'a BTreeMap<String, String>, sources: Sources<'a>) -> Self {
        Self { settings, sources }
    }

    /// Replaces the references in `value`. A reference in what a provider returns stays as it is.
    pub fn resolve(&self, value: &str) -> Result<String, Unresolved> {
        let mut resolved = String::new();
        let mut rest = value;
        while let Some((before, after)) = rest.split_once("${") {
            let Some((reference, after)) = after.split_once('}') else { break };
            let found = self.look_up(reference);
            let found =
                found.map_err(|cause| Unresolved { reference: reference.to_owned(), cause })?;
            resolved.push_str(before);
            resolved.push_str(&found.unwrap_or_else(|| format!("${{{reference}}}")));
            rest = after;
        }
        Ok(resolved + rest)
    }

    fn setting(&self, name: &str) -> &str {
        self.settings.get(name).map_or("", |value| value.trim())
    }

    fn look_up(&self, reference: &str) -> Result<Option<String>, Cause> {
        let Some((name, rest)) = reference.split_once(':') else { return Ok(None) };
        let (path, key) = rest.split_once(':').unwrap_or(("", rest));
        let class = self.setting(&format!("{PREFIX}{name}.class"));
        let names = self.setting(broker_setting::CONFIG_PROVIDERS.name());
        if name.is_empty() || names.split(',').all(|listed| listed.trim() != name) {
            // Without any provider, this may be a password of an earlier release.
            return if class.is_empty() && names.is_empty() {
                Ok(None)
            } else {
                Err(Cause::NotListed(name.into()))
            };
        }
        let value = match class.strip_prefix(PACKAGE) {
            Some("FileConfigProvider") => self.property(name, path, key)?,
            Some("DirectoryConfigProvider") => self.file_in_directory(name, path, key)?,
            Some("EnvVarConfigProvider") if path.is_empty() => self.variable(name, key)?,
            Some("EnvVarConfigProvider") => return Err(Cause::Form("${PROVIDER:VARIABLE}")),
            _ => return Err(Cause::Class(name.to_owned())),
        };
        Ok(Some(value))
    }

    fn property(&self, name: &str, path: &str, key: &str) -> Result<String, Cause> {
        if path.is_empty() {
            return Err(Cause::Form("${PROVIDER:FILE:KEY}"));
        }
        let bytes = (self.sources.file)(&self.allowed_path(name, Path::new(path))?)?;
        // The parser's message could quote a secret.
        let pairs = properties::parse(&encoding::text(&bytes)).or(Err(Cause::Syntax))?;
        let (_, value) = pairs.into_iter().rfind(|(found, _)| found == key).ok_or(Cause::NoKey)?;
        Ok(value)
    }

    fn file_in_directory(&self, name: &str, path: &str, file: &str) -> Result<String, Cause> {
        if path.is_empty() || file.contains('/') {
            return Err(Cause::Form("${PROVIDER:DIRECTORY:FILE_NAME}"));
        }
        let bytes = (self.sources.file)(&self.allowed_path(name, &Path::new(path).join(file))?)?;
        Ok(encoding::text(&bytes).trim_end_matches(['\r', '\n']).to_owned())
    }

    fn variable(&self, name: &str, variable: &str) -> Result<String, Cause> {
        let setting = format!("{PREFIX}{name}.param.allowlist.pattern");
        if let Some(pattern) = self.settings.get(&setting) {
            let pattern = JavaPattern::new(pattern).map_err(Cause::Pattern)?;
            if !pattern.matches(variable).unwrap_or(false) {
                return Err(Cause::NotAllowed(setting));
            }
        }
        (self.sources.variable)(variable).ok_or(Cause::NoVariable)
    }

    /// Links may stay within an allowed directory, as in a Secret of Kubernetes.
    fn allowed_path(&self, name: &str, path: &Path) -> Result<PathBuf, Cause> {
        let setting = format!("{PREFIX}{name}.param.allowed.paths");
        let allowed = self.setting(&setting);
        if allowed.is_empty() {
            return Ok(path.into());
        }

        let path = (self.sources.real_path)(path)?;
        let roots = allowed.split(',').map(|root| Path::new(root.trim()));
        let mut roots = roots.filter(|root| root.is_absolute()).map(self.sources.real_path);
        if roots.any(|root| root.is_ok_and(|root| path.starts_with(root))) {
            return Ok(path);
        }
        Err(Cause::NotAllowed(setting))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolve(value: &str) -> String {
        let text = format!(
            "config.providers=file, dir,env,vault
            {PREFIX}file.class={PACKAGE}FileConfigProvider
            {PREFIX}dir.class={PACKAGE}DirectoryConfigProvider
            {PREFIX}dir.param.allowed.paths=/run,/secrets,
            {PREFIX}env.class={PACKAGE}EnvVarConfigProvider
            {PREFIX}env.param.allowlist.pattern=MY_.*
            {PREFIX}vault.class=com.example.Vault
            {PREFIX}unlisted.class={PACKAGE}EnvVarConfigProvider"
        );
        let settings = properties::parse(&text).unwrap().into_iter().collect();
        let sources = Sources {
            file: &|path| match path.to_str().unwrap() {
                "/a" => Ok("\u{feff}user=bob\r\nuser : ann\r\nnext=${env:MY_KEY}\r\n".into()),
                "/mnt/secrets/..2027/password" => Ok("p w\r\n".into()),
                _ => Err(io::ErrorKind::NotFound.into()),
            },
            real_path: &|path| match path.to_str().unwrap() {
                "/secrets" => Ok("/mnt/secrets".into()),
                "/secrets/password" => Ok("/mnt/secrets/..2027/password".into()),
                "/secrets/link" | "/secrets/../a" => Ok("/a".into()),
                "/secrets2/a" => Ok("/mnt/secrets2/a".into()),
                _ => Err(io::ErrorKind::NotFound.into()),
            },
            variable: &|name| name.ends_with("MY_KEY").then(|| "key".to_owned()),
        };
        Providers::new(&settings, sources).resolve(value).unwrap_or_else(|error| error.to_string())
    }

    #[test]
    fn references_are_replaced_once_and_other_text_stays() {
        assert_eq!(resolve("${file:/a:user} '${dir:/secrets:password}';"), "ann 'p w';");
        assert_eq!(resolve("${env:MY_KEY}${env::MY_KEY}"), "keykey");
        assert_eq!(resolve("${file:/a:next}"), "${env:MY_KEY}");
        for text in ["", "${HOME}", "a${env:MY_KEY", "$}{"] {
            assert_eq!(resolve(text), text);
        }
    }

    #[test]
    fn without_providers_a_reference_is_plain_text() {
        let sources = Sources {
            file: &|_| unreachable!(),
            real_path: &|_| unreachable!(),
            variable: &|_| unreachable!(),
        };
        let settings = BTreeMap::new();
        assert_eq!(Providers::new(&settings, sources).resolve("${env:A}").unwrap(), "${env:A}");
    }

    #[test]
    fn a_reference_without_a_value_names_its_cause() {
        for (value, cause) in [
            ("${file:/a:password}", "does not have that key"),
            ("${file:/b:user}", "cannot be read"),
            ("${file:user}", "must have the form"),
            ("${dir:/secrets:../a}", "must have the form"),
            ("${dir:/secrets/..:a}", "allowed.paths does not allow it"),
            ("${dir:/secrets:link}", "allowed.paths does not allow it"),
            ("${dir:/secrets2:a}", "allowed.paths does not allow it"),
            ("${env:NOT_MY_KEY}", "allowlist.pattern does not allow it"),
            ("${env:MY_OTHER}", "is not set"),
            ("${vault:a:b}", "cannot load Java classes"),
            ("${ENV:MY_KEY}", "does not list ENV"),
            ("${unlisted:MY_KEY}", "does not list unlisted"),
        ] {
            let error = resolve(value);
            assert!(error.contains(value) && error.contains(cause), "{error}");
        }
    }
}
