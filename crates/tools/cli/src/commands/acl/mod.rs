//! `gofka acl`: creates, lists and deletes ACLs, and explains a user's permissions.

mod enforce;
mod explain;

use std::net::{IpAddr, Ipv4Addr};

use clap::{Args, Subcommand};
use gofka_admin::acls::{self, check_operations, host, operation, principal};
use gofka_admin::{Result, acl_effect, security};
use gofka_auth::authorizer::{
    AclFilter, CLUSTER_NAME, Operation, PatternFilter, Permission, ResourceType, WILDCARD,
};
use gofka_client::blocking::Client;

use crate::{Stop, Subcommands, confirm, output, say};
use explain::Query;

#[derive(Subcommand, Debug)]
pub(crate) enum Action {
    /// Create ACLs that allow or deny operations
    ///
    /// A user with a password may do only what an ACL allows. For other clients, see gofka acl
    /// enforce. A deny ACL applies to all clients, and takes precedence over all allow ACLs.
    ///
    /// Example: gofka acl add ann --allow read,describe --topic 'orders.*'
    Add {
        /// The user, such as ann or User:ann; * means all users
        #[arg(value_parser = principal)]
        principal: String,
        #[command(flatten)]
        says: Operations,
        #[command(flatten)]
        resource: Resource,
        /// Apply the ACLs only to clients that connect from this address or network
        #[arg(long, value_name = "ADDRESS", value_parser = host, default_value = WILDCARD)]
        #[arg(hide_default_value = true)]
        host: String,
    },
    /// List ACLs
    ///
    /// With a resource name, the command lists only the ACLs that were created for exactly that
    /// name. For example, `--topic '*'` lists only the ACLs on the wildcard resource. Use `gofka
    /// acl explain` to see which permissions apply to a resource.
    ///
    /// Example: gofka acl list --topic orders
    List {
        #[command(flatten)]
        filter: Filter,
    },
    /// Delete ACLs and list the deleted ones
    ///
    /// Example: gofka acl remove --principal ann --topic orders --yes
    Remove {
        #[command(flatten)]
        filter: Filter,
        /// Do not ask for confirmation; required when there is no terminal
        #[arg(short, long)]
        yes: bool,
    },
    /// Require an allow ACL of clients with a certificate and of unauthenticated clients too
    ///
    /// Without this command or authorizer.class.name, such clients may read, write and delete every
    /// topic that no deny ACL names. Create their ACLs first. The principal of an unauthenticated
    /// client is ANONYMOUS. The command applies to all nodes, and to existing connections. Nodes
    /// that run 0.5.0 or earlier can then no longer start.
    ///
    /// Example: gofka acl enforce --yes
    Enforce {
        /// Stop requiring allow ACLs of these clients
        #[arg(long)]
        off: bool,
        /// Do not ask for confirmation; required when there is no terminal
        #[arg(short, long)]
        yes: bool,
    },
    /// Show whether a user is allowed to perform an operation, and why
    ///
    /// A Gofka node decides as for a real request, for each of its listeners. If the listeners
    /// differ, the command prints a row for each result.
    ///
    /// Example: gofka acl explain ann read --group billing
    Explain {
        /// The user, such as ann
        #[arg(value_parser = principal)]
        user: String,
        /// The operation, such as read
        #[arg(value_parser = operation)]
        operation: Operation,
        /// The topic; the same as --topic
        #[arg(value_name = "TOPIC", conflicts_with = "Resource")]
        name: Option<String>,
        #[command(flatten)]
        resource: Resource,
        /// The address that the user's clients connect from [default: any address]
        #[arg(long, value_name = "ADDRESS")]
        host: Option<IpAddr>,
    },
}

/// The operations to allow or deny.
#[derive(Args, Debug)]
#[group(required = true, multiple = false)]
pub(crate) struct Operations {
    /// The operations to allow, such as read,write
    #[arg(long, value_name = "OPERATION,...", value_delimiter = ',', value_parser = operation)]
    allow: Vec<Operation>,
    /// The operations to deny
    #[arg(long, value_name = "OPERATION,...", value_delimiter = ',', value_parser = operation)]
    deny: Vec<Operation>,
}

/// The resource of an ACL.
#[derive(Args, Debug)]
#[group(multiple = false)]
pub(crate) struct Resource {
    /// The topic name; for add, list and remove, a name that ends in * is a prefix, and * alone is
    /// the wildcard resource
    #[arg(long, value_name = "NAME")]
    topic: Option<String>,
    /// A group; * works as for --topic
    #[arg(long, value_name = "NAME")]
    group: Option<String>,
    /// A transactional ID; * works as for --topic
    #[arg(long, value_name = "NAME")]
    transactional_id: Option<String>,
    /// The cluster resource
    #[arg(long)]
    cluster: bool,
}

/// Selects the ACLs that match all given flags.
#[derive(Args, Debug)]
pub(crate) struct Filter {
    /// Only ACLs of this user; * selects the ACLs that apply to all users
    #[arg(long, value_name = "NAME", value_parser = principal)]
    principal: Option<String>,
    /// Only ACLs for this operation, such as read
    #[arg(long, value_parser = operation)]
    operation: Option<Operation>,
    /// Only ACLs for this client address; * selects the ACLs that apply to any address
    #[arg(long, value_name = "ADDRESS", value_parser = host)]
    host: Option<String>,
    #[command(flatten)]
    resource: Resource,
}

