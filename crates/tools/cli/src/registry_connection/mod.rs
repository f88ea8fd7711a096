//! Finds the schema registry of a command, and decides which credentials it may receive.
//!
//! A URL comes from `--registry` or from the client settings. Without one, the bootstrap broker
//! says where its own registry listens.
//!
//! **Invariant:** the Kafka password goes only to a machine that the user has named, and only over
//! HTTPS unless that is this machine. Without `SASL_INHERIT`, the registry must first show that it
//! belongs to the same Gofka cluster.

mod built_in;
mod endpoint;
mod http;
mod tls;

pub(crate) use built_in::{BuiltIn, host_of};
use clap::Args;
use endpoint::Endpoint;
pub(crate) use endpoint::is_local_host;
use gofka_admin::connection::{Credentials, RegistrySettings};
use gofka_admin::registry::{Registry, owner};
use gofka_admin::{ConnectionSettings, Result, fail};
use http::Http;
use tls::TlsSources;

/// The flag that selects a schema registry.
#[derive(Args, Clone, Debug)]
pub(crate) struct RegistryFlag {
    /// The URL of the schema registry [default: schema.registry.url in --command-config, or else
    /// the registry of the Gofka broker]
    #[arg(long, value_name = "URL", env = "GOFKA_REGISTRY", hide_env_values = true, global = true)]
    registry: Option<String>,
}

impl RegistryFlag {
    pub(crate) fn is_given(&self) -> bool {
        self.registry.as_deref().is_some_and(|urls| !urls.trim().is_empty())
    }

    pub(crate) fn connect(&self, access: &ConnectionSettings) -> Result<Registry> {
        let urls = self.registry.as_deref().filter(|urls| !urls.trim().is_empty());
        connect(access, urls, "--command-config")
    }
}

/// The registry at `urls`, or else the one that `access` leads to. `flag` is the flag with which
/// the user passes a file with credentials.
pub(crate) fn connect(
    access: &ConnectionSettings,
    urls: Option<&str>,
    flag: &str,
) -> Result<Registry> {
    let mut settings = access.registry()?;
    let configured = settings.urls.as_deref().map(Endpoint::parse_list).transpose()?;
    let given = urls.map(Endpoint::parse_list).transpose()?;
    if let (Some(given), Some(configured)) = (&given, &configured)
        && !given.iter().all(|it| configured.iter().any(|known| known.has_origin_of(it)))
    {
        // These credentials are meant for another registry.
        (settings.credentials, settings.inherits_sasl) = (None, false);
    }
    match given.or(configured) {
        Some(endpoints) => at_urls(access, settings, endpoints, flag),
        None => of_broker(access, settings, flag),
    }
}

fn at_urls(
    access: &ConnectionSettings,
    settings: RegistrySettings,
    mut endpoints: Vec<Endpoint>,
    flag: &str,
) -> Result<Registry> {
    let in_url = endpoints.iter_mut().find_map(|endpoint| endpoint.credentials.take());
    let (is_private, is_one) = (endpoints.iter().all(Endpoint::is_private), endpoints.len() == 1);
    let http = Http::new(endpoints, &TlsSources::new(access, &settings, false), flag)?;
    let registry = http.registry();
    if let Some(credentials) = in_url {
        http.authenticate_with(credentials);
    } else if settings.inherits_sasl {
        let no_credentials = "basic.auth.credentials.source is SASL_INHERIT, but the settings \
                              have no SASL user; set basic.auth.user.info instead";
        let login = access.credentials.as_ref().ok_or(no_credentials)?;
        if !is_private {
            let why = "the Kafka password is not sent to another machine over plain HTTP; use an \
                       https:// URL for the schema registry";
            return Err(why.into());
        }
        http.authenticate_with(basic(login));
    } else if let Some(credentials) = settings.credentials {
        http.authenticate_with(credentials);
    } else if let Some(login) = access.credentials.as_ref().filter(|_| is_private && is_one)
        && let Ok(Some(cluster)) = built_in::cluster_of(&registry)
        && BuiltIn::query(access.connect()?.any())?.is_some_and(|own| own.cluster == cluster)
    {
        http.authenticate_with(basic(login));
    }
    Ok(registry)
}

fn of_broker(
    access: &ConnectionSettings,
    settings: RegistrySettings,
    flag: &str,
) -> Result<Registry> {
    let mut client = access.connect()?;
    let broker = client.any().address().to_owned();
    let advice = "pass --registry URL, or set schema.registry.url in --command-config";
    let Some(own) = BuiltIn::query(client.any())? else {
        return fail!("the broker at {broker} does not serve a schema registry; {advice}");
    };
    // Over HTTP, the node's owner would be anonymous.
    if access.uses_owner_socket
        && settings.credentials.is_none()
        && let Some(registry) = owner::connect(access, client.any())?
    {
        return Ok(registry);
    }
    let has_credentials = access.credentials.is_some() || settings.credentials.is_some();
    let endpoint = own.endpoint(&broker, access.tls.is_some(), has_credentials)?;
    let url = endpoint.url.clone();
    let http = Http::new(vec![endpoint], &TlsSources::new(access, &settings, true), flag)?;
    let registry = http.registry();
    let why = match built_in::cluster_of(&registry) {
        Ok(Some(cluster)) if cluster == own.cluster => {
            let configured = settings.credentials.filter(|_| !settings.inherits_sasl);
            if let Some(credentials) = configured.or_else(|| access.credentials.as_ref().map(basic))
            {
                http.authenticate_with(credentials);
            }
            return Ok(registry);
        }
        Ok(_) => format!("{url} belongs to another program or another cluster"),
        Err(why) => why.message,
    };
    fail!(
        "{why}; the registry of the broker at {broker} listens on {}; if a container or a proxy \
         publishes it at another address, {advice}",
        own.address
    )
}

fn basic(login: &gofka_client::Credentials) -> Credentials {
    Credentials::Basic { user: login.user.clone(), password: login.password.clone() }
}
