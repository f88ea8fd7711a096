//! Deliberate faults in the simulator's own code, each of which the invariants must find.

/// One fault, switched on for a whole world.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Mutation {
    /// A leader commits what it has appended, whatever its followers have.
    EarlyHighWatermark,
    /// A produce with `acks=all` is acknowledged before the ISR has it.
    AcknowledgedWhenAppended,
    /// A leader writes in the epoch of the one before it.
    OldEpochIsWritten,
    /// A leader does not compare a follower's log with its own.
    LogsAreNotCompared,
    /// A leader takes a follower's fetch of another epoch for one of its own.
    EpochsAreNotChecked,
    /// In `fsync` mode too, what is in memory counts as safe.
    UnsyncedIsSafe,
    /// A voter votes for every candidate.
    ForgottenVote,
    /// A coordinator responds before its records are committed.
    CoordinatorsAnswerEarly,
    /// A follower that lost its process continues with its old registration (KIP-903).
    OldRegistration,
    /// Transactional records are appended without verifying the transaction.
    NobodyAsksForTransactions,
    /// A `read_committed` consumer gets records of open transactions.
    OpenTransactionsAreRead,
    /// Compaction removes tombstones before their time.
    TombstonesGoEarly,
    /// A node responds to a client before its own metadata has the decision.
    ToldBeforeItIsKnown,
    /// A new leader reports the end offset before it knows the previous leader's high watermark.
    UnknownEndIsTold,
    /// An isolated leader keeps reporting the end offset.
    IsolatedLeadersAnswer,
    /// The locks of a share group end half-way.
    LocksEndEarly,
    /// An acknowledgement in a share group succeeds before the coordinator has stored it.
    AcknowledgedBeforeWritten,
    /// A record is archived as soon as its dead letter is sent.
    DeadLettersAreNotAwaited,
    /// A coordinator assumes that a member of a streams group has revoked its tasks.
    RevocationsAreNotAwaited,
    /// A replica that was restored from a snapshot of the running node leads without a comparison.
    SnapshotsAreTrusted,
    /// The same after a restore from a copy of the stopped node.
    StoppedCopiesAreTrusted,
    /// The same after recovery has truncated a corrupt batch.
    CorruptTailsAreTrusted,
    /// A voter that was restored from a copy votes, whatever the others have seen of it.
    RestoredVotersVote,
    /// The only voter leads without asking whether a learner has newer metadata.
    TheOnlyVoterIsTrusted,
    /// A broker renews its lease when most voters refuse its connections.
    RefusalsExtendTheLease,
    /// The schema registry responds before its records are committed.
    SchemaIdsAreToldEarly,
    /// A permanent delete of a schema does not write the record with the highest id.
    HighestIdIsNotWritten,
    /// The schema registry serves lookups although another node may lead `_schemas` by now.
    IsolatedRegistriesAnswer,
    /// An upload is committed although the leader epoch has changed since it was planned.
    CommitsIgnoreTheEpoch,
    /// An upload is committed although another one was committed since it was planned.
    CommitsIgnoreTheVersion,
    /// A leader does not notice that the store has changed a byte of its upload.
    UploadsAreNotReadBack,
    /// A sweep deletes the objects that a leader has uploaded and not committed yet.
    SweepsIgnoreUploads,
    /// A sweep takes every object for an upload that may still be committed.
    SweepsKeepEverything,
    /// A leader removes segments as soon as it has uploaded them.
    SegmentsAreRemovedBeforeTheCommit,
    /// A follower acknowledges streamed records before their sync, in `fsync` mode too.
    StreamsAcknowledgeUnsynced,
    /// A follower appends streamed records although earlier ones have not arrived.
    GapsInStreamsAreIgnored,
    /// A partition waits for a node that stays down, although two in-sync replicas are back.
    WaitsAreUnlimited,
    /// There is no gap before a block of producer ids, although the metadata may forget a block.
    ProducerIdsHaveNoGaps,
    /// A new replica of a compacted log takes its first batch for the log start offset.
    CopiesStartAtTheirFirstBatch,
    /// A leader ignores that the controller has marked a follower as slow.
    SlowBrokersRejoin,
    /// The balancer does not learn that the disk of a move's target is full.
    FullDisksAreNotReported,
    /// A topic switches to `fsync` without a new leader epoch.
    SwitchesToFsyncKeepTheEpoch,
}

