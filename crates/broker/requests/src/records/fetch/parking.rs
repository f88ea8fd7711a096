//! Parked partitions (`partition/parked.rs`) in a follower's fetch: idle partitions are removed
//! from its plans, and a parked partition that changes joins the waiting fetch.

use super::plan::{Limits, Source};
use super::{Fetch, follower, sessions, sources_of};
use crate::RequestContext;

impl Fetch {
    /// Waits until a parked partition changes. Never completes if nothing is parked.
    pub(super) async fn parked_one_rings(&self) {
        match &self.session {
            // Boxed, or every consumer fetch would need space for this future.
            Some(session) => Box::pin(session.kept.parked.wait_for_change()).await,
            None => std::future::pending().await,
        }
    }

    /// The same fetch plus the parked partitions that have changed, for its remaining wait time.
    pub(super) fn with_unparked(&self, context: &RequestContext) -> Self {
        let session = self.session.as_ref().expect("only a session has parked partitions");
        let targets = sessions(context).unpark(session);
        let mut more = sources_of(context, &targets);
        // The fetch is not reported to these partitions: the follower may have abandoned it.
        follower::refuse_unknown(&mut more);
        let (mut plan, mut sources) = (self.plan.clone(), self.sources.clone());
        plan.targets.extend(targets);
        sources.extend(more);
        let max_wait = session.deadline.since(context.broker.clock.monotonic());
        let held_back = follower::held_back(&context.broker.partitions, session.follower, &sources);
        Self {
            plan,
            sources,
            held_back,
            limits: Limits { max_wait, ..self.limits },
            follower: self.follower,
            session: self.session.clone(),
            selector: None,
            memory: self.memory.clone(),
        }
    }

    /// Parks idle partitions after a response; `included` marks the partitions that it contained.
    pub(super) fn park_silent(&self, context: &RequestContext, included: &[bool]) {
        let Some(session) = &self.session else { return };
        let all = self.plan.targets.iter().zip(&self.sources).zip(included);
        let silent = all.filter_map(|(((key, target), source), is_included)| match source {
            // A partition with more records, committed or not, would be unparked immediately.
            Source::Here(partition)
                if !is_included
                    && partition.high_watermark() == target.offset
                    && partition.log().log_end_offset() == target.offset =>
            {
                Some((key, partition))
            }
            _ => None,
        });
        sessions(context).park(session, silent);
    }
}
