//! `gofka acl enforce`: sets whether every client needs an Allow ACL.

use gofka_admin::security;
use gofka_client::blocking::Client;
use gofka_core::security::{ClientKind, SecurityRequest};

use crate::{Stop, confirm};

pub(super) fn run(client: &mut Client, is_on: bool, yes: bool) -> Result<(), Stop> {
    let status = security::query(client, &SecurityRequest::Describe)?;
    let access = status.access.ok_or("this command requires Gofka 0.6.0 or later on the broker")?;

    // Without the listener of the first user, the broker refuses the request, and says why.
    if !status.tls_addresses.is_empty() && access.enforces_acls != is_on {
        let has_certificates = access.unrestricted.contains(&ClientKind::Certificate);
        let consequence = match (is_on, has_certificates) {
            (false, _) => "clients without a password will have access to all topics again",
            (true, false) => "unauthenticated clients will lose all access that no ACL allows",
            (true, true) => {
                "unauthenticated clients and clients with a certificate will lose all access that \
                 no ACL allows"
            }
        };
        confirm::risk(yes, consequence)?;
    }

    security::query(client, &SecurityRequest::EnforceAcls(is_on))?;
    Ok(())
}
