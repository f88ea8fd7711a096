//! A connection to one broker. It sends one request at a time, in the newest version that both
//! sides support, and checks each response before it is decoded.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use gofka_core::user_messages::plain;
use gofka_wire::{ApiKey, response};
use kafka_protocol::messages::describe_cluster_response::DescribeClusterBroker;
use kafka_protocol::messages::{
    ApiVersionsRequest, DescribeClusterRequest, MetadataRequest, RequestHeader,
};
use kafka_protocol::protocol::{Encodable, Request};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{Instant, timeout};

use crate::names::text;
use crate::{Config, Error, Mechanism, Stream, clock};

/// How long a broker may be silent. It may take `CHANGE_MS` to report that a change timed out.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(40);
/// The limit of each step of connecting. It is short, so that other brokers can be tried.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// A connection to one broker.
pub struct Connection {
    address: String,
    stream: Box<dyn Stream>,
    pub(crate) config: Config,
    pub(crate) authentication_due: Option<Instant>,
    /// The SASL mechanisms that the broker listed in the handshake.
    pub mechanisms: Vec<String>,
    /// The last request has no valid response, so the connection has to be replaced.
    pub is_lost: bool,
    /// The broker has responded to a request that needs authentication, if it has any.
    is_admitted: bool,
    correlation_id: i32,
    /// The newest version that the broker supports, by API key.
    newest: BTreeMap<i16, i16>,
}

impl Connection {
    /// Connects to `address`. `is_bootstrapped` is passed on to [`Config::owner_socket`].
    pub async fn open(
        config: &Config,
        address: &str,
        is_bootstrapped: bool,
    ) -> Result<Self, Error> {
        let address = if address.contains(':') { address } else { &format!("{address}:9092") };
        (config.on_wait)(address);
        let tcp = dial(address).await;
        // Tried after the port, because a starting node opens its Unix socket before its port.
        if let Some(socket) = (config.owner_socket)(address, is_bootstrapped) {
            match Self::start(config, address, Box::new(socket)).await {
                // The node does not accept this process as its owner.
                Err(Error::NoResponse { .. } | Error::Malformed { .. }) => {}
                started => return started,
            }
        }
        let stream = match &config.tls {
            Some(tls) => {
                let late = format!("the server at {address} does not respond to the TLS handshake");
                let handshake = timeout(CONNECT_TIMEOUT, tls.connect(tcp?, address));
                handshake.await.map_err(|_| Error::Handshake(late))??
            }
            None => Box::new(tcp?),
        };
        let cause = match Self::start(config, address, stream).await {
            Err(Error::NoResponse { cause, .. }) => cause,
            Err(Error::Malformed { cause, .. }) => cause.to_string(),
            started => return started,
        };
        // A closed listener refuses the node's own address, but not its owner.
        if !is_bootstrapped
            && let Some(socket) = (config.owner_socket)(address, true)
            && let Ok(started) = Self::start(config, address, Box::new(socket)).await
        {
            return Ok(started);
        }
        Err(Error::Handshake(if config.tls.is_some() {
            format!(
                "the server at {address} accepts TLS but does not respond to the Kafka protocol \
                 ({cause}); if it requires a client certificate, set ssl.keystore.location"
            )
        } else {
            format!(
                "the server at {address} does not respond to the Kafka protocol in plaintext \
                 ({cause}); if it uses TLS, pass {} with a file that sets security.protocol=SSL. \
                 After gofka listener close, connect to localhost or as a user",
                config.settings_flag
            )
        }))
    }

    /// Asks the broker for its API versions.
    async fn start(config: &Config, address: &str, stream: Box<dyn Stream>) -> Result<Self, Error> {
        let mut new = Self {
            address: address.to_owned(),
            stream,
            config: config.clone(),
            authentication_due: Some(clock::now()),
            mechanisms: Vec::new(),
            is_lost: false,
            is_admitted: false,
            correlation_id: 0,
            newest: BTreeMap::from([(ApiVersionsRequest::KEY, 0)]),
        };
        let request = ApiVersionsRequest::default();
        let Ok(response) = timeout(CONNECT_TIMEOUT, new.exchange(0, &request)).await else {
            return Err(Error::Handshake(format!(
                "the broker at {address} accepts connections but does not respond yet; it may be \
                 starting or hung, or have reached max.connections. Its log has the cause"
            )));
        };
        new.newest = response?.api_keys.iter().map(|api| (api.api_key, api.max_version)).collect();
        if new.supports::<DescribeClusterRequest>(0) && !new.supports::<MetadataRequest>(0) {
            let why = format!("the port at {address} is for other nodes, not for clients");
            return Err(Error::Handshake(why));
        }
        Ok(new)
    }

    pub fn address(&self) -> &str {
        &self.address
    }

    /// The SASL mechanism in use, if any.
    pub fn mechanism(&self) -> Option<Mechanism> {
        self.config.credentials.as_ref().map(|credentials| credentials.mechanism)
    }

    /// Whether the broker supports this version of `R`.
    pub fn supports<R: Request>(&self, version: i16) -> bool {
        self.newest.get(&R::KEY).is_some_and(|newest| *newest >= version)
    }

    /// All registered brokers. Before Apache Kafka 4.0, the fenced ones are missing.
    pub async fn registered_brokers(&mut self) -> Result<Vec<DescribeClusterBroker>, Error> {
        if self.supports::<DescribeClusterRequest>(2) {
            let all = DescribeClusterRequest::default().with_include_fenced_brokers(true);
            return Ok(self.send(2, &all).await?.brokers);
        }
        let no_topics = MetadataRequest::default().with_topics(Some(Vec::new()));
        let live = self.send(12, &no_topics).await?.brokers.into_iter().map(|broker| {
            let described = DescribeClusterBroker::default().with_broker_id(broker.node_id);
            described.with_host(broker.host).with_port(broker.port).with_rack(broker.rack)
        });
        Ok(live.collect())
    }

