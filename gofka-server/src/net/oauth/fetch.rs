//! Reads a small document from a file, or by one GET from a server, which may speak TLS.
//!
//! Called by `provider.rs`, which limits the time. There are no proxies, and no redirections: keys
//! come from where the settings say.

use std::fs::File;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use axum::http::Uri;
use gofka_core::user_messages::plain;
use httparse::Status;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::config::StoreSettings;
use crate::net::stores;

const BYTES_MAX: usize = 1 << 20;
const TOO_LARGE: &str = "it is larger than 1 MiB";
const HEADERS_MAX: usize = 128;
const READ_BYTES: usize = 8 << 10;
/// Where Debian and Alpine, Red Hat, and SUSE list whom they trust.
const SYSTEM_ROOTS: [&str; 3] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
];

pub(super) fn file(path: &Path) -> Result<Vec<u8>, String> {
    let mut data = Vec::new();
    let read = File::open(path).and_then(|it| it.take(BYTES_MAX as u64 + 1).read_to_end(&mut data));
    if read.map_err(|error| plain(&error))? > BYTES_MAX {
        return Err(TOO_LARGE.to_owned());
    }
    Ok(data)
}

/// How TLS is spoken with servers that one in `trusted` has signed for, or one whom the system
/// trusts.
pub(super) fn tls(trusted: Option<&StoreSettings>) -> Result<Arc<ClientConfig>, String> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(trusted.map_or_else(|| Ok(of_system()), stores::trusted)?);
    if roots.is_empty() {
        let why = "nobody is trusted to sign for the server of sasl.oauthbearer.jwks.endpoint.url: \
                   ssl.truststore.location in listener.name.NAME.oauthbearer.sasl.jaas.config can \
                   name a file";
        return Err(why.to_owned());
    }
    let config = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?;
    Ok(Arc::new(config.with_root_certificates(roots).with_no_client_auth()))
}

fn of_system() -> Vec<CertificateDer<'static>> {
    let usual = || SYSTEM_ROOTS.into_iter().map(PathBuf::from).find(|path| path.exists());
    let path = std::env::var_os("SSL_CERT_FILE").map(PathBuf::from).or_else(usual);
    let text = path.and_then(|path| std::fs::read(path).ok()).unwrap_or_default();
    CertificateDer::pem_slice_iter(&text).flatten().collect()
}

/// What is at `uri`, in TLS where there is `tls`.
pub(super) async fn get(uri: &Uri, tls: Option<&Arc<ClientConfig>>) -> Result<Vec<u8>, String> {
    exchange(uri, tls).await.map_err(|error| plain(&error))
}

async fn exchange(uri: &Uri, tls: Option<&Arc<ClientConfig>>) -> io::Result<Vec<u8>> {
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    let port = uri.port_u16().unwrap_or(if tls.is_some() { 443 } else { 80 });
    let authority = uri.authority().map_or("", |authority| authority.as_str());
    let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    let request = format!(
        "GET {}{query} HTTP/1.1\r\nHost: {authority}\r\nAccept: application/json\r\n\
         User-Agent: gofka\r\nConnection: close\r\n\r\n",
        uri.path()
    );
    let mut socket = TcpStream::connect((host, port)).await?;
    let mut tls = if let Some(config) = tls {
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        let mut tls = ClientConnection::new(config.clone(), name).map_err(io::Error::other)?;
        // It is kept until the handshake is over.
        tls.writer().write_all(request.as_bytes())?;
        Some(tls)
    } else {
        socket.write_all(request.as_bytes()).await?;
        None
    };
    let mut answer = Vec::new();
    loop {
        let goes_on = if let Some(tls) = &mut tls {
            receive_in_tls(&mut socket, tls, &mut answer).await?
        } else {
            answer.reserve(READ_BYTES);
            socket.read_buf(&mut answer).await? > 0
        };
        if let Some(body) = body(&answer, !goes_on).map_err(io::Error::other)? {
            return Ok(body);
        }
    }
}

/// Sends what TLS has to say, and adds what comes to `answer`. False at the end of the stream.
async fn receive_in_tls(
    socket: &mut TcpStream,
    tls: &mut ClientConnection,
    answer: &mut Vec<u8>,
) -> io::Result<bool> {
    let mut bytes = Vec::with_capacity(READ_BYTES);
    while tls.wants_write() {
        tls.write_tls(&mut bytes)?;
    }
    socket.write_all(&bytes).await?;
    bytes.clear();
    let mut goes_on = socket.read_buf(&mut bytes).await? > 0;
    let mut rest = &bytes[..];
    while goes_on && !rest.is_empty() {
        tls.read_tls(&mut rest)?;
        let state = tls.process_new_packets().map_err(io::Error::other)?;
        tls.reader().take(state.plaintext_bytes_to_read() as u64).read_to_end(answer)?;
        goes_on = !state.peer_has_closed();
    }
    Ok(goes_on)
}

/// The body of an `answer` in HTTP/1; `None` where more has to come, which it cannot once the
/// stream `has_ended`.
pub fn body(answer: &[u8], has_ended: bool) -> Result<Option<Vec<u8>>, String> {
    if answer.len() > BYTES_MAX {
        return Err(TOO_LARGE.to_owned());
    }
    let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut head = httparse::Response::new(&mut headers);
    let parsed = head.parse(answer).map_err(|error| format!("its answer is not HTTP: {error}"))?;
    let mut whole = None;
    if let Status::Complete(head_bytes) = parsed {
        if let Some(code) = head.code.filter(|code| *code != 200) {
            return Err(format!("it answers with the status {code}"));
        }
        let header = |name: &str| {
            let found = head.headers.iter().find(|it| it.name.eq_ignore_ascii_case(name))?;
            std::str::from_utf8(found.value).ok()
        };
        let rest = &answer[head_bytes..];
        whole = if header("transfer-encoding").is_some() {
            joined(rest)
        } else if let Some(length) = header("content-length").and_then(|it| it.parse().ok()) {
            rest.get(..length).map(<[u8]>::to_vec)
        } else {
            has_ended.then(|| rest.to_vec())
        };
    }
    if whole.is_none() && has_ended {
        return Err("its answer ends too early".to_owned());
    }
    Ok(whole)
}

/// All chunks of a body, if the last one is there.
fn joined(mut chunks: &[u8]) -> Option<Vec<u8>> {
    let mut body = Vec::new();
    loop {
        let Ok(Status::Complete((start, size))) = httparse::parse_chunk_size(chunks) else {
            return None;
        };
        if size == 0 {
            return Some(body);
        }
        let (chunk, rest) = chunks[start..].split_at_checked(usize::try_from(size).ok()?)?;
        body.extend_from_slice(chunk);
        chunks = rest.strip_prefix(b"\r\n")?;
    }
}
