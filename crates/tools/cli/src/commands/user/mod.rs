//! `gofka user`: manages SCRAM users and grants permissions to new ones.

mod password;
pub(super) mod serializer_settings;

use std::fs;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use gofka_admin::users::client_files::{CA_FILE, ClientFiles};
use gofka_admin::users::endpoint::SaslEndpoint;
use gofka_admin::users::permissions::Permissions;
use gofka_admin::users::{
    about, ca_pem, check_name, create_user, removal, replace_password, scram, unknown_user,
};
use gofka_admin::{ConnectionSettings, List, Result, acls, security};
use gofka_auth::authorizer::Acl;
use gofka_client::blocking::Client;
use gofka_core::security::{SecurityRequest, SecurityStatus};
use gofka_core::user_messages;
use kafka_protocol::messages::ListTransactionsRequest;
use serde_json::json;

use super::listener;
use crate::output::{self, Format};
use crate::{Output, Stop, Subcommands, confirm, say};
use password::Source;

#[derive(Subcommand, Debug)]
pub(crate) enum Action {
    /// Create a user with a password and grant it access to topics
    ///
    /// The command prints the user's ACLs and the client settings for authenticating as that user.
    /// When you add the first user, Gofka creates certificates and opens a TLS port on each node. A
    /// node that already has a TLS listener with authentication opens no new port.
    ///
    /// In lists of names, a trailing * matches every name with that prefix, and * alone matches all
    /// names.
    ///
    /// Example: gofka user add ann --topics 'orders.*' --groups billing --read
    Add(Add),
    /// List the users that have a password
    ///
    /// Example: gofka user list
    List,
    /// Change a user's password
    ///
    /// Gofka closes the connections that authenticated with the old password. Apache Kafka keeps
    /// them open.
    ///
    /// Example: gofka user passwd ann --password-file new.txt
    Passwd {
        /// The user name
        name: String,
        #[command(flatten)]
        source: Source,
    },
    /// Print the token that Prometheus uses to read metrics as this user
    ///
    /// The token gives access to metrics only. It is valid until the user's password changes or the
    /// user is removed.
    ///
    /// Example: gofka user token prometheus > metrics.token
    Token {
        /// The user name
        name: String,
    },
    /// Delete a user's password, Allow ACLs and quotas
    ///
    /// Deny ACLs are kept, because a client can still authenticate as the same principal in
    /// another way, such as with a client certificate or an OAuth token.
    ///
    /// Gofka closes the user's connections. Apache Kafka keeps the connections open, and the Allow
    /// ACLs for `User:*` still apply to them.
    ///
    /// Example: gofka user remove ann --yes
    Remove {
        /// The user name
        name: String,
        /// Do not ask for confirmation; required when there is no terminal
        #[arg(short, long)]
        yes: bool,
    },
}

/// Who comes, and how.
#[derive(Args, Debug)]
pub(crate) struct Add {
    /// The user name
    name: String,
    #[command(flatten)]
    rights: Permissions,
    #[command(flatten)]
    source: Source,
    /// Write the client settings to java.properties, librdkafka.conf and ca.pem in this directory
    /// instead of printing them, and those for serializers to schema-registry.properties and
    /// schema-registry.json
    #[arg(long, value_name = "DIR")]
    settings: Option<PathBuf>,
    /// The CA certificate of the brokers in PEM format, if the system does not trust that CA
    /// [default: the CA in --command-config]
    #[arg(long = "ca", value_name = "FILE")]
    ca_file: Option<PathBuf>,
}

impl Subcommands<Action> {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let access = self.cluster.access()?;
        let mut client = access.connect()?;
        match self.action {
            Action::Add(add) => add.run(&mut client, &access, self.output),
            Action::List => self.output.print_found(&scram::list(&mut client)?),
            Action::Passwd { name, source } => {
                change_password(&mut client, &name, &source, self.output)
            }
            Action::Token { name } => output::write(&metrics_token(&mut client, &name)?),
            Action::Remove { name, yes } => {
                let question = || Ok(format!("Remove user {name}, its Allow ACLs and its quotas?"));
                confirm::deletion(yes, question)?;
                if let Some(note) = removal::remove(&mut client, &name)? {
                    say(&note);
                }
                Ok(())
            }
        }
    }
}

