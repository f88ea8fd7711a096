//! The server's requests to the metadata quorum, one method each. The active controller decides. On
//! return, this member's image includes the result.

use futures_util::future::BoxFuture;
use gofka_auth::authorizer::{Acl, AclFilter};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{
    LeaderEpoch, NodeId, PartitionIndex, ProducerId, TopicId, TopicName, TopicPartition,
};
use gofka_core::time::TimestampMs;

use super::Controller;
use crate::decisions;
use crate::image::Endpoint;
use crate::membership::wait_for_right_clock;
use crate::network::messages::{QuorumRequest, QuorumView, VoterChange};
use crate::raft::{Member, MemberRole};
use crate::request_types::{
    AlterPartitions, BrokerEpoch, BrokerHeartbeat, BrokerHeartbeatResult, BrokerRegistration,
    ConfigAlteration, CreatedTopic, ElectionKind, FeatureUpdate, LogComparison, NewPartitions,
    NewTopic, PartitionState, ProducerIdBlock, QuotaAlteration, Reassignment, TieringChange,
    TokenChange, TopicRef, UserChange,
};
use crate::requests::{
    AllocateProducerIds, AlterConfigs, AlterIsr, AlterQuotas, AlterReassignments, AlterToken,
    AlterUsers, ChangeTiering, ControllerRequest, CreateAcls, CreatePartitions, CreateTopics,
    DeleteAcls, DeleteTopics, ElectByLogs, ElectLeaders, FenceBroker, Heartbeat, LoseReplicas,
    RaiseRecoveryFeature, RegisterBroker, SetEndpoints, SkipLeaderEpochs, SkipProducerIds,
    StepAside, UnregisterBroker, UpdateFeatures,
};

impl Controller {
    async fn request<R: ControllerRequest>(&self, request: R) -> Result<R::Response, ApiError> {
        self.inner.proposer.request(request).await
    }

    /// One response for each of `topics`, in order.
    pub async fn create_topics(
        &self,
        topics: Vec<NewTopic>,
        validate_only: bool,
    ) -> Vec<Result<CreatedTopic, ApiError>> {
        let count = topics.len();
        each(count, self.request(CreateTopics { topics, validate_only }).await)
    }

    /// One response for each of `topics`, in order.
    pub async fn delete_topics(
        &self,
        topics: Vec<TopicRef>,
    ) -> Vec<Result<(TopicName, TopicId), ApiError>> {
        each(topics.len(), self.request(DeleteTopics { topics }).await)
    }

    /// One response for each of `topics`, in order.
    pub async fn create_partitions(
        &self,
        topics: Vec<NewPartitions>,
        validate_only: bool,
    ) -> Vec<Result<(), ApiError>> {
        let count = topics.len();
        each(count, self.request(CreatePartitions { topics, validate_only }).await)
    }

    /// One response for each of `alterations`, in order.
    pub async fn alter_configs(
        &self,
        alterations: Vec<ConfigAlteration>,
        validate_only: bool,
    ) -> Vec<Result<(), ApiError>> {
        let count = alterations.len();
        each(count, self.request(AlterConfigs { alterations, validate_only }).await)
    }

    /// Sets or deletes the credentials of users. One response for each of `changes`, in order, each
    /// of which is about one user.
    pub async fn alter_users(&self, changes: Vec<UserChange>) -> Vec<Result<(), ApiError>> {
        let count = changes.len();
        if changes.iter().any(|change| change.credential.is_some())
            && let Err(refused) = self.check_for_security("Users with passwords").await
        {
            return each(count, Err(refused));
        }
        each(count, self.request(AlterUsers { changes }).await)
    }

    /// Changes the metadata of tiered storage. One result for each of `changes`, in order.
    pub async fn change_tiering(&self, changes: Vec<TieringChange>) -> Vec<Result<(), ApiError>> {
        let count = changes.len();
        // Earlier releases cannot read the records. The feature that keeps them out is finalized
        // by itself only in a cluster of several nodes.
        if !self.image().compares_logs()
            && self.is_alone()
            && let Err(error) = self.request(RaiseRecoveryFeature {}).await
        {
            return each(count, Err(error));
        }
        if !self.image().compares_logs() {
            let why = "the object store cannot be used until all nodes run a release that supports \
                       it. Upgrade the remaining nodes";
            return each(count, Err(ApiError::new(ErrorCode::PolicyViolation, why)));
        }
        each(count, self.request(ChangeTiering { changes }).await)
    }

    /// Creates, renews or expires a delegation token, and returns its new expiry time.
    pub async fn alter_token(&self, change: TokenChange) -> Result<TimestampMs, ApiError> {
        if matches!(change, TokenChange::Create { .. }) {
            self.check_for_security("Delegation tokens").await?;
        }
        self.request(AlterToken { change }).await?
    }