impl Subcommands<Action> {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let mut client = self.cluster.access()?.connect()?;
        match self.action {
            Action::Add { principal, says, resource, host } => {
                Ok(add(&mut client, &principal, &says, &resource, &host)?)
            }
            Action::List { filter } => {
                self.output.print_found(&acls::table(&acls::find(&mut client, &filter.acls())?))
            }
            Action::Remove { filter, yes } => {
                let filter = filter.acls();
                if filter == AclFilter::default() {
                    let why = "select the ACLs to delete with --principal, --operation, --host or \
                               a resource flag such as --topic";
                    return Err(Stop::from(why));
                }
                let found = acls::find(&mut client, &filter)?;
                if found.is_empty() {
                    let why = "no ACL matches the given flags; gofka acl list shows all ACLs";
                    return Err(Stop::from(why));
                }
                let table = output::table(&acls::table(&found));
                confirm::deletion(yes, || Ok(format!("{table}Delete these ACLs permanently?")))?;
                self.output.print(&acls::table(&acls::delete(&mut client, &filter)?))
            }
            Action::Enforce { off, yes } => enforce::run(&mut client, !off, yes),
            Action::Explain { user, operation, name, mut resource, host } => {
                resource.topic = name.or(resource.topic);
                let (resource_type, name) = resource.needed()?;
                if name.ends_with(WILDCARD) {
                    let why = "gofka acl explain requires the name of one resource, without a * at \
                               the end";
                    return Err(Stop::from(why));
                }
                let question = Query {
                    user: user.strip_prefix("User:").unwrap_or(&user),
                    // The default is an address that no ACL names specifically.
                    host: host.unwrap_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED)),
                    operation,
                    resource_type,
                    name,
                };
                explain::explain(&mut client, question, self.output)
            }
        }
    }
}

fn add(
    client: &mut Client,
    principal: &str,
    says: &Operations,
    resource: &Resource,
    host: &str,
) -> Result<()> {
    let (resource_type, name) = resource.needed()?;
    let (permission, operations) = if says.deny.is_empty() {
        (Permission::Allow, &says.allow)
    } else {
        (Permission::Deny, &says.deny)
    };
    check_operations(resource_type, operations)?;
    let mut acls = acls::allowing(principal, operations, resource_type, name);
    for acl in &mut acls {
        acl.permission = permission;
        host.clone_into(&mut acl.host);
    }
    acls::create(client, &acls)?;

    let access = security::visible_status(client.any()).and_then(|status| status.access);
    let no_effect = access.map(|access| acl_effect::warnings(client, &access, &acls, &[]));
    let no_effect = no_effect.unwrap_or_default();
    for warning in acls.first().and_then(acls::misleading_name).into_iter().chain(no_effect) {
        say(&format!("gofka: warning: {warning}"));
    }
    Ok(())
}

impl Resource {
    /// The type and name of the resource, if one was specified.
    fn named(&self) -> Option<(ResourceType, &str)> {
        let all = [
            (ResourceType::Topic, self.topic.as_deref()),
            (ResourceType::Group, self.group.as_deref()),
            (ResourceType::TransactionalId, self.transactional_id.as_deref()),
            (ResourceType::Cluster, self.cluster.then_some(CLUSTER_NAME)),
        ];
        all.into_iter().find_map(|(resource_type, name)| Some((resource_type, name?)))
    }

    /// Like `named`, but fails if no resource was specified.
    fn needed(&self) -> Result<(ResourceType, &str)> {
        let why =
            "a resource is required; specify --topic, --group, --transactional-id or --cluster";
        Ok(self.named().ok_or_else(|| why.to_owned())?)
    }
}

impl Filter {
    fn acls(self) -> AclFilter {
        let mut filter = AclFilter {
            principal: self.principal,
            host: self.host,
            operation: self.operation,
            ..AclFilter::default()
        };
        if let Some((resource_type, name)) = self.resource.named() {
            let (pattern_type, name) = acls::pattern(name);
            filter.resource_type = Some(resource_type);
            filter.pattern = PatternFilter::Is(pattern_type);
            filter.resource_name = Some(name.to_owned());
        }
        filter
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_principals_and_hosts_get_kafkas_spelling() {
        for (text, expected) in [
            ("read", Some(Operation::Read)),
            ("DESCRIBE_CONFIGS", Some(Operation::DescribeConfigs)),
            ("idempotent-write", Some(Operation::IdempotentWrite)),
            ("reed", None),
        ] {
            assert_eq!(operation(text).ok(), expected, "{text}");
        }
        assert!(
            operation("").unwrap_err().message.starts_with("expected one of [All, Read, Write, ")
        );
        for (text, expected) in [
            ("ann", Some("User:ann")),
            ("User:CN=ann,O=Tea", Some("User:CN=ann,O=Tea")),
            ("user:ann", Some("User:ann")),
            ("tea:ann", Some("User:tea:ann")),
            ("*", Some("User:*")),
            ("User:", None),
            ("", None),
        ] {
            assert_eq!(principal(text).ok().as_deref(), expected, "{text}");
        }
        for (text, expected) in [
            ("10.0.0.1", Some("10.0.0.1")),
            ("2001:db8::1", Some("2001:db8:0:0:0:0:0:1")),
            ("*", Some("*")),
            ("10.0.0.0/8", Some("10.0.0.0/8")),
            ("10.0.0.0/33", None),
        ] {
            assert_eq!(host(text).ok().as_deref(), expected, "{text}");
        }
    }
}
