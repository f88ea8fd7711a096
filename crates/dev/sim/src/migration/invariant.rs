//! **Invariant:** if a planned cut-over succeeds with nothing accepted as missing, this cluster has
//! every committed record, offset, job, schema and permission of its topics that the source has.
//!
//! It compares the models themselves, and uses nothing of the readiness check.

use gofka_core::topic_name::SCHEMAS;
use gofka_mirror::PendingCutOver;
use gofka_mirror::local_state::View;

use super::source::{QUEUE, Source, write_acl};
use super::target::Target;

/// `before` is the metadata just before the cut-over became final.
pub(super) fn check(
    source: &Source,
    target: &Target,
    before: &View,
    cut_over: &PendingCutOver,
) -> Result<(), String> {
    let after = target.view();
    for (name, theirs) in &source.topics {
        let moves = cut_over.includes(name) && !before.has_moved(name);
        let ours = target.log(name);
        let is_whole = ours.is_some_and(|ours| ours.id == theirs.id && ours.end == theirs.end);
        if (moves || *name == SCHEMAS) && !is_whole {
            return Err(format!("the source has {theirs:?} of {name}, and the copy has {ours:?}"));
        }
        if !moves {
            continue;
        }
        if !after.has_moved(name) {
            return Err(format!("{name} has stayed behind"));
        }
        if theirs.open.is_some() {
            return Err(format!("a transaction in {name} is aborted, which the source can commit"));
        }
        for ((group, _), offset) in source.offsets.iter().filter(|((_, topic), _)| topic == name) {
            let here = target.offset(group, name);
            if here != Some(*offset) {
                return Err(format!("{group} is at {offset} of {name}, and here at {here:?}"));
            }
            let settings = after.group_settings.get(QUEUE).cloned().unwrap_or_default();
            if *group == QUEUE && settings != source.queue_settings {
                return Err(format!("the queue has the settings {settings:?} here"));
            }
        }
        let acl = write_acl(name);
        if source.acls.contains(&acl) && !target.image.acls.contains(&acl) {
            return Err(format!("the producers of {name} are locked out"));
        }
    }
    Ok(())
}
