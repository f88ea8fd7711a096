//! The URL of a schema registry, and whether it is on this machine.

use std::net::{SocketAddr, ToSocketAddrs as _};

use gofka_admin::connection::Credentials;
use gofka_admin::connection::owner_socket::is_local_address;
use percent_encoding::percent_decode_str;
use reqwest::Url;

/// One URL of a registry.
pub(crate) struct Endpoint {
    /// Has no user or password, so messages can show it.
    pub(crate) url: Url,
    /// The user and password that the URL had.
    pub(crate) credentials: Option<Credentials>,
    /// Replaces the addresses of the URL's host name.
    pub(crate) resolved: Option<SocketAddr>,
}

impl Endpoint {
    /// Parses URLs that are separated by commas. The result is not empty.
    pub(crate) fn parse_list(urls: &str) -> Result<Vec<Self>, String> {
        urls.trim().trim_end_matches(',').split(',').map(Self::parse).collect()
    }

    /// The error does not quote `text`, which may contain a password.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let is_usable = |url: &Url| {
            matches!(url.scheme(), "http" | "https")
                && url.query().is_none()
                && url.fragment().is_none()
                && !url.path().contains('@')
        };
        let mut url = Url::parse(text.trim()).ok().filter(is_usable).ok_or(
            "the URL of a schema registry must have the form http[s]://[USER:PASSWORD@]HOST[:PORT]\
             [/PATH], with special characters in the password percent-encoded",
        )?;
        let decoded = |text| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let credentials = (!url.username().is_empty()).then(|| Credentials::Basic {
            user: decoded(url.username()),
            password: decoded(url.password().unwrap_or_default()),
        });
        // These fail only for a URL without a host.
        let _ = (url.set_username(""), url.set_password(None));
        Ok(Self { url, credentials, resolved: None })
    }

    pub(crate) fn has_origin_of(&self, other: &Self) -> bool {
        self.url.origin() == other.url.origin()
    }

    pub(crate) fn has_tls(&self) -> bool {
        self.url.scheme() == "https"
    }

    pub(crate) fn is_local(&self) -> bool {
        self.url.host_str().is_some_and(is_local_host)
    }

    /// Whether other machines cannot read a request.
    pub(crate) fn is_private(&self) -> bool {
        self.has_tls() || self.is_local()
    }
}

/// Whether all addresses of `host` belong to this machine.
pub(crate) fn is_local_host(host: &str) -> bool {
    let found = (host.trim_matches(['[', ']']), 0).to_socket_addrs();
    found.is_ok_and(|mut found| found.len() > 0 && found.all(|it| is_local_address(it.ip())))
}
