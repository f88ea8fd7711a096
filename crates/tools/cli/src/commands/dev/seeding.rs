//! Creates the contents of a seed file, and the user of `--tls`, with the code of `gofka apply`.

use std::path::{Path, PathBuf};

use gofka_admin::apply::file::{ClusterFile, Password, User};
use gofka_admin::apply::{Allowed, Cluster, Options, Plan};
use gofka_admin::registry::{owner, with_stack};
use gofka_admin::users::ca_pem;
use gofka_admin::users::client_files::{CA_FILE, ClientFiles};
use gofka_admin::users::endpoint::SaslEndpoint;
use gofka_admin::{ConnectionSettings, Error, Result, fail, security};
use gofka_client::blocking::Client;
use gofka_client::{Config, random_text};
use gofka_core::security::{PlainAccess, SecurityRequest};
use gofka_core::user_messages::say;
use gofka_faults::DEV_CLIENT_ID;
use tokio::sync::oneshot;

use super::report::Report;
use super::{DevArgs, seed_records};
use crate::commands::user::serializer_settings;
use crate::settings_file;

/// The administrator that `--tls` creates, unless the seed file has a user of this name.
const DEV_USER: &str = "dev";

/// Reads the seed file, and fits a file that was written for production to this cluster.
pub(super) fn read(args: &DevArgs) -> Result<ClusterFile> {
    let mut seed = args.seed.as_deref().map(ClusterFile::read).transpose()?.unwrap_or_default();
    if args.settings.iter().all(|(name, _)| name != "remote.storage.url") {
        keep_records_local(&mut seed);
    }
    if seed.drop_cluster_access() {
        say("gofka: a seed's enforce_acls and anonymous_access are not applied; see --tls");
    }
    if args.tls && seed.has_acls() {
        // An export has only the user's name here, and its permissions among the ACLs.
        seed.users.retain(|user| user.name != DEV_USER || user.password.is_some());
    }
    let path = seed.path.display();
    // The first user turns ACLs on.
    let needs_user = args.tls || (seed.has_acls() && seed.users.is_empty());
    match seed.users.iter().find(|user| user.name == DEV_USER) {
        Some(user) if args.tls && !user.is_administrator() => {
            return fail!("{path}: {}: with --tls, user dev requires admin = true", user.line);
        }
        None if needs_user => seed.users.push(User::administrator(DEV_USER)),
        _ => {}
    }
    for mut user in std::mem::take(&mut seed.users) {
        if user.password.take_if(|source| !source.is_present(&seed)).is_some() {
            say(&format!(
                "gofka: {path}: {}: user {} gets a random password, because its file or \
                 variable does not exist",
                user.line, user.name
            ));
        }
        let password = user.read_password(&seed).map_err(|error| in_file(&seed, error))?;
        user.password = Some(Password::Text(password.unwrap_or_else(random_text)));
        seed.users.push(user);
    }
    let nodes = i16::from(args.nodes);
    for topic in seed.topics.iter_mut().filter(|topic| topic.replication_factor > Some(nodes)) {
        topic.replication_factor = Some(nodes);
        if let Some(setting) = topic.settings.values.get_mut("min.insync.replicas")
            && setting.value.parse().is_ok_and(|count: i16| count > nodes)
        {
            setting.value = nodes.to_string();
        }
    }
    Ok(seed)
}

fn keep_records_local(seed: &mut ClusterFile) {
    for topic in &mut seed.topics {
        if let Some(setting) = topic.settings.values.get_mut("remote.storage.enable")
            && setting.value.eq_ignore_ascii_case("true")
        {
            say(&format!(
                "gofka: topic {} is not tiered, because remote.storage.url is not set",
                topic.name
            ));
            setting.value = false.to_string();
        }
    }
}

/// `server` is a plaintext address of the cluster.
pub(super) async fn run(
    mut seed: ClusterFile,
    server: &str,
    has_tls: bool,
    report: &mut Report,
) -> Result<()> {
    if seed.path.as_os_str().is_empty() && !has_tls {
        return Ok(());
    }
    let access = settings_file::of_flags(Some(server), None)?.by_owner_socket();
    let directory = report.directory.clone();
    let users = on_thread(move || {
        with_stack(|| create(&mut seed, access, &directory)).map_err(|error| in_file(&seed, error))
    });
    for (files, settings) in users.await? {
        report.add_user(&files.user, files.password, settings);
    }
    if has_tls {
        let access = settings_file::of_flags(None, Some(report.connect_as(DEV_USER)))?;
        let close = SecurityRequest::SetPlainAccess(PlainAccess::Closed);
        on_thread(move || security::query(&mut connect(&access)?, &close)).await?;
    }
    Ok(())
}

pub(super) fn in_file(seed: &ClusterFile, error: Error) -> Error {
    if seed.path.as_os_str().is_empty() {
        return error;
    }
    error.after(format_args!("{}: ", seed.path.display()))
}

/// Unlike a blocking task, the thread does not delay the end of the process after a signal.
async fn on_thread<T: Send + 'static>(
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    let (sender, receiver) = oneshot::channel();
    std::thread::spawn(move || drop(sender.send(work())));
    receiver.await.or(Err("the thread that seeds the cluster has failed"))?
}

/// Neither faults nor `--kafka-version` apply to this client.
fn connect(access: &ConnectionSettings) -> Result<Client> {
    Ok(Client::connect(Config { client_id: DEV_CLIENT_ID, ..access.config() })?)
}

/// Applies `seed`, and returns the settings of each user with their directory.
fn create(
    seed: &mut ClusterFile,
    access: ConnectionSettings,
    directory: &Path,
) -> Result<Vec<(ClientFiles, PathBuf)>> {
    let mut client = connect(&access)?;
    let registry = if !seed.has_schemas() {
        None
    } else if let Some(registry) = owner::connect(&access, client.any())? {
        Some(registry)
    } else {
        Some(crate::registry_connection::connect(&access, None, "--seed")?)
    };
    let mut cluster = Cluster { access, client, registry };
    // ACLs and quotas must not hinder the records.
    let rules = seed.take_access_rules();
    apply(seed, &mut cluster)?;
    seed_records::write(seed, &cluster)?;
    apply(&rules, &mut cluster)?;
    let mut users = Vec::new();
    for (number, user) in (1..).zip(&rules.users) {
        let status = security::query(&mut cluster.client, &SecurityRequest::Describe)?;
        // A user name may be any text.
        let settings = directory.join(format!("user-{number}"));
        let files = ClientFiles {
            endpoint: SaslEndpoint::own(&status.tls_addresses),
            user: user.name.clone(),
            password: user.read_password(seed)?.unwrap_or_default(),
            ca_file: Some(settings.join(CA_FILE)),
            ca_pem: ca_pem(&status),
            metrics_token: None,
        };
        files.write(&settings)?;
        // The proof waits until each node knows the user.
        let proof = files.prove().map(drop);
        if let Err(why) =
            proof.and(serializer_settings::write(cluster.client.any(), &files, &settings))
        {
            say(&format!("gofka: warning: user {}: {why}", user.name));
        }
        users.push((files, settings));
    }
    Ok(users)
}

fn apply(seed: &ClusterFile, cluster: &mut Cluster) -> Result<()> {
    let allowed = Allowed { data_loss: true, permission_loss: true };
    let options = Options { allowed, ..Options::default() };
    let remaining = Plan::new(cluster, seed, options)?.apply(cluster)?;
    if let Some(first) = remaining.first() {
        return fail!("{}: a client has created {} first", first.line, first.name);
    }
    Ok(())
}
