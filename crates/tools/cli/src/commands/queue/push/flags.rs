//! The flags of `gofka queue work --url`, and the HTTP client that they describe.
//!
//! URLs and headers can hold secrets, so no error quotes them.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use gofka_admin::Result;
use gofka_core::user_messages;
use gofka_tls::client::{ClientSettings, certificates};
use reqwest::header::{CONTENT_LENGTH, HeaderMap, HeaderName, HeaderValue, TRANSFER_ENCODING};
use reqwest::redirect::Policy;
use reqwest::{Client, Url};

use super::headers::PREFIX;
use crate::registry_connection::is_local_host;

/// Shorter than the keep-alive of common servers, such as Gunicorn's 2 s. A request fails if the
/// server closes the connection at the same moment.
const IDLE_TIMEOUT: Duration = Duration::from_secs(1);
const HEADERS_MAX: usize = 100;

#[derive(Args, Debug)]
pub(crate) struct PushFlags {
    /// Post each job to this URL instead of running a command
    #[arg(long, value_name = "URL", conflicts_with_all = ["command", "reject_status"])]
    url: Option<String>,
    /// With --url: add 'NAME: VALUE', or each line of @FILE, to all requests; can be repeated
    #[arg(short = 'H', long = "header", value_name = "HEADER", conflicts_with = "command")]
    headers: Vec<String>,
    /// With --url: the HTTP statuses that reject a job
    #[arg(long, value_name = "STATUS,...", default_value = "422", value_delimiter = ',')]
    #[arg(value_parser = clap::value_parser!(u16).range(300..600), conflicts_with = "command")]
    pub(super) reject_http_status: Vec<u16>,
    /// With --url: trust the CA certificates in this PEM file instead of the system's
    #[arg(long, value_name = "FILE", conflicts_with = "command")]
    url_ca: Option<PathBuf>,
}

impl PushFlags {
    pub(super) fn url(&self) -> Result<Url> {
        let url = self.url.as_deref().and_then(|text| Url::parse(text).ok());
        let url = url.filter(|url| matches!(url.scheme(), "http" | "https"));
        Ok(url.ok_or("--url must have the form http[s]://HOST[:PORT][/PATH]")?)
    }

    pub(super) fn headers(&self) -> Result<HeaderMap> {
        let mut headers = HeaderMap::new();
        for argument in &self.headers {
            let Some(file) = argument.strip_prefix('@') else {
                add_header(&mut headers, argument, "--header")?;
                continue;
            };
            let text = read(Path::new(file))?;
            if text.trim().is_empty() {
                return Err(format!("{file} is empty; write one NAME: VALUE on each line").into());
            }
            for (index, line) in text.lines().enumerate() {
                if !line.trim().is_empty() {
                    add_header(&mut headers, line, &format!("line {} of {file}", index + 1))?;
                }
            }
        }
        Ok(headers)
    }

    pub(super) fn client(&self, url: &Url) -> Result<Client> {
        let has_tls = url.scheme() == "https";
        let trusted = match &self.url_ca {
            Some(_) if !has_tls => return Err("--url-ca needs a --url with https://".into()),
            Some(file) => certificates(&read(file)?),
            None if has_tls => rustls_native_certs::load_native_certs().certs,
            None => Vec::new(),
        };
        if has_tls && trusted.is_empty() {
            let source = self.url_ca.as_deref().map_or("this system".into(), Path::to_string_lossy);
            let why = format!("{source} has no CA certificates; pass a PEM file as --url-ca");
            return Err(why.into());
        }
        let tls =
            ClientSettings { trusted, identity: None, skips_certificate: false, skips_host: false };
        let tls = tls.config().map_err(|error| format!("cannot set up TLS for --url: {error}"))?;
        // A redirect turns a POST into a GET, so a login page would accept the job.
        let mut builder = Client::builder()
            .redirect(Policy::none())
            .tls_backend_preconfigured(tls)
            .user_agent("gofka")
            .pool_idle_timeout(IDLE_TIMEOUT);
        if url.host_str().is_some_and(is_local_host) {
            builder = builder.no_proxy();
        }
        Ok(builder.build().map_err(|error| format!("cannot set up the HTTP client: {error}"))?)
    }
}

fn read(file: &Path) -> Result<String> {
    let text = fs::read_to_string(file).map_err(|error| {
        format!("cannot read {}: {}", file.display(), user_messages::plain(&error))
    })?;
    Ok(text.trim_start_matches('\u{feff}').to_owned())
}

fn add_header(headers: &mut HeaderMap, line: &str, source: &str) -> Result<()> {
    let (name, value) =
        parse_header(line).ok_or_else(|| format!("{source} must have the form NAME: VALUE"))?;
    if name == CONTENT_LENGTH || name == TRANSFER_ENCODING || name.as_str().starts_with(PREFIX) {
        return Err(format!("{source} cannot set {name}, which depends on the job").into());
    }
    if headers.len() == HEADERS_MAX {
        return Err(format!("{source} exceeds the limit of {HEADERS_MAX} headers").into());
    }
    headers.append(name, value);
    Ok(())
}

fn parse_header(line: &str) -> Option<(HeaderName, HeaderValue)> {
    let (name, value) = line.split_once(':')?;
    Some((name.trim().parse().ok()?, value.trim().parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mutation::fuzz;

    #[test]
    fn fuzzed_header_lines_cannot_set_the_headers_of_a_job() {
        fuzz(&["Authorization: Bearer a:b", "Content-Length0: 1", "0Gofka-Job-Id: 1"], |input| {
            let mut headers = HeaderMap::new();
            add_header(&mut headers, str::from_utf8(input).ok()?, "the line").ok()?;
            let name = headers.keys().next().unwrap().as_str();
            assert!(name != "content-length" && !name.starts_with(PREFIX));
            Some(())
        });
    }
}
