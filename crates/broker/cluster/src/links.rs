//! Connects replication to other brokers and to the controller.

use std::time::Duration;

use bytes::Bytes;
use gofka_core::error::ApiError;
use gofka_core::ids::{BrokerEpoch, NodeId, Offset};
use gofka_core::leader_lease::QuorumContact;
use gofka_node::transport::Duplex;
use gofka_raft::{AlterPartitions, Controller, IsrChange, PartitionState, PeerError};
use gofka_replicas::replication::{Arrivals, Links, Reply};
use gofka_wire::ApiKey;

use super::internal::keys::PACED_FETCH;
use super::internal::{Calls, Destination};

/// This broker as a member of its cluster.
#[derive(Clone, Debug)]
pub struct ClusterLinks {
    /// Asked for addresses, and for changes of in-sync replicas.
    pub controller: Controller,
    /// Connections to internal listeners.
    pub calls: Calls,
    /// This broker's registration.
    pub epoch: BrokerEpoch,
}

impl ClusterLinks {
    fn address_of(&self, node: NodeId) -> Result<String, PeerError> {
        let unknown = || PeerError::Unreachable("the address of the node is unknown".to_owned());
        self.controller.address_of(node).ok_or_else(unknown)
    }

    /// The API key under which `node` gets a request with `key`.
    fn paced_if_possible(&self, node: NodeId, key: i16) -> i16 {
        if key != ApiKey::Fetch as i16 {
            return key;
        }

        match self.controller.image().brokers.get(&node) {
            Some(broker) if broker.accepts_pieces() => PACED_FETCH,
            _ => key,
        }
    }

    fn destination<'a>(&self, node: NodeId, address: &'a str) -> Destination<'a> {
        Destination { address, directory: self.controller.directory_of(node).unwrap_or_default() }
    }
}

impl Links for ClusterLinks {
    fn call(
        &self,
        node: NodeId,
        api: (i16, i16),
        body: Vec<u8>,
        limit: Duration,
    ) -> Reply<'_, Bytes, PeerError> {
        Box::pin(async move { self.transfer(node, api, body, limit, &Arrivals::default()).await })
    }

    fn transfer<'a>(
        &'a self,
        node: NodeId,
        api: (i16, i16),
        body: Vec<u8>,
        limit: Duration,
        arrivals: &'a Arrivals,
    ) -> Reply<'a, Bytes, PeerError> {
        Box::pin(async move {
            let address = self.address_of(node)?;
            let api = (self.paced_if_possible(node, api.0), api.1);
            self.calls.transfer(self.destination(node, &address), api, &body, limit, arrivals).await
        })
    }

    fn open_stream(&self, node: NodeId, opening: Vec<u8>) -> Reply<'_, Duplex, PeerError> {
        Box::pin(async move {
            let address = self.address_of(node)?;
            self.calls.open_stream(self.destination(node, &address), &opening).await
        })
    }

    fn quorum_contact(&self) -> QuorumContact {
        self.controller.quorum_contact()
    }

    fn note_slow_transfer(&self, node: NodeId) {
        self.controller.note_slow_transfer(node);
    }

    fn refresh(&self) -> Reply<'_, Offset, ApiError> {
        Box::pin(async {
            self.controller.refresh().await?;
            Ok(self.controller.image().offset)
        })
    }

    fn alter_isr(
        &self,
        partitions: Vec<IsrChange>,
    ) -> Reply<'_, Vec<Result<PartitionState, ApiError>>, ApiError> {
        let (broker, epoch) = (self.controller.node(), self.epoch);
        let request = AlterPartitions { broker, epoch, partitions };
        Box::pin(self.controller.alter_partitions(request))
    }
}
