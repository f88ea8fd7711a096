//! The files that a user's serializers need to reach Gofka's schema registry.
//!
//! Written by `gofka user add --settings`. They are separate from the settings for Kafka clients,
//! because librdkafka rejects properties that it does not know.

use std::path::Path;

use gofka_admin::Result;
use gofka_admin::users::client_files::{ClientFiles, create, escaped, failed};
use gofka_client::Connection;
use serde_json::json;

use crate::registry_connection::{BuiltIn, host_of};

/// For Confluent's Java serializers, and for its Python `SchemaRegistryClient`.
const FILES: [&str; 2] = ["schema-registry.properties", "schema-registry.json"];

/// Writes the files to `dir`, if `broker` serves a schema registry.
pub(crate) fn write(broker: &mut Connection, settings: &ClientFiles, dir: &Path) -> Result<()> {
    let Some(BuiltIn { address, path, .. }) = BuiltIn::query(broker)? else { return Ok(()) };
    let ClientFiles { endpoint, user, password, ca_file, .. } = settings;
    if user.contains(':') {
        return Err("HTTP does not allow a colon in a user name".into());
    }
    let is_loopback = address.ip().is_loopback();
    let ca_pem = if address.ip().is_unspecified() {
        // The hosts of the Kafka listeners are in the certificates, and clients can reach them.
        let mut hosts = endpoint.servers.split(',').map(host_of);
        let own = hosts.clone().find(|host| *host == host_of(broker.address()));
        format!("{}:{}", own.or(hosts.next()).unwrap_or_default(), address.port())
    } else {
        address.to_string()
    };
    let has_tls = endpoint.has_tls || !is_loopback;
    let url = format!("{}://{ca_pem}{path}", if has_tls { "https" } else { "http" });
    let user_info = format!("{user}:{password}");
    let note = "# This URL works only on the broker's machine, because of its http.addr.\n";
    let mut java = format!(
        "{}schema.registry.url={url}\nbasic.auth.credentials.source=USER_INFO\n\
         basic.auth.user.info={}\n",
        if is_loopback { note } else { "" },
        escaped(&user_info)
    );
    let mut python = json!({"url": url, "basic.auth.user.info": user_info});
    if let Some(file) = ca_file.as_ref().filter(|_| has_tls) {
        let [of_java, _] = settings.trusted();
        for line in of_java.lines() {
            let prefix = if line.starts_with("ssl.") { "schema.registry." } else { "" };
            java.extend([prefix, line, "\n"]);
        }
        python["ssl.ca.location"] = file.display().to_string().into();
    }
    for (name, text) in FILES.into_iter().zip([java, format!("{python:#}\n")]) {
        let path = dir.join(name);
        create(&path, &text).map_err(|error| failed(&path, &error))?;
    }
    Ok(())
}
