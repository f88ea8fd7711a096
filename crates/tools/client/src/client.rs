//! Routes requests to any broker, a specific broker, a coordinator or the controller.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::MetadataRequest;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::protocol::Request;
use tokio::time::Instant;

use crate::names::{address, name_of, topic};
use crate::retry::Retry;
use crate::{Config, Connection, Error};

/// The timeout that brokers get for an admin change.
pub const CHANGE_MS: i32 = 30_000;

/// The broker that a request is for.
#[derive(Clone, Copy, Debug)]
pub enum Target<'a> {
    Any,
    Node(i32),
    /// The coordinator of this group.
    Group(&'a str),
    /// The coordinator of this transactional ID.
    Transaction(&'a str),
}

/// Connections to the brokers of one cluster.
pub struct Client {
    pub(crate) config: Config,
    pub(crate) bootstrap: Connection,
    addresses: BTreeMap<i32, String>,
    /// The addresses of the last Metadata response, which stay known when a connection is lost.
    pub(crate) last_seen: Vec<String>,
    connections: BTreeMap<i32, Connection>,
    /// When other brokers were last asked in vain in place of the bootstrap server.
    pub(crate) searched_at: Option<Instant>,
}

impl Client {
    /// Connects to the first bootstrap server that responds.
    pub async fn connect(config: Config) -> Result<Self, Error> {
        let bootstrap = first_of(&config, &[], false).await?;
        let (addresses, last_seen, connections) = Default::default();
        Ok(Self { config, bootstrap, addresses, last_seen, connections, searched_at: None })
    }

    /// Replaces all connections. Tries the bootstrap servers, then the brokers that were live.
    pub async fn reconnect(&mut self) -> Result<(), Error> {
        self.bootstrap = first_of(&self.config, &self.last_seen, true).await?;
        self.addresses.clear();
        self.connections.clear();
        Ok(())
    }

    /// The connection to the bootstrap server, or to the broker that a lookup has replaced it with.
    pub fn any(&mut self) -> &mut Connection {
        &mut self.bootstrap
    }

    /// The advertised address of this broker.
    pub fn address(&self, id: i32) -> Option<&str> {
        self.addresses.get(&id).map(String::as_str)
    }

    /// The named topics, or all topics, in the order of their names. Only a lookup of named topics
    /// may move to another broker, so that `gofka doctor` stays with the node that it examines.
    pub async fn topics(
        &mut self,
        names: Option<&[String]>,
    ) -> Result<Vec<MetadataResponseTopic>, Error> {
        let named = |name: &String| MetadataRequestTopic::default().with_name(Some(topic(name)));
        let request = MetadataRequest::default()
            .with_topics(names.map(|names| names.iter().map(named).collect()))
            .with_allow_auto_topic_creation(false);
        let (retry, missing) = (Retry::start(), ErrorCode::UnknownTopicOrPartition.code());
        let mut response = loop {
            let response = match names {
                Some([_, ..]) => self.metadata(&request).await?,
                _ => self.bootstrap.send(12, &request).await?,
            };
            let codes: Vec<_> = response.topics.iter().map(|it| it.error_code).collect();
            if !retry.after_codes(codes.into_iter().filter(|it| *it != missing).collect()).await {
                break response;
            }
        };
        let brokers = response.brokers.iter();
        self.addresses = brokers.map(|it| (it.node_id.0, address(&it.host, it.port))).collect();
        self.last_seen = self.addresses.values().cloned().collect();
        for found in &response.topics {
            Error::check(&format!("topic {}", name_of(found)), found.error_code, None, None)?;
        }
        response.topics.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(response.topics)
    }

    /// The IDs of all live brokers.
    pub async fn ids(&mut self) -> Result<Vec<i32>, Error> {
        self.topics(Some(&[])).await?;
        Ok(self.addresses.keys().copied().collect())
    }

    /// The connection to the broker with this ID.
    pub async fn node(&mut self, id: i32) -> Result<&mut Connection, Error> {
        if let Err(error) = self.advertised(id).await {
            // The advertised address of a single broker may be unreachable, as in a container.
            if !self.addresses.keys().eq([&id]) {
                return Err(error);
            }
            let again = Connection::open(&self.config, self.bootstrap.address(), true).await;
            self.connections.insert(id, again.map_err(|error| Error::Bootstrap(vec![error]))?);
        }
        self.advertised(id).await
    }

    /// Keeps only the connection to the broker with this ID.
    pub async fn into_node(mut self, id: i32) -> Result<Connection, Error> {
        self.node(id).await?;
        Ok(self.connections.remove(&id).expect("connected above"))
    }

    /// Like `node`, but connects only to the advertised address.
    pub async fn advertised(&mut self, id: i32) -> Result<&mut Connection, Error> {
        if !self.connections.contains_key(&id) {
            if !self.addresses.contains_key(&id) {
                self.ids().await?;
            }
            let address = self.addresses.get(&id).ok_or(Error::UnknownNode(id))?;
            let opened = Connection::open(&self.config, address, true).await;
            let opened = opened.map_err(|cause| Error::NodeUnavailable { id, cause: cause.into() });
            self.connections.insert(id, opened?);
        }
        Ok(self.connections.get_mut(&id).expect("inserted above"))
    }

    /// Sends one request to a broker that may be fenced, and so is missing from Metadata. `None` if
    /// it does not respond within `timeout`.
    pub async fn ask_registered<R: Request>(
        &mut self,
        id: i32,
        newest: i16,
        request: &R,
        timeout: Duration,
    ) -> Option<R::Response> {
        let brokers = self.bootstrap.registered_brokers().await.ok()?;
        let broker = brokers.iter().find(|broker| broker.broker_id.0 == id)?;
        let address = address(&broker.host, broker.port);
        let asking = async {
            Connection::open(&self.config, &address, true).await?.send(newest, request).await
        };
        tokio::time::timeout(timeout, asking).await.ok()?.ok()
    }

    /// Runs `work` for all live brokers at the same time. A broker that has not finished after
    /// `timeout` gets an error, so that it does not delay the results of the others.
    pub async fn on_each_node<T, E: From<Error>>(
        &mut self,
        timeout: Duration,
        work: impl AsyncFn(&mut Connection) -> Result<T, E>,
    ) -> Result<BTreeMap<i32, Result<T, E>>, Error> {
        let ids = self.ids().await?;
        let known: Vec<_> = ids.iter().map(|id| self.connections.remove(id)).collect();
        let run = async |(id, known): (&i32, Option<Connection>)| {
            let address =
                if ids.len() == 1 { self.bootstrap.address() } else { &self.addresses[id] };
            let outcome = tokio::time::timeout(timeout, async {
                let mut connection = match known.filter(|it| !it.is_lost) {
                    Some(known) => known,
                    None => Connection::open(&self.config, address, true).await?,
                };
                Ok((work(&mut connection).await, connection))
            });
            outcome.await.unwrap_or_else(|_| Err(Error::Late(address.to_owned())))
        };
        let outcomes = join_all(ids.iter().zip(known).map(run)).await;
        let results = ids.into_iter().zip(outcomes).map(|(id, outcome)| match outcome {
            Ok((result, connection)) => {
                self.connections.extend((!connection.is_lost).then_some((id, connection)));
                (id, result)
            }
            Err(error) => (id, Err(error.into())),
        });
        Ok(results.collect())
    }

    /// Sends a request that is safe to repeat. Retries while one of the response's `codes` passes
    /// by itself, or if the target has just gone down.
    pub async fn send<R: Request>(
        &mut self,
        target: Target<'_>,
        newest: i16,
        request: &R,
        codes: impl Fn(&R::Response) -> Vec<i16>,
    ) -> Result<R::Response, Error> {
        let retry = Retry::start();
        loop {
            match self.send_once(target, newest, request, &codes).await {
                Err(error @ (Error::NoResponse { .. } | Error::Malformed { .. }))
                    if self.is_failover(&error) && retry.after_loss().await => {}
                result => return result,
            }
        }
    }

    /// Like `send`, but never repeats a request that may have taken effect.
    pub async fn send_once<R: Request>(
        &mut self,
        target: Target<'_>,
        newest: i16,
        request: &R,
        codes: impl Fn(&R::Response) -> Vec<i16>,
    ) -> Result<R::Response, Error> {
        let retry = Retry::start();
        loop {
            let response = self.route(target, &retry).await?.send(newest, request).await?;
            if !retry.after_codes(codes(&response)).await {
                return Ok(response);
            }
        }
    }

    /// Sends a request for the controller. Any broker forwards it, except in ZooKeeper mode, where
    /// it is sent to the controller directly. It is repeated only if nothing was changed.
    pub async fn send_to_controller<R: Request>(
        &mut self,
        newest: i16,
        request: &R,
        codes: impl Fn(&R::Response) -> Vec<i16>,
    ) -> Result<R::Response, Error> {
        let (retry, refusal) = (Retry::start(), ErrorCode::NotController.code());
        let mut target = Target::Any;
        loop {
            let response = self.route(target, &retry).await?.send(newest, request).await?;
            if !codes(&response).contains(&refusal) || !retry.after_codes(vec![refusal]).await {
                return Ok(response);
            }
            let no_topics = MetadataRequest::default().with_topics(Some(Vec::new()));
            let id = self.bootstrap.send(12, &no_topics).await?.controller_id.0;
            target = if id < 0 { Target::Any } else { Target::Node(id) };
        }
    }

    /// The connection to `target`. Waits for a failover if that broker is down.
    async fn route(&mut self, target: Target<'_>, retry: &Retry) -> Result<&mut Connection, Error> {
        loop {
            let id = match target {
                Target::Any => return Ok(&mut self.bootstrap),
                Target::Node(id) => id,
                Target::Group(name) => self.find_coordinator(0, name).await?,
                Target::Transaction(name) => self.find_coordinator(1, name).await?,
            };
            let Err(error) = self.node(id).await.map(drop) else { return self.node(id).await };
            if !(self.is_failover(&error) && retry.after_loss().await) {
                return Err(error);
            }
        }
    }

    /// Whether `error` means that a broker has gone down, so that another one may take over soon.
    /// Drops the lost connections, and the addresses, which may have changed.
    pub(crate) fn is_failover(&mut self, error: &Error) -> bool {
        let before = self.connections.len();
        self.connections.retain(|_, connection| !connection.is_lost);
        self.addresses.clear();
        self.connections.len() < before
            || matches!(
                error,
                Error::NodeUnavailable { .. } | Error::NoLeader(..) | Error::Bootstrap(_)
            )
    }
}

/// An authenticated connection to the first bootstrap server, or of `others`, that responds.
async fn first_of(
    config: &Config,
    others: &[String],
    is_bootstrapped: bool,
) -> Result<Connection, Error> {
    let others = others.iter().map(String::as_str).filter(|it| *it != config.servers);
    let servers = config.servers.split(',').map(str::trim).filter(|it| !it.is_empty());
    let mut errors = Vec::new();
    for address in servers.chain(others).collect::<Vec<_>>() {
        errors.push(match Connection::open(config, address, is_bootstrapped).await {
            Ok(mut connection) => match connection.authenticate().await {
                Ok(()) => return Ok(connection),
                // The other brokers would reject the password too, and may lock the account.
                Err(error @ Error::Authentication { .. }) => return Err(error),
                Err(error) => error,
            },
            Err(error) => error,
        });
    }
    Err(Error::Bootstrap(errors))
}