    /// Sends `request` once. `newest` is the newest version that the caller understands; an older
    /// one is used if the broker does not support it.
    pub async fn send<R: Request>(
        &mut self,
        newest: i16,
        request: &R,
    ) -> Result<R::Response, Error> {
        self.authenticate().await?;
        self.exchange(newest, request).await
    }

    pub(crate) async fn exchange<R: Request>(
        &mut self,
        newest: i16,
        request: &R,
    ) -> Result<R::Response, Error> {
        let api = ApiKey::of(R::KEY).expect("the API of a request is known");
        let version = self.newest.get(&R::KEY).map_or(-1, |theirs| newest.min(*theirs));
        if version < R::VERSIONS.min {
            return Err(Error::Unsupported { address: self.address.clone(), api });
        }
        let mut frame = self.header(R::KEY, version, R::header_version(version));
        if let Err(error) = request.encode(&mut frame, version) {
            let (address, cause) = (self.address.clone(), error.to_string());
            return Err(Error::NoResponse { address, api, cause });
        }
        let frame = self.round_trip(api, frame).await?;
        let decoded = response::decode::<R>(frame, self.correlation_id, version);
        self.is_lost = decoded.is_err();
        self.is_admitted |= ![ApiKey::ApiVersions, ApiKey::SaslHandshake].contains(&api);
        decoded.map_err(|cause| Error::Malformed { address: self.address.clone(), api, cause })
    }

    /// The start of a frame, whose size is not filled in yet.
    fn header(&mut self, key: i16, version: i16, header_version: i16) -> BytesMut {
        self.correlation_id = self.correlation_id.wrapping_add(1);
        let header = RequestHeader::default()
            .with_request_api_key(key)
            .with_request_api_version(version)
            .with_correlation_id(self.correlation_id)
            .with_client_id(Some(text(self.config.client_id)));
        let mut frame = BytesMut::zeroed(4);
        header.encode(&mut frame, header_version).expect("a short client ID fits any header");
        frame
    }

    async fn round_trip(&mut self, api: ApiKey, mut frame: BytesMut) -> Result<Bytes, Error> {
        (self.config.on_wait)(&self.address);
        let size = (frame.len() - 4) as u32;
        frame[..4].copy_from_slice(&size.to_be_bytes());
        // Set first, because the caller may drop this future.
        self.is_lost = true;
        self.write_and_read(&frame).await.map_err(|error| {
            // A broker that requires authentication closes at the first request after ApiVersions.
            let may_need_credentials = !self.is_admitted
                && api != ApiKey::ApiVersions
                && self.config.credentials.is_none();
            let cause = match error.kind() {
                ErrorKind::TimedOut => {
                    "the request timed out; check the broker's log for the cause"
                }
                ErrorKind::UnexpectedEof if may_need_credentials => &format!(
                    "the broker closed the connection, possibly because it requires \
                     authentication; pass {} with a file that contains credentials",
                    self.config.settings_flag
                ),
                ErrorKind::FileTooLarge if api == ApiKey::Fetch => {
                    return Error::TooLarge(self.address.clone());
                }
                ErrorKind::FileTooLarge => "invalid data",
                ErrorKind::UnexpectedEof => "the server closed the connection",
                _ => &self
                    .config
                    .tls
                    .as_ref()
                    .map_or_else(|| plain(&error), |it| it.describe(&error)),
            };
            Error::NoResponse { address: self.address.clone(), api, cause: cause.to_owned() }
        })
    }

    async fn write_and_read(&mut self, mut frame: &[u8]) -> io::Result<Bytes> {
        while !frame.is_empty() {
            if timeout(RESPONSE_TIMEOUT, self.stream.write_buf(&mut frame)).await?? == 0 {
                return Err(ErrorKind::UnexpectedEof.into());
            }
        }
        timeout(RESPONSE_TIMEOUT, self.stream.flush()).await??;
        let size = timeout(RESPONSE_TIMEOUT, self.stream.read_u32()).await?? as usize;
        if size > self.config.response_bytes_max {
            return Err(ErrorKind::FileTooLarge.into());
        }
        // The buffer grows with the bytes that arrive, not with the size that the broker claims.
        let (mut response, mut rest) = (Vec::new(), (&mut self.stream).take(size as u64));
        while response.len() < size {
            response.reserve((size - response.len()).min(64 << 10));
            if timeout(RESPONSE_TIMEOUT, rest.read_buf(&mut response)).await?? == 0 {
                return Err(ErrorKind::UnexpectedEof.into());
            }
        }
        Ok(response.into())
    }
}

/// A TCP connection to whatever listens at `address`.
pub async fn dial(address: &str) -> Result<TcpStream, Error> {
    let failed = |cause| Error::Unreachable { address: address.to_owned(), cause };
    let mut cause = "the host name does not resolve to an address".to_owned();
    for socket in lookup_host(address).await.map_err(|error| failed(error.to_string()))? {
        cause = match timeout(CONNECT_TIMEOUT, TcpStream::connect(socket)).await {
            Ok(Ok(stream)) if stream.set_nodelay(true).is_ok() => return Ok(stream),
            Ok(Err(error)) => plain(&error),
            _ => "connection timed out".to_owned(),
        };
    }
    Err(failed(cause))
}
