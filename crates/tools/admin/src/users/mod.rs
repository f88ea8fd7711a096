//! Creates users and changes their passwords.

pub mod client_files;
pub(crate) mod comparison;
pub mod endpoint;
pub mod permissions;
pub mod removal;
pub mod scram;

use gofka_auth::authorizer::{Acl, AclFilter, WILDCARD};
use gofka_auth::principal::Principal;
use gofka_client::blocking::Client;
use gofka_core::security::SecurityStatus;

use crate::{Result, acls, fail};
use client_files::is_plain;
use scram::MECHANISMS;

/// Sets the password of an existing user for both mechanisms.
pub fn replace_password(client: &mut Client, name: &str, password: &str) -> Result<()> {
    let [first, second] = scram::in_order(client);
    scram::set_password(client, name, first, password)?;
    Ok(scram::set_password(client, name, second, password).map_err(|why| {
        let first = first.name();
        format!(
            "{why}; the password was changed only for {first}: run gofka user passwd {name} again"
        )
    })?)
}

pub fn unknown_user(name: &str) -> String {
    format!("user {name} does not exist; run gofka user list to see all users")
}

/// A filter for the ACLs of exactly this user.
pub fn about(name: &str) -> AclFilter {
    let principal = Some(Principal::user(name.to_owned()).to_string());
    AclFilter { principal, ..AclFilter::default() }
}

/// The CA certificates that clients must trust. Clients get an external certificate's CA elsewhere,
/// unless its files include it.
pub fn ca_pem(status: &SecurityStatus) -> Option<String> {
    status.files.as_ref().is_none_or(|files| !files.roots.is_empty()).then(|| status.trusted())
}

/// Refuses a name that no user can have.
pub(crate) fn check_spelling(name: &str) -> Result<()> {
    if !is_plain(name) || name == WILDCARD {
        let why = "a user name must not be empty or *, contain backslashes or control \
            characters, or have leading or trailing spaces";
        return Err(why.into());
    }
    if name == Principal::anonymous().name() {
        return fail!("the name {name} is reserved for unauthenticated clients");
    }
    Ok(())
}

/// Refuses a name that a new user cannot have.
pub fn check_name(client: &mut Client, name: &str) -> Result<()> {
    check_spelling(name)?;
    if !scram::mechanisms_of(client, name)?.is_empty() {
        let why = format!("user {name} already exists; change its password with gofka user passwd");
        return Err(why.into());
    }
    Ok(())
}

/// Creates the user and its ACLs. An error says how to handle a partial result.
pub fn create_user(client: &mut Client, name: &str, password: &str, acls: &[Acl]) -> Result<()> {
    let [first, second] = MECHANISMS;
    scram::set_password(client, name, first, password)?;
    Ok(scram::set_password(client, name, second, password)
        .and_then(|()| acls::create(client, acls))
        .map_err(|why| format!("{why}; run gofka user remove {name} to undo the changes"))?)
}

/// Longer input is not a password but the wrong file.
pub const PASSWORD_BYTES_MAX: usize = 1_000;

/// Refuses a password that not every client can use. It was entered as `input_bytes` bytes.
pub fn check_password(text: &str, input_bytes: usize) -> Result<(), String> {
    if input_bytes > PASSWORD_BYTES_MAX || !is_plain(text) {
        return Err(format!(
            "the password must be one non-empty line of at most {PASSWORD_BYTES_MAX} bytes, with \
             no backslashes and no leading or trailing spaces, because clients interpret those \
             characters in different ways"
        ));
    }
    Ok(())
}
