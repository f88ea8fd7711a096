//! The invariants, one file each. An invariant gets every fact before the history does, and is
//! called again at the end.

mod aborted_is_not_shown;
mod accepted_or_dead_letter;
mod acknowledged_as_stored;
mod acknowledged_is_kept;
mod all_or_nothing;
mod committed_offsets;
mod compaction_keeps;
mod copied_exactly_once;
mod disks_keep_what_is_synced;
mod done_stays_done;
mod eligible_leaders;
mod every_task_runs;
mod everyone_reads_the_same;
mod fenced_producers;
mod followers_sync_first;
mod found_at_the_ends;
mod found_by_time;
mod in_sync_replicas_hold;
mod leases_end;
mod linearizable_names;
mod log_starts;
mod metadata_is_agreed_upon;
mod moves_avoid_full_disks;
mod moves_keep_min_insync;
mod no_cycles;
mod no_orphans;
mod no_value_twice;
mod nobody_reads_ahead;
mod nothing_passed_over;
mod objects_in_use_are_kept;
mod objects_match_the_log;
mod offsets_rise_in_time;
mod one_holder;
mod one_leader;
mod one_lock;
mod one_owner;
mod order_of_sending;
mod producer_ids;
mod read_your_writes;
mod replicas_agree;
mod schema_ids;
mod slow_brokers_stay_out;
mod switches_to_fsync;
mod topics_before_tasks;
mod uploaded_before_removed;
mod waits_end;

use crate::fact::Fact;
use crate::history::History;

/// The result of an invariant: success, or a description of the violation.
pub(crate) type CheckResult = Result<(), String>;

pub(crate) trait Invariant {
    /// The invariant's name.
    fn name(&self) -> &'static str;

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult;

    /// All faults are repaired, and everything has come to rest.
    fn finish(&mut self, _history: &History) -> CheckResult {
        Ok(())
    }
}

pub(crate) fn all() -> Vec<Box<dyn Invariant>> {
    vec![
        Box::new(aborted_is_not_shown::AbortedIsNotShown::default()),
        Box::new(accepted_or_dead_letter::AcceptedOrDeadLetter::default()),
        Box::new(acknowledged_as_stored::AcknowledgedAsStored),
        Box::new(acknowledged_is_kept::AcknowledgedIsKept::default()),
        Box::new(all_or_nothing::AllOrNothing::default()),
        Box::new(committed_offsets::CommittedOffsets::default()),
        Box::new(compaction_keeps::CompactionKeeps),
        Box::new(copied_exactly_once::CopiedExactlyOnce::default()),
        Box::new(disks_keep_what_is_synced::DisksKeepWhatIsSynced),
        Box::new(done_stays_done::DoneStaysDone::default()),
        Box::new(eligible_leaders::EligibleLeaders::default()),
        Box::new(every_task_runs::EveryTaskRuns::default()),
        Box::new(everyone_reads_the_same::EveryoneReadsTheSame),
        Box::new(fenced_producers::FencedProducers::default()),
        Box::new(followers_sync_first::FollowersSyncFirst),
        Box::new(found_at_the_ends::FoundAtTheEnds::default()),
        Box::new(found_by_time::FoundByTime),
        Box::new(in_sync_replicas_hold::InSyncReplicasHold),
        Box::new(leases_end::LeasesEnd::default()),
        Box::new(linearizable_names::LinearizableNames::default()),
        Box::new(log_starts::LogStarts),
        Box::new(metadata_is_agreed_upon::MetadataIsAgreedUpon::default()),
        Box::new(moves_avoid_full_disks::MovesAvoidFullDisks),
        Box::new(moves_keep_min_insync::MovesKeepMinInsync),
        Box::new(no_cycles::NoCycles::default()),
        Box::new(no_orphans::NoOrphans),
        Box::new(no_value_twice::NoValueTwice::default()),
        Box::new(nobody_reads_ahead::NobodyReadsAhead::default()),
        Box::new(nothing_passed_over::NothingPassedOver::default()),
        Box::new(objects_in_use_are_kept::ObjectsInUseAreKept::default()),
        Box::new(objects_match_the_log::ObjectsMatchTheLog),
        Box::new(offsets_rise_in_time::OffsetsRiseInTime::default()),
        Box::new(one_holder::OneHolder::default()),
        Box::new(one_leader::OneLeader::default()),
        Box::new(one_lock::OneLock::default()),
        Box::new(one_owner::OneOwner::default()),
        Box::new(order_of_sending::OrderOfSending::default()),
        Box::new(producer_ids::ProducerIds::default()),
        Box::new(read_your_writes::ReadYourWrites::default()),
        Box::new(replicas_agree::ReplicasAgree::default()),
        Box::new(schema_ids::SchemaIds::default()),
        Box::new(slow_brokers_stay_out::SlowBrokersStayOut::default()),
        Box::new(switches_to_fsync::SwitchesToFsync::default()),
        Box::new(topics_before_tasks::TopicsBeforeTasks),
        Box::new(uploaded_before_removed::UploadedBeforeRemoved),
        Box::new(waits_end::WaitsEnd::default()),
    ]
}

/// Fails with this description unless the condition is true.
fn holds(is_so: bool, otherwise: impl FnOnce() -> String) -> CheckResult {
    if is_so { Ok(()) } else { Err(otherwise()) }
}
