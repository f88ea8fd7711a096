//! The console's user list, and the changes that add users, set passwords and remove users.

use gofka_admin::users::client_files::{self, CA_FILE};
use gofka_admin::users::endpoint::SaslEndpoint;
use gofka_admin::users::permissions::Permissions;
use gofka_admin::users::{self, removal, scram};
use gofka_admin::{ConnectionSettings, Result, acls, security};
use gofka_client::random_text;
use gofka_core::security::SecurityRequest;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::request::{Change, ClientSettings, invalid};

/// A row for each user and SCRAM mechanism.
pub(crate) fn list(settings: &ClientSettings) -> Result<Value> {
    Ok(scram::list(&mut settings.connect()?)?.to_json())
}

/// The chosen password if it is valid, or else a generated one if none was chosen.
fn chosen_or_generated(chosen: Option<String>) -> Result<String> {
    let Some(text) = chosen else { return Ok(random_text()) };
    users::check_password(&text, text.len()).map_err(invalid)?;
    Ok(text)
}

/// Creates a user with its ACLs, and returns its password and its client settings by file name.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AddUser {
    name: String,
    password: Option<String>,
    #[serde(default)]
    rights: Permissions,
}

impl Change for AddUser {
    fn describe(&self) -> String {
        format!("add user {:.300} with {}", self.name, self.rights.summary())
    }

    fn apply(self, settings: &ClientSettings) -> Result<Value> {
        let Self { name, password, rights } = self;
        let password = chosen_or_generated(password)?;
        let granted = rights.acls(&name, false).map_err(invalid)?;
        let mut client = settings.connect()?;
        users::check_name(&mut client, &name).map_err(invalid)?;
        let own = security::try_request(client.any(), &SecurityRequest::PrepareForUsers);
        let own = own?.filter(|status| !status.tls_addresses.is_empty());
        if !granted.is_empty() {
            // Fails before the user exists if the cluster does not support ACLs.
            acls::find(&mut client, &users::about(&name))?;
        }
        let endpoint = match &own {
            Some(status) => SaslEndpoint::own(&status.tls_addresses),
            None => SaslEndpoint::find(&mut client, &ConnectionSettings::of_pairs(&settings.0)?)?,
        };
        users::create_user(&mut client, &name, &password, &granted)?;
        let ca_pem = own.as_ref().and_then(users::ca_pem);
        let of_user = client_files::ClientFiles {
            endpoint,
            user: name,
            password,
            ca_file: ca_pem.is_some().then(|| CA_FILE.into()),
            ca_pem,
            metrics_token: None,
        };
        let files = of_user.files().into_iter().map(|(name, text)| (name.to_owned(), text.into()));
        Ok(json!({"password": of_user.password, "files": files.collect::<Map<_, _>>()}))
    }
}

/// Replaces a user's password, and returns the new one.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ChangePassword {
    name: String,
    password: Option<String>,
}

impl Change for ChangePassword {
    fn describe(&self) -> String {
        format!("change the password of user {}", self.name)
    }

    fn apply(self, settings: &ClientSettings) -> Result<Value> {
        let password = chosen_or_generated(self.password)?;
        let mut client = settings.connect()?;
        if scram::mechanisms_of(&mut client, &self.name)?.is_empty() {
            return Err(invalid(users::unknown_user(&self.name)));
        }
        users::replace_password(&mut client, &self.name, &password)?;
        Ok(json!({ "password": password }))
    }
}

/// Deletes a user's password, Allow ACLs and quotas.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RemoveUser {
    name: String,
}

impl Change for RemoveUser {
    fn describe(&self) -> String {
        format!("remove user {}", self.name)
    }

    fn apply(self, settings: &ClientSettings) -> Result<Value> {
        Ok(json!({ "note": removal::remove(&mut settings.connect()?, &self.name)? }))
    }
}
