//! Reaches the registry of a local node through the owner's socket, which needs no password.

use std::pin::Pin;
use std::sync::Arc;

use bytes::{Buf as _, Bytes};
use gofka_client::blocking::wait;
use gofka_client::{Config, Connection};
use gofka_core::tagged_fields::REGISTRY_CALL;
use kafka_protocol::messages::DescribeClusterRequest;
use tokio::runtime::{Builder, Runtime};

use super::{Registry, Transport, check_target};
use crate::{ConnectionSettings, Result};

struct OwnerTransport {
    config: Config,
    address: String,
    runtime: Runtime,
}

/// Whether the broker serves a registry, and takes this connection for its owner's.
pub(crate) fn is_owner(connection: &mut Connection) -> Result<bool> {
    Ok(connection.supports::<DescribeClusterRequest>(0)
        && wait(call(connection, Bytes::new()))?.is_some())
}

/// The registry of `broker`, if that is a connection of the node's owner.
pub fn connect(access: &ConnectionSettings, broker: &mut Connection) -> Result<Option<Registry>> {
    if !is_owner(broker)? {
        return Ok(None);
    }
    let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.map_err(|error| format!("cannot start a thread: {error}"))?;
    let address = broker.address().to_owned();
    let transport = Arc::new(OwnerTransport { config: access.config(), address, runtime });
    let _context = transport.runtime.enter();
    Ok(Some(Registry::new(transport.clone())))
}

async fn call(connection: &mut Connection, field: Bytes) -> Result<Option<Bytes>> {
    let request = DescribeClusterRequest::default().with_unknown_tagged_field(REGISTRY_CALL, field);
    Ok(connection.send(0, &request).await?.unknown_tagged_fields.remove(&REGISTRY_CALL))
}

impl Transport for OwnerTransport {
    fn send(
        &self,
        method: &'static str,
        target: String,
        body: Vec<u8>,
    ) -> Pin<Box<dyn Future<Output = Result<(u16, Bytes), String>> + Send + '_>> {
        Box::pin(async move {
            check_target(&target)?;

            // A command can run for days, so a kept connection may have been closed.
            let connection = Connection::open(&self.config, &self.address, true).await;
            let mut connection = connection.map_err(|error| error.to_string())?;

            let field = [format!("{method} {target}\n").into_bytes(), body].concat();
            let response = call(&mut connection, field.into()).await;
            let mut response = response.map_err(|error| error.message)?.unwrap_or_default();
            let status = response.try_get_u16();
            Ok((status.or(Err("the broker did not pass the request to its registry"))?, response))
        })
    }
}