    /// Adds ACLs. One response for each of `acls`, in order: whether it is new.
    pub async fn create_acls(&self, acls: Vec<Acl>) -> Vec<Result<bool, ApiError>> {
        let count = acls.len();
        if let Err(refused) = self.check_for_security("ACLs").await {
            return each(count, Err(refused));
        }
        each(count, self.request(CreateAcls { acls }).await)
    }

    /// Deletes the ACLs that match `filters`, and returns them for each filter, in order.
    pub async fn delete_acls(&self, filters: Vec<AclFilter>) -> Vec<Result<Vec<Acl>, ApiError>> {
        let count = filters.len();
        each(count, self.request(DeleteAcls { filters }).await)
    }

    /// A thousand producer ids that no producer was given before.
    pub async fn allocate_producer_ids(&self, broker: NodeId) -> Result<ProducerIdBlock, ApiError> {
        self.request(AllocateProducerIds { broker }).await
    }

    /// Skips all producer ids up to `seen`, which a log of this broker already contains.
    pub async fn skip_producer_ids(&self, seen: ProducerId) -> Result<(), ApiError> {
        if seen < self.image().next_producer_id {
            return Ok(());
        }
        self.request(SkipProducerIds { broker: self.node(), seen }).await
    }

    /// Raises the leader epochs of partitions above those in their logs.
    pub async fn skip_leader_epochs(
        &self,
        seen: Vec<(TopicId, PartitionIndex, LeaderEpoch)>,
    ) -> Result<(), ApiError> {
        self.request(SkipLeaderEpochs { seen }).await
    }