fn change_password(
    client: &mut Client,
    name: &str,
    source: &Source,
    output: Output,
) -> Result<(), Stop> {
    if scram::mechanisms_of(client, name)?.is_empty() {
        return Err(Stop::from(unknown_user(name)));
    }
    let password = source.password()?;
    replace_password(client, name, &password.text)?;
    if !password.is_new {
        return Ok(());
    }
    let mut list = List::new(&["user", "password"]);
    list.push([name.into(), password.text.into()]);
    output.print(&list).map_err(|stop| unseen(stop, name))
}

/// The token for Prometheus's credentials file.
fn metrics_token(client: &mut Client, name: &str) -> Result<String> {
    let status = security::query(client, &SecurityRequest::MetricsToken(name.to_owned()))?;
    Ok(format!("{}\n", status.token.unwrap_or_default()))
}

/// The error for a command that could not print a newly generated password.
fn unseen(stop: Stop, name: &str) -> Stop {
    let why = match stop {
        Stop::Failed(why) => why,
        Stop::ReaderGone => "the output pipe was closed".into(),
        Stop::Interrupted => return stop,
    };
    Stop::from(format!(
        "{why}, so the new password of {name} is lost: run gofka user passwd {name} to generate \
         another one"
    ))
}

impl Add {
    fn run(
        &self,
        client: &mut Client,
        access: &ConnectionSettings,
        output: Output,
    ) -> Result<(), Stop> {
        let Self { name, rights, .. } = self;
        check_name(client, name)?;
        // Since Kafka 3.0, Write permission also allows idempotent writes (KIP-679).
        let is_old = !client.any().supports::<ListTransactionsRequest>(0);
        let acls = rights.acls(name, is_old)?;
        let (password, ca_file) = (self.source.password()?, self.ca_file(access)?);
        let own = prepare(client, output)?;
        let is_gofka = own.is_some();
        let own = own.filter(|status| !status.tls_addresses.is_empty());
        match acls::find(client, &about(name)) {
            Ok(earlier) if !earlier.is_empty() => {
                say(&format!("{name} already has ACLs; see gofka acl list --principal {name}"));
            }
            // The user has not been created yet, so it is safe to fail.
            Err(why) if !acls.is_empty() => return Err(Stop::from(why)),
            _ => {}
        }
        let ca_pem = own.as_ref().and_then(ca_pem);
        let own_ca_file = || self.settings.clone().unwrap_or_default().join(CA_FILE);
        let mut settings = ClientFiles {
            endpoint: match &own {
                Some(status) => SaslEndpoint::own(&status.tls_addresses),
                None => SaslEndpoint::find(client, access)?,
            },
            user: name.clone(),
            password: password.text.clone(),
            ca_file: if ca_pem.is_some() { Some(own_ca_file()) } else { ca_file },
            ca_pem,
            metrics_token: None,
        };
        let files = self.settings.as_deref().map(|dir| settings.write(dir)).transpose()?;
        if let Err(why) = create_user(client, name, &password.text, &acls) {
            for path in files.iter().flatten() {
                // The files are useless without the user.
                let _ = fs::remove_file(path);
            }
            return Err(Stop::from(why));
        }
        // The token exists only once the user does, so a failure is only reported.
        if rights.metrics
            && is_gofka
            && let Err(why) = metrics_token(client, name)
                .and_then(|it| settings.add_metrics_token(it, self.settings.as_deref()))
        {
            say(&format!("{why}; run gofka user token {name} to print the metrics token"));
        }
        self.write_serializer_settings(client, &settings);
        let proof = settings.gap().is_none().then(|| settings.prove().map(str::to_owned));
        if !password.is_new {
            // A user who chose the password already knows it.
            "...".clone_into(&mut settings.password);
        }
        let shown = files.is_none().then_some(&settings);
        tell(name, &acls, shown, output).map_err(|stop| match shown {
            Some(_) if password.is_new => unseen(stop, name),
            _ => stop,
        })?;
        match proof {
            Some(Ok(servers)) if output.is_table() => {
                say(&format!("{name} authenticated successfully at {servers} with these settings"));
            }
            Some(Err(why)) => {
                say(&format!(
                    "user {name} was created, but a test connection from this machine with \
                     these settings failed: {why}"
                ));
            }
            _ => {}
        }
        self.advise(&settings);
        own.map_or(Ok(()), |status| report_plain_access(client, &status))
    }

