//! The flags of a run, and what it finds out once about its caller and the cluster.

use gofka_auth::principal::Principal;
use gofka_client::blocking::Client;
use gofka_core::security::ClientKind;

use super::difference::Allowed;
use super::file::ClusterFile;
use crate::{ConnectionSettings, Result, fail, security};

/// What the user has asked for with flags.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    pub allowed: Allowed,
    /// Whether the users, ACLs and quotas that the file does not name are removed.
    pub prunes: bool,
    /// Whether the plan is only shown. It then leaves out what it may not compare.
    pub is_dry_run: bool,
}

/// What stays the same for all comparisons of one run.
pub(super) struct Context {
    pub(super) options: Options,
    /// The principal of the command, unless it is a node's owner or is not known.
    pub(super) caller: Option<String>,
    /// The clients that need no Allow ACL, so that each Deny ACL takes access from them.
    pub(super) unrestricted: Vec<ClientKind>,
    /// The cluster has no topics, and so neither records to lose nor clients to lock out.
    pub(super) is_new_cluster: bool,
}

impl Context {
    pub(super) fn new(
        access: &ConnectionSettings,
        client: &mut Client,
        file: &ClusterFile,
        options: Options,
    ) -> Result<Self> {
        let login = access.credentials.as_ref();
        let mut caller = login.map(|login| Principal::user(login.user.clone()).to_string());
        let mut unrestricted = Vec::new();

        if options.prunes || file.has_access_rules() || file.cluster.is_some() {
            match security::visible_status(client.any()).and_then(|status| status.access) {
                Some(reported) => {
                    caller = reported.caller;
                    unrestricted = reported.unrestricted;
                }
                None if caller.is_none() && options.prunes => {
                    return fail!(
                        "with this broker, --prune requires a user with a password, so that the \
                         command can keep its own access"
                    );
                }
                None => {}
            }
        }

        let is_new_cluster =
            (file.cluster.is_some() || file.has_acls()) && client.topics(None)?.is_empty();
        Ok(Self { options, caller, unrestricted, is_new_cluster })
    }

    pub(super) fn is_authenticated(&self) -> bool {
        self.caller.as_ref().is_some_and(|caller| *caller != Principal::anonymous().to_string())
    }
}
