//! The table of methods and paths, and the search for a request's row.

use percent_encoding::percent_decode_str;

use super::Effort::{self, Change, Compute, Lookup};
use super::handler::{Handler, Outcome, Target};
use super::{compatibility, delete, register, schemas, settings, subjects};
use crate::error::{Code, Result};
use crate::names::{self, DEFAULT_CONTEXT};

#[derive(Debug)]
pub(super) struct Route {
    pub(super) method: &'static str,
    pub(super) path: &'static str,
    pub(super) effort: Effort,
    pub(super) handle: fn(&Handler<'_>) -> Result<Outcome>,
}

const fn route(
    method: &'static str,
    path: &'static str,
    effort: Effort,
    handle: fn(&Handler<'_>) -> Result<Outcome>,
) -> Route {
    Route { method, path, effort, handle }
}

/// The most frequent requests come first.
pub(super) static ROUTES: &[Route] = &[
    route("GET", "/schemas/ids/{id}", Lookup, schemas::get),
    route("GET", "/subjects/{subject}/versions/{version}", Lookup, subjects::get_version),
    route("GET", "/schemas/guids/{guid}", Lookup, schemas::get),
    route("POST", "/subjects/{subject}/versions", Change, register::register),
    route("POST", "/subjects/{subject}", Compute, subjects::look_up),
    route("GET", "/", Lookup, |_| Ok(Outcome::json(&serde_json::json!({})))),
    route("GET", "/v1/metadata/version", Lookup, |_| Ok(schemas::registry_version())),
    route("GET", "/contexts", Compute, subjects::list_contexts),
    route("GET", "/subjects", Compute, subjects::list),
    route("GET", "/subjects/{subject}/metadata", Compute, subjects::latest_with_metadata),
    route("GET", "/subjects/{subject}/versions", Compute, subjects::list_versions),
    route("GET", "/subjects/{subject}/versions/{version}/schema", Lookup, subjects::get_text),
    route(
        "GET",
        "/subjects/{subject}/versions/{version}/referencedby",
        Compute,
        subjects::referrers,
    ),
    route("DELETE", "/subjects/{subject}", Change, delete::subject),
    route("DELETE", "/subjects/{subject}/versions/{version}", Change, delete::version),
    route("GET", "/schemas", Compute, schemas::list),
    route("GET", "/schemas/types", Lookup, |_| Ok(schemas::types())),
    route("GET", "/schemas/ids/{id}/schema", Lookup, schemas::get_text),
    route("GET", "/schemas/ids/{id}/subjects", Compute, schemas::list_subjects),
    route("GET", "/schemas/ids/{id}/versions", Compute, schemas::list_versions),
    route("GET", "/schemas/guids/{guid}/ids", Compute, schemas::list_ids),
    route("POST", "/compatibility/subjects/{subject}/versions", Compute, compatibility::test),
    route(
        "POST",
        "/compatibility/subjects/{subject}/versions/{version}",
        Compute,
        compatibility::test,
    ),
    route("GET", "/config", Lookup, settings::get_config),
    route("PUT", "/config", Change, settings::put_config),
    route("DELETE", "/config", Change, settings::delete_config),
    route("GET", "/config/{subject}", Lookup, settings::get_config),
    route("PUT", "/config/{subject}", Change, settings::put_config),
    route("DELETE", "/config/{subject}", Change, settings::delete_config),
    route("GET", "/mode", Lookup, settings::get_mode),
    route("PUT", "/mode", Change, settings::put_mode),
    route("DELETE", "/mode", Change, settings::delete_mode),
    route("GET", "/mode/{subject}", Lookup, settings::get_mode),
    route("PUT", "/mode/{subject}", Change, settings::put_mode),
    route("DELETE", "/mode/{subject}", Change, settings::delete_mode),
];

/// The route of a request, and the values in its path. `/contexts/NAME` may precede any path.
pub(super) fn find(method: &str, path: &str) -> Result<(&'static Route, Target)> {
    let segments: Vec<&str> = path.split('/').filter(|segment| !segment.is_empty()).collect();
    let (context, segments) = match segments.as_slice() {
        ["contexts", context, rest @ ..] => (Some(context_named(&decode(context)?)), rest),
        all => (None, all),
    };
    let method = if method == "HEAD" { "GET" } else { method };
    let mut has_other_methods = false;
    for route in ROUTES {
        if let Some(target) = read(route.path, segments, context.as_deref())? {
            if route.method == method {
                return Ok((route, target));
            }
            has_other_methods = true;
        }
    }
    Err(if has_other_methods {
        Code::WrongMethod.with("HTTP 405 Method Not Allowed")
    } else {
        Code::UnknownPath.with("HTTP 404 Not Found")
    })
}

/// The values of `segments`, if they match `pattern`.
fn read(pattern: &str, segments: &[&str], context: Option<&str>) -> Result<Option<Target>> {
    let parts = pattern.split('/').filter(|part| !part.is_empty());
    let fits = |(part, segment): (&str, &&str)| part.starts_with('{') || part == *segment;
    if parts.clone().count() != segments.len() || !parts.clone().zip(segments).all(fits) {
        return Ok(None);
    }
    let mut target = Target { context: context.map(str::to_owned), ..Target::default() };
    let mut subject = String::new();
    for (part, segment) in parts.zip(segments) {
        match part {
            "{subject}" => subject = decode(segment)?,
            "{version}" => target.version = Some(decode(segment)?),
            "{id}" | "{guid}" => {
                target.id = Target::parse_id(part == "{guid}", segment);
                if target.id.is_none() {
                    return Ok(None);
                }
            }
            _ => {}
        }
    }
    target.subject = names::qualify(context.unwrap_or(DEFAULT_CONTEXT), &subject);
    Ok(Some(target))
}

/// A context may be written as `name`, `.name` or `:.name:`.
fn context_named(name: &str) -> String {
    let name = name.trim_matches(':');
    format!(".{}", name.strip_prefix('.').unwrap_or(name))
}

fn decode(segment: &str) -> Result<String> {
    let decoded = percent_decode_str(segment).decode_utf8().map(String::from);
    decoded.map_err(|_| Code::BadRequest.with("The path is not valid UTF-8"))
}
