//! The names and addresses in this node's certificate: all that a client may use to connect.
//!
//! Called by `TrustKeeper`, and by a node that asks for its first certificate.

use std::collections::BTreeSet;
use std::net::IpAddr;

use gofka_config::{Address, ServerConfig};
use rustls::pki_types::ServerName;

/// The configured names, the host name, and the addresses of the network interfaces.
pub fn of_node(config: &ServerConfig) -> Vec<String> {
    let listeners = config.listeners.iter().chain(&config.advertised);
    let listeners = listeners.chain(config.rules.iter().map(|rule| &rule.listener));
    let tls = &config.tls_listener;
    let others = [&config.raft.address, &tls.port.address].into_iter().chain(&tls.advertised);
    let addresses = listeners.map(|listener| &listener.address).chain(others);
    let host = |address: &Address| address.host.clone().filter(|_| !address.is_wildcard());
    let mut names: BTreeSet<String> = addresses.filter_map(host).collect();
    names.extend(["localhost", "127.0.0.1", "::1"].map(str::to_owned));
    names.insert(rustix::system::uname().nodename().to_string_lossy().into_owned());
    let interfaces = if_addrs::get_if_addrs().unwrap_or_default().into_iter().map(|it| it.ip());
    let is_of_a_link = |ip: &IpAddr| matches!(ip, IpAddr::V6(v6) if v6.is_unicast_link_local());
    names.extend(interfaces.filter(|ip| !is_of_a_link(ip)).map(|ip| ip.to_string()));
    // A host name may be invalid in a certificate.
    names.retain(|name| ServerName::try_from(name.as_str()).is_ok());
    names.extend(tls.names.iter().cloned());
    names.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use gofka_config::{Inputs, Role};

    use super::*;

    #[test]
    fn a_certificate_holds_every_name_that_is_set() {
        let flags = [
            ("listeners", "PLAINTEXT://0.0.0.0:1"),
            ("advertised.listeners", "PLAINTEXT://told.example.org:1"),
            ("advertised.rules", "10.0.0.0/8=PLAINTEXT://10.9.9.9:1"),
            ("tls.advertised.addr", "published.example.org:2"),
            ("tls.names", "more.example.org, *.example.com"),
        ];
        let flags = flags.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let inputs = Inputs { role: Role::Combined, file: None, environment: Vec::new(), flags };
        let names = of_node(&ServerConfig::load(&inputs).unwrap());
        let expected = "localhost ::1 told.example.org 10.9.9.9 published.example.org \
                        more.example.org *.example.com";
        for name in expected.split(' ') {
            assert!(names.iter().any(|it| it == name), "{name}: {names:?}");
        }
        assert!(!names.iter().any(|it| it == "0.0.0.0"));
    }
}