impl Mutation {
    /// All of them.
    pub const ALL: [Self; 42] = [
        Self::EarlyHighWatermark,
        Self::AcknowledgedWhenAppended,
        Self::OldEpochIsWritten,
        Self::LogsAreNotCompared,
        Self::EpochsAreNotChecked,
        Self::UnsyncedIsSafe,
        Self::ForgottenVote,
        Self::CoordinatorsAnswerEarly,
        Self::OldRegistration,
        Self::NobodyAsksForTransactions,
        Self::OpenTransactionsAreRead,
        Self::TombstonesGoEarly,
        Self::ToldBeforeItIsKnown,
        Self::UnknownEndIsTold,
        Self::IsolatedLeadersAnswer,
        Self::LocksEndEarly,
        Self::AcknowledgedBeforeWritten,
        Self::DeadLettersAreNotAwaited,
        Self::RevocationsAreNotAwaited,
        Self::SnapshotsAreTrusted,
        Self::StoppedCopiesAreTrusted,
        Self::CorruptTailsAreTrusted,
        Self::RestoredVotersVote,
        Self::TheOnlyVoterIsTrusted,
        Self::RefusalsExtendTheLease,
        Self::SchemaIdsAreToldEarly,
        Self::HighestIdIsNotWritten,
        Self::IsolatedRegistriesAnswer,
        Self::CommitsIgnoreTheEpoch,
        Self::CommitsIgnoreTheVersion,
        Self::UploadsAreNotReadBack,
        Self::SweepsIgnoreUploads,
        Self::SweepsKeepEverything,
        Self::SegmentsAreRemovedBeforeTheCommit,
        Self::StreamsAcknowledgeUnsynced,
        Self::GapsInStreamsAreIgnored,
        Self::WaitsAreUnlimited,
        Self::ProducerIdsHaveNoGaps,
        Self::CopiesStartAtTheirFirstBatch,
        Self::SlowBrokersRejoin,
        Self::FullDisksAreNotReported,
        Self::SwitchesToFsyncKeepTheEpoch,
    ];

    /// Whether the fault is in the schema registry, so that its worlds must have one.
    pub(crate) const fn is_in_registry(self) -> bool {
        matches!(
            self,
            Self::SchemaIdsAreToldEarly
                | Self::HighestIdIsNotWritten
                | Self::IsolatedRegistriesAnswer
        )
    }

    /// Whether the fault is in tiered storage, so that its worlds must use that.
    pub(crate) const fn is_in_tiering(self) -> bool {
        matches!(
            self,
            Self::CommitsIgnoreTheEpoch
                | Self::CommitsIgnoreTheVersion
                | Self::UploadsAreNotReadBack
                | Self::SweepsIgnoreUploads
                | Self::SweepsKeepEverything
                | Self::SegmentsAreRemovedBeforeTheCommit
        )
    }

    /// The names of the invariants that are there to find it.
    pub const fn found_by(self) -> &'static [&'static str] {
        match self {
            Self::EarlyHighWatermark => &["in-sync replicas hold what is committed"],
            Self::AcknowledgedWhenAppended => {
                &["what is acknowledged is committed, where it is said to be"]
            }
            Self::OldEpochIsWritten | Self::LogsAreNotCompared => {
                &["replicas agree on what is committed"]
            }
            Self::EpochsAreNotChecked => &[
                "replicas agree on what is committed",
                "in-sync replicas hold what is committed",
                "what was acknowledged is kept",
                "the ends are found where they are read",
            ],
            Self::StreamsAcknowledgeUnsynced => &["followers acknowledge only synced records"],
            Self::GapsInStreamsAreIgnored => {
                &["replicas agree on what is committed", "in-sync replicas hold what is committed"]
            }
            Self::UnsyncedIsSafe
            | Self::SnapshotsAreTrusted
            | Self::StoppedCopiesAreTrusted
            | Self::CorruptTailsAreTrusted => &["what was acknowledged is kept"],
            Self::ForgottenVote | Self::RestoredVotersVote | Self::TheOnlyVoterIsTrusted => {
                &["metadata is agreed upon"]
            }
            Self::WaitsAreUnlimited => &["a partition waits only as long as it must"],
            Self::ProducerIdsHaveNoGaps => &["a producer id is given once"],
            Self::CopiesStartAtTheirFirstBatch => &["only tiering raises a log start offset"],
            Self::SlowBrokersRejoin => &["a slow broker stays out of the ISR"],
            Self::FullDisksAreNotReported => &["no move waits for a full disk"],
            Self::SwitchesToFsyncKeepTheEpoch => &["a switch to fsync applies to all replicas"],
            Self::RefusalsExtendTheLease => &["a lease ends behind a firewall"],
            Self::CoordinatorsAnswerEarly => &["committed offsets do not go back"],
            Self::OldRegistration => {
                &["nobody reads ahead of the high watermark", "what was acknowledged is kept"]
            }
            Self::NobodyAsksForTransactions | Self::OpenTransactionsAreRead => {
                &["what is aborted is not shown"]
            }
            Self::TombstonesGoEarly => &["compaction keeps what counts"],
            Self::LocksEndEarly => &["one lock on each record"],
            Self::AcknowledgedBeforeWritten => &["what a queue is done with stays so"],
            Self::DeadLettersAreNotAwaited => &["a queue loses nothing"],
            Self::RevocationsAreNotAwaited => &["one holder of each task"],
            Self::SchemaIdsAreToldEarly
            | Self::HighestIdIsNotWritten
            | Self::IsolatedRegistriesAnswer => &["a schema keeps its id"],
            Self::CommitsIgnoreTheEpoch | Self::SweepsIgnoreUploads => &["objects in use are kept"],
            Self::CommitsIgnoreTheVersion => {
                &["objects in use are kept", "committed objects match the log"]
            }
            Self::UploadsAreNotReadBack => &["committed objects match the log"],
            Self::SweepsKeepEverything => &["no orphan is left"],
            Self::SegmentsAreRemovedBeforeTheCommit => {
                &["records are uploaded before they are removed"]
            }
            Self::ToldBeforeItIsKnown => &["you read what you wrote"],
            Self::UnknownEndIsTold | Self::IsolatedLeadersAnswer => {
                &["the ends are found where they are read"]
            }
        }
    }
}
