//! The names of subjects and contexts, and the topic that a subject belongs to.
//!
//! A subject outside the default context is written `:.context:subject`. The store and its records
//! always use this qualified form, and the plain name in the default context.

use gofka_core::topic_name;

use crate::error::{Code, Result};
use crate::limits::NAME_BYTES_MAX;

/// The context of the subjects that name none.
pub(crate) const DEFAULT_CONTEXT: &str = ".";

/// The context and the plain name of `subject`. `:.context:` alone names a context.
pub(crate) fn split(subject: &str) -> (&str, &str) {
    match subject.strip_prefix(':').filter(|rest| rest.starts_with('.')) {
        Some(rest) => rest.split_once(':').unwrap_or((rest, "")),
        None => (DEFAULT_CONTEXT, subject),
    }
}

pub fn context_of(subject: &str) -> &str {
    split(subject).0
}

/// The same as [`split`] for a subject that is in `context`, unless it names a context itself.
pub(crate) fn split_in<'a>(context: &'a str, subject: &'a str) -> (&'a str, &'a str) {
    if subject.starts_with(":.") { split(subject) } else { (context, subject) }
}

/// The stored form of `subject`. It is in `context`, unless it names a context itself.
pub(crate) fn qualify(context: &str, subject: &str) -> String {
    let (context, name) = split_in(context, subject);
    if context == DEFAULT_CONTEXT && !name.starts_with(":.") {
        name.to_owned()
    } else {
        format!(":{context}:{name}")
    }
}

/// The topic T of a subject `T-key`, `T-value` or `T-RecordName`. Other subjects are shared.
pub(crate) fn topic_of(subject: &str) -> Option<&str> {
    let (topic, suffix) = split(subject).1.rsplit_once('-')?;
    (topic_name::is_valid(topic) && !suffix.is_empty() && !suffix.contains('/')).then_some(topic)
}

/// Checks the name of a subject that is about to get a schema.
pub(crate) fn check_subject(subject: &str) -> Result<()> {
    if matches!(split(subject).1, "" | "__GLOBAL" | "__EMPTY") {
        return Err(Code::InvalidSubject.with(format!("'{subject}' cannot be a subject's name")));
    }
    check_scope(subject)
}

/// Checks the name of a subject or a context that is about to get a setting.
pub(crate) fn check_scope(name: &str) -> Result<()> {
    let context = &context_of(name)[1..];
    let why = if name.len() > NAME_BYTES_MAX {
        format!("The subject's name has {} bytes, and the limit is {NAME_BYTES_MAX}", name.len())
    } else if name.chars().any(char::is_control) {
        format!("The subject's name {name:?} contains a control character")
    } else if !context.is_empty() && !topic_name::is_valid(context) {
        format!("The context's name '.{context}' must consist of letters, digits, '.', '_' and '-'")
    } else {
        return Ok(());
    };
    Err(Code::InvalidSubject.with(why))
}