    /// The user already exists, so a failure is only reported.
    fn write_serializer_settings(&self, client: &mut Client, settings: &ClientFiles) {
        if let Some(dir) = &self.settings
            && let Err(why) = serializer_settings::write(client.any(), settings, dir)
        {
            say(&format!("the settings for the schema registry were not written: {why}"));
        }
    }

    /// Says what the new user still lacks.
    fn advise(&self, settings: &ClientFiles) {
        let Self { name, rights, .. } = self;
        if let (Some(dir), Some(gap)) = (&self.settings, settings.gap()) {
            say(&format!("{}: {gap}", dir.display()));
        }
        if rights.read && rights.groups.is_empty() {
            say(&format!(
                "to consume in a group, {name} needs Read permission on that group: run gofka \
                 acl add {name} --allow read --group GROUP"
            ));
        }
    }

    /// The path of the brokers' CA file, valid from any working directory.
    fn ca_file(&self, access: &ConnectionSettings) -> Result<Option<PathBuf>> {
        let found = self.ca_file.as_deref().or(access.ca_file.as_deref());
        let whole = |path: &Path| {
            let whole = fs::canonicalize(path);
            whole.map_err(|error| format!("{}: {}", path.display(), user_messages::plain(&error)))
        };
        Ok(found.map(whole).transpose()?)
    }
}

/// Asks Gofka to create its certificates and open its TLS port. Reports which nodes the first CA
/// trusts: without `cluster.secret`, any node that reached `raft.addr` could join until now.
fn prepare(client: &mut Client, output: Output) -> Result<Option<SecurityStatus>> {
    // A user without permission for this request also fails the next one, which reports the error.
    let before = security::try_request(client.any(), &SecurityRequest::Describe).ok().flatten();
    let status = security::try_request(client.any(), &SecurityRequest::PrepareForUsers)?;
    let members = status.iter().flat_map(|status| &status.certificates);
    let members: Vec<String> = members.map(|own| own.node.to_string()).collect();
    if before.is_some_and(|it| it.authorities.is_empty()) && members.len() > 1 && output.is_table()
    {
        say(&format!(
            "from now on, nodes {} trust only each other; run gofka cert show to see their \
             addresses",
            members.join(", ")
        ));
    }
    Ok(status)
}

/// Reports which clients can still connect without authenticating, and which do.
fn report_plain_access(client: &mut Client, status: &SecurityStatus) -> Result<(), Stop> {
    if status.exposed.is_empty() {
        return Ok(());
    }
    let exposed = status.exposed.join(" and ");
    let clients = listener::plain_clients(client)?;
    let who = if clients.is_empty() {
        "No such client has connected since the nodes started.".to_owned()
    } else {
        format!(
            "These clients have connected and still have access:\n{}",
            output::table(&clients).trim_end()
        )
    };
    say(&format!(
        "clients on other machines can still connect to {exposed} without a password. {who}"
    ));
    say("run gofka listener close to disable unauthenticated access from other machines");
    Ok(())
}

/// Prints a new user's permissions, and its client settings unless they were written to files.
fn tell(
    name: &str,
    acls: &[Acl],
    settings: Option<&ClientFiles>,
    output: Output,
) -> Result<(), Stop> {
    let rights = acls::table(acls);
    if output.format() == Format::Json {
        let mut reported = json!({ "user": name, "rights": rights.to_json() });
        for (file, text) in settings.into_iter().flat_map(ClientFiles::files) {
            reported[file] = text.into();
        }
        return output::write(&format!("{reported}\n"));
    }
    if !rights.is_empty() {
        output.print(&rights)?;
    }
    settings.map_or(Ok(()), |settings| output::write(&settings.to_text()))
}