    /// Registers this node's broker, once its clock is right.
    pub fn register_broker(
        &self,
        registration: BrokerRegistration,
    ) -> BoxFuture<'_, Result<BrokerEpoch, ApiError>> {
        Box::pin(async move {
            wait_for_right_clock(&self.inner.node).await;
            match self.request(RegisterBroker { registration: registration.clone() }).await? {
                // The quorum admits one process for each id, so the other broker is this node's
                // earlier process, whose log directories are gone. A new controller would never
                // fence it,
                // because this process responds in its place.
                Err(ApiError { code: ErrorCode::DuplicateBrokerRegistration, .. }) => {
                    self.request(FenceBroker { broker: registration.id }).await?;
                    self.request(RegisterBroker { registration }).await?
                }
                registered => registered,
            }
        })
    }

    /// Changes where this node's broker is reached.
    pub async fn set_endpoints(
        &self,
        epoch: BrokerEpoch,
        endpoints: Vec<Endpoint>,
    ) -> Result<(), ApiError> {
        self.request(SetEndpoints { broker: self.node(), epoch, endpoints }).await?
    }

    /// Reports that a broker is ready to serve, or wants to shut down.
    pub async fn heartbeat(
        &self,
        heartbeat: BrokerHeartbeat,
    ) -> Result<BrokerHeartbeatResult, ApiError> {
        self.request(Heartbeat { heartbeat }).await?
    }

    /// Reports that a broker cannot use its replicas of `partitions` any more, because their log
    /// directory has failed.
    pub async fn lose_replicas(
        &self,
        broker: NodeId,
        epoch: BrokerEpoch,
        partitions: Vec<(TopicId, PartitionIndex)>,
    ) -> Result<(), ApiError> {
        self.request(LoseReplicas { broker, epoch, partitions }).await?
    }

    /// Moves the leadership of `partitions` away from a broker whose disk is full. Leaders do not
    /// wait for the broker's replicas until it has caught up again.
    pub async fn step_aside(
        &self,
        broker: NodeId,
        epoch: BrokerEpoch,
        partitions: Vec<(TopicId, PartitionIndex)>,
    ) -> Result<(), ApiError> {
        self.request(StepAside { broker, epoch, partitions }).await?
    }

    /// Changes the in-sync replicas of partitions that the caller leads.
    pub async fn alter_partitions(
        &self,
        request: AlterPartitions,
    ) -> Result<Vec<Result<PartitionState, ApiError>>, ApiError> {
        self.request(AlterIsr { request }).await?
    }

    /// Elects leaders of `partitions`, or of all.
    pub async fn elect_leaders(
        &self,
        kind: ElectionKind,
        partitions: Option<Vec<TopicPartition>>,
    ) -> Result<Vec<(TopicPartition, Result<(), ApiError>)>, ApiError> {
        self.request(ElectLeaders { kind, partitions }).await
    }

    /// Elects the replica with the longest log in each partition; whether each has got a leader.
    /// With `is_forced`, no absent replica is waited for.
    pub async fn elect_by_logs(
        &self,
        comparisons: Vec<LogComparison>,
        is_forced: bool,
    ) -> Result<Vec<bool>, ApiError> {
        self.request(ElectByLogs { comparisons, is_forced }).await
    }

    /// Moves partitions to other brokers, one response for each.
    pub async fn alter_reassignments(
        &self,
        wanted: Vec<Reassignment>,
        allow_factor_change: bool,
    ) -> Result<Vec<Result<(), ApiError>>, ApiError> {
        self.request(AlterReassignments { wanted, allow_factor_change }).await
    }

    /// Sets or removes client quotas. One response for each of `alterations`, in order.
    pub async fn alter_quotas(
        &self,
        alterations: Vec<QuotaAlteration>,
        validate_only: bool,
    ) -> Vec<Result<(), ApiError>> {
        let count = alterations.len();
        let sets = |it: &QuotaAlteration| it.values.iter().any(|(_, value)| value.is_some());
        let writes = !validate_only && alterations.iter().any(sets);
        if writes && let Err(refused) = self.check_releases("Quotas").await {
            return each(count, Err(refused));
        }
        each(count, self.request(AlterQuotas { alterations, validate_only }).await)
    }

    /// Whether [`Controller::update_features`] would accept `updates`, as the cluster is now.
    pub fn check_features<'a>(
        &'a self,
        updates: &'a [FeatureUpdate],
    ) -> BoxFuture<'a, Result<(), ApiError>> {
        Box::pin(async move {
            self.refresh().await?;
            decisions::update_features(&self.image(), updates).answer
        })
    }

    /// Sets levels of features, all or none. Each is named once.
    pub async fn update_features(&self, updates: Vec<FeatureUpdate>) -> Result<(), ApiError> {
        if decisions::update_features(&self.image(), &updates).records.is_empty() {
            return self.check_features(&updates).await;
        }
        self.check_releases("Feature updates").await?;
        self.request(UpdateFeatures { updates }).await?
    }

    /// How the quorum stands.
    pub fn quorum(&self) -> BoxFuture<'_, Result<QuorumView, ApiError>> {
        Box::pin(async move { self.inner.quorum.request(QuorumRequest::Describe).await })
    }

    /// Adds or removes a voter.
    pub fn change_voter(&self, change: VoterChange) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(async move {
            self.inner.quorum.request(QuorumRequest::Change(change)).await.map(|_| ())
        })
    }

    /// Unregisters a broker permanently. If its process has ended, it also stops being a voter: its
    /// vote would count forever, and no other member could replace it.
    pub fn unregister_broker(&self, broker: NodeId) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(async move {
            let is_member = |member: Member| member.role != MemberRole::Controller;
            match self.request(UnregisterBroker { broker }).await? {
                // The vote may still be there after an earlier try.
                Err(error)
                    if error.code == ErrorCode::BrokerIdNotRegistered
                        && self.inner.node.member(broker).is_some_and(is_member) => {}
                unregistered => unregistered?,
            }
            self.inner.quorum.request(QuorumRequest::Forget(broker)).await.map(|_| ())
        })
    }

    /// Forgets a controller whose process has ended, with its vote.
    pub async fn unregister_controller(&self, id: NodeId) -> Result<(), ApiError> {
        let refuse = |code, why: &str| Err(ApiError::new(code, format!("Node {id} {why}.")));
        self.refresh().await?;
        if self.inner.node.member(id).is_none_or(|member| member.role == MemberRole::Broker) {
            return refuse(
                ErrorCode::ControllerIdNotRegistered,
                "is not a controller of this cluster",
            );
        }
        if self.image().brokers.contains_key(&id) {
            return refuse(
                ErrorCode::InvalidRequest,
                "is also a broker. Unregister it as a broker instead",
            );
        }
        let left = self.inner.quorum.request(QuorumRequest::Forget(id)).await?.members;
        if left.iter().any(|member| member.node == id) {
            return refuse(ErrorCode::InvalidRequest, "is still running. Stop it first");
        }
        Ok(())
    }

    /// Waits until the image here names no broker as serving whose process has just ended, if
    /// another broker takes over soon.
    pub fn notice_dead_brokers(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.inner.dead_brokers.wait_until_replaced().await;
        })
    }
}

/// The responses of a decision, or its error once for each item of the request.
fn each<T>(
    count: usize,
    decided: Result<Vec<Result<T, ApiError>>, ApiError>,
) -> Vec<Result<T, ApiError>> {
    decided.unwrap_or_else(|error| (0..count).map(|_| Err(error.clone())).collect())
}
