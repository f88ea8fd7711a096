//! The permission flags of `gofka user add`, and the ACLs that they stand for. The console sends
//! the same fields as JSON.

use clap::Args;
use gofka_auth::authorizer::{Acl, CLUSTER_NAME, Operation, ResourceType, WILDCARD};
use gofka_auth::principal::Principal;
use serde::Deserialize;

use crate::acls;

/// What a new user may do.
#[derive(Args, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub struct Permissions {
    /// The topics that --read and --write apply to
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    pub(crate) topics: Vec<String>,
    /// The consumer groups that the user may use
    #[arg(long, value_name = "NAME,...", value_delimiter = ',', requires = "read")]
    pub groups: Vec<String>,
    /// The transactional ids that the user may use
    #[arg(long, value_name = "NAME,...", value_delimiter = ',', requires = "write")]
    pub(crate) transactional_ids: Vec<String>,
    /// The shared schema subjects that only this user and other owners may change, such as
    /// shop/money.proto or 'com.shop.*'
    ///
    /// This is a Write permission on the topics with these names. A subject such as orders-value
    /// follows its topic, and needs no entry here.
    #[arg(long, value_name = "NAME,...", value_delimiter = ',', conflicts_with = "admin")]
    pub(crate) subjects: Vec<String>,
    /// Allow the user to read the topics
    #[arg(long, requires = "topics")]
    pub read: bool,
    /// Allow the user to write to the topics and to create them
    #[arg(long, requires = "topics")]
    pub(crate) write: bool,
    /// Allow the user to read metrics (Describe permission on the cluster); also creates
    /// metrics.token for Prometheus
    #[arg(long)]
    pub metrics: bool,
    /// Allow the user to do everything, including managing users, ACLs and settings
    #[arg(long, conflicts_with = "topics")]
    pub(crate) admin: bool,
}

impl Permissions {
    /// The permissions for the audit log. The lists come last, because long lines are cut.
    pub fn summary(&self) -> String {
        let Self { topics, groups, transactional_ids, subjects, read, write, metrics, admin } =
            self;
        format!(
            "admin: {admin}, metrics: {metrics}, read: {read}, write: {write}, topics: {topics:?}, \
             groups: {groups:?}, transactional IDs: {transactional_ids:?}, subjects: {subjects:?}"
        )
    }

    /// The ACLs that grant these permissions. If the broker `is_old`, writing needs one more ACL.
    pub fn acls(&self, user: &str, is_old: bool) -> Result<Vec<Acl>, String> {
        use Operation::{All, Create, Describe, IdempotentWrite, Read, Write};
        let Self { topics, groups, transactional_ids, subjects, read, write, metrics, admin } =
            self;
        if !topics.is_empty() && !read && !write {
            return Err("--topics requires --read, --write or both".to_owned());
        }
        // Clap checks these for the command, but not for the console.
        if *admin && !topics.is_empty() {
            return Err("an administrator may use all topics; do not list any".to_owned());
        }
        if topics.is_empty() && (*read || *write) {
            return Err("reading and writing require at least one topic".to_owned());
        }
        if (!groups.is_empty() && !read) || (!transactional_ids.is_empty() && !write) {
            return Err("groups require reading, and transactional IDs require writing".to_owned());
        }
        if topics
            .iter()
            .chain(groups)
            .chain(transactional_ids)
            .chain(subjects)
            .any(String::is_empty)
        {
            return Err("a list of names contains an empty name".to_owned());
        }
        let principal = Principal::user(user.to_owned()).to_string();
        let mut acls: Vec<Acl> = Vec::new();
        let mut allow = |operations: &[Operation], kind: ResourceType, names: &[String]| {
            let of_name = |name: &String| acls::allowing(&principal, operations, kind, name);
            acls.extend(names.iter().flat_map(of_name));
        };
        if *admin {
            for kind in [ResourceType::Topic, ResourceType::Group, ResourceType::TransactionalId] {
                allow(&[All], kind, &[WILDCARD.to_owned()]);
            }
            allow(&[All], ResourceType::Cluster, &[CLUSTER_NAME.to_owned()]);
        }
        if *metrics {
            allow(&[Describe], ResourceType::Cluster, &[CLUSTER_NAME.to_owned()]);
        }
        if *read {
            allow(&[Read, Describe], ResourceType::Topic, topics);
            allow(&[Read], ResourceType::Group, groups);
        }
        if *write {
            allow(&[Write, Describe, Create], ResourceType::Topic, topics);
            allow(&[Write, Describe], ResourceType::TransactionalId, transactional_ids);
            if is_old {
                allow(&[IdempotentWrite], ResourceType::Cluster, &[CLUSTER_NAME.to_owned()]);
            }
        }
        allow(&[Write], ResourceType::Topic, subjects);
        // Reading and writing have one ACL in common.
        acls.sort();
        acls.dedup();
        Ok(acls)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_user_may_do_what_its_programs_need() {
        let names = |text: &str| text.split(',').map(str::to_owned).collect::<Vec<_>>();
        let all = Permissions {
            topics: names("a,b*"),
            groups: names("g"),
            transactional_ids: names("t"),
            subjects: Vec::new(),
            read: true,
            write: true,
            metrics: false,
            admin: false,
        };
        let shown = |rights: &Permissions, is_old: bool| {
            let acls = rights.acls("ann", is_old).unwrap();
            assert!(acls.iter().all(|acl| acl.principal == "User:ann"));
            let shown = acls.iter().map(|acl| format!("{} {:?}", acl.resource_name, acl.operation));
            shown.collect::<Vec<_>>().join(", ")
        };
        let both = "a Read, a Write, a Create, a Describe, b Read, b Write, b Create, b Describe";
        assert_eq!(shown(&all, false), format!("{both}, g Read, t Write, t Describe"));
        let old = format!("{both}, g Read, kafka-cluster IdempotentWrite, t Write, t Describe");
        assert_eq!(shown(&all, true), old);
        let reads = Permissions { write: false, transactional_ids: Vec::new(), ..all };
        let expected = "a Read, a Describe, b Read, b Describe, g Read";
        assert_eq!(shown(&reads, false), expected);
        let owner = Permissions { subjects: names("shop/*"), ..Permissions::default() };
        assert_eq!(shown(&owner, false), "shop/ Write");
        let unclear = Permissions { read: false, ..reads };
        assert!(unclear.acls("ann", false).is_err());
    }
}
