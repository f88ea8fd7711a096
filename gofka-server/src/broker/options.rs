//! Converts the settings of the process to the options of its listeners.

use std::time::Duration;

use gofka_assembly::{RunError, limits};
use gofka_config::{Address, Listener, ServerConfig, connection_overrides};
use gofka_core::config::{ConfigLayers, Setting, broker_setting};
use gofka_listeners::net::{ConnectionLimits, ListenerSpec, NetOptions, Protection};
use gofka_node::log;
use gofka_requests::{ListenerInfo, ListenerKind};
use gofka_tls::listener::TlsConfig;

/// Requests and replies may each take one of so many parts of the memory that there is.
const MEMORY_PARTS: usize = 4;

/// What the network layer is started with.
pub(super) fn net(config: &ServerConfig, limits: ConnectionLimits) -> NetOptions {
    let defaults = NetOptions::default();
    let size = |setting: Setting<i64>| usize::try_from(config.integer(setting)).unwrap_or(0);
    let buffer = |setting: Setting<i64>| usize::try_from(config.integer(setting)).ok();
    let memory_share = limits::memory_bytes() / MEMORY_PARTS;
    NetOptions {
        request_bytes_max: config.request_bytes_max(),
        idle_max: u64::try_from(config.integer(broker_setting::CONNECTIONS_MAX_IDLE_MS))
            .ok()
            .map(Duration::from_millis),
        limits,
        backlog: u32::try_from(size(broker_setting::SOCKET_LISTEN_BACKLOG_SIZE))
            .unwrap_or(u32::MAX),
        receive_buffer_bytes: buffer(broker_setting::SOCKET_RECEIVE_BUFFER_BYTES),
        send_buffer_bytes: buffer(broker_setting::SOCKET_SEND_BUFFER_BYTES),
        request_memory_bytes: buffer(broker_setting::QUEUED_MAX_REQUEST_BYTES).map_or(
            defaults.request_memory_bytes.max(config.request_bytes_max()).min(memory_share),
            |asked| asked.max(config.request_bytes_max()),
        ),
        reply_memory_bytes: defaults.reply_memory_bytes.min(memory_share),
        // Less than nothing is no limit of its own.
        login_bytes_max: buffer(broker_setting::SASL_SERVER_MAX_RECEIVE_SIZE)
            .unwrap_or_else(|| config.request_bytes_max()),
        refusal_delay: Duration::from_millis(size(
            broker_setting::CONNECTION_FAILED_AUTHENTICATION_DELAY_MS,
        ) as u64),
        providers: defaults.providers,
        #[cfg(feature = "gssapi")]
        acceptors: defaults.acceptors,
        // Known once HTTP is served.
        pages: None,
        find_api: defaults.find_api,
        serves_old_versions: defaults.serves_old_versions,
    }
}

/// How many connections there may be, as the settings in force spell it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ConnectionTexts {
    total: String,
    per_ip: String,
    overrides: String,
    per_second: String,
}

impl ConnectionTexts {
    pub(super) fn of(layers: &ConfigLayers<'_>) -> Self {
        Self {
            total: layers.text(broker_setting::MAX_CONNECTIONS).trim().to_owned(),
            per_ip: layers.text(broker_setting::MAX_CONNECTIONS_PER_IP).trim().to_owned(),
            overrides: layers
                .text(broker_setting::MAX_CONNECTIONS_PER_IP_OVERRIDES)
                .trim()
                .to_owned(),
            per_second: layers.text(broker_setting::MAX_CONNECTION_CREATION_RATE).trim().to_owned(),
        }
    }

    /// What they mean now. Looks up names, which blocks; one that is not found has no limit of
    /// its own.
    pub(super) fn limits(&self) -> ConnectionLimits {
        let number = |text: &str| text.parse::<u32>().unwrap_or(i32::MAX as u32);
        let (per_ip_overrides, problems) = connection_overrides(&self.overrides);
        for problem in problems {
            log::warn!("{problem}");
        }
        let files = limits::open_files_for_connections();
        ConnectionLimits {
            total_max: (number(&self.total) as usize).min(files),
            per_ip_max: number(&self.per_ip) as usize,
            per_ip_overrides,
            per_second_max: number(&self.per_second),
        }
    }
}

/// Where clients connect. Reads the keys and certificates of those listeners that have some.
pub(super) fn listeners(config: &ServerConfig) -> Result<Vec<ListenerSpec>, RunError> {
    let spec = |own: &Listener| -> Result<ListenerSpec, RunError> {
        let tls = config.tls.get(&own.name).map(TlsConfig::new).transpose().map_err(RunError)?;
        let login = config.logins.get(&own.name).cloned();
        Ok(listener(&own.name, &own.address, Protection { tls, login }))
    };
    config.listeners.iter().map(spec).collect()
}

/// One listener for clients.
pub(super) fn listener(name: &str, address: &Address, protection: Protection) -> ListenerSpec {
    ListenerSpec {
        info: ListenerInfo { name: name.to_owned(), kind: ListenerKind::Client },
        host: address.host.clone().filter(|_| !address.is_wildcard_v6()).unwrap_or_default(),
        port: address.port,
        protection,
    }
}

#[cfg(test)]
mod tests {
    use gofka_config::{Inputs, Role};

    use super::*;

    fn config(flags: &[(&str, &str)]) -> ServerConfig {
        let flags = flags.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        let inputs = Inputs { role: Role::Combined, file: None, environment: Vec::new(), flags };
        ServerConfig::load(&inputs).unwrap()
    }

    fn options(flags: &[(&str, &str)]) -> NetOptions {
        let config = config(flags);
        let image = gofka_raft::MetadataImage::default();
        let layers = image.broker_layers(gofka_core::ids::NodeId(0), &config.fixed);
        net(&config, ConnectionTexts::of(&layers).limits())
    }

    #[test]
    fn kafkas_settings_reach_the_network_layer() {
        let options = options(&[
            ("connections.max.idle.ms", "5000"),
            ("max.connections", "7"),
            ("max.connections.per.ip.overrides", "127.0.0.1:3, [::1]:4"),
            ("socket.send.buffer.bytes", "65536"),
        ]);
        assert_eq!(options.idle_max, Some(Duration::from_secs(5)));
        assert_eq!(options.limits.total_max, 7);
        assert_eq!(options.limits.per_ip_overrides.len(), 2);
        assert_eq!(options.limits.per_ip_max, i32::MAX as usize);
        assert_eq!(options.send_buffer_bytes, Some(65536));
        assert_eq!(options.receive_buffer_bytes, None);
    }

    #[test]
    fn a_negative_idle_time_is_no_limit() {
        let options = options(&[("connections.max.idle.ms", "-1")]);
        assert_eq!(options.idle_max, None);
    }

    #[test]
    fn memory_for_requests_holds_the_largest_one() {
        let options = options(&[
            ("queued.max.request.bytes", "1000"),
            ("socket.request.max.bytes", "300000000"),
        ]);
        assert_eq!(options.request_memory_bytes, 300_000_000);
    }
}
