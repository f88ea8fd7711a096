//! Addresses: `listeners`, `advertised.listeners`, the protocol map, and `host:port`.
//!
//! Called by `load.rs`. Only texts are looked at here; sockets are bound by `net/`.

use std::collections::BTreeMap;
use std::fmt;

use gofka_core::config::SettingError;
use ipnet::IpNet;

/// A host, absent for "all addresses", and a port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    /// A name, an IPv4 address, or an IPv6 address without brackets.
    pub host: Option<String>,
    /// 0 lets the operating system choose.
    pub port: u16,
}

/// An IPv6 address may have a zone, as in `fe80::1%eth0`.
fn is_ipv6(host: &str) -> bool {
    host.split('%').next().is_some_and(|address| address.parse::<std::net::Ipv6Addr>().is_ok())
}

impl Address {
    /// Reads `host:port`, `[v6]:port`, `:port`.
    pub fn parse(text: &str) -> Result<Self, String> {
        let wrong = || match text.parse::<u16>() {
            Ok(port) => {
                format!("{port} is only a port, not an address. Use :{port} or localhost:{port}")
            }
            Err(_) => format!("\"{text}\" must have the form host:port"),
        };
        let (host, port) = text.trim().rsplit_once(':').ok_or_else(wrong)?;
        let port = port.parse().map_err(|_| wrong())?;
        let host = match host.strip_prefix('[').map(|rest| rest.strip_suffix(']')) {
            Some(Some(v6)) if is_ipv6(v6) => v6,
            Some(_) => return Err(wrong()),
            None if host.contains([':', '/', ' ', '[', ']']) => return Err(wrong()),
            None => host,
        };
        Ok(Self { host: (!host.is_empty()).then(|| host.to_owned()), port })
    }

    /// Whether all addresses of the machine are meant.
    pub fn is_wildcard(&self) -> bool {
        matches!(self.host.as_deref(), None | Some("0.0.0.0" | "::"))
    }

    /// Whether only this machine reaches it.
    pub fn is_loopback(&self) -> bool {
        self.host.as_deref().is_some_and(|host| {
            let ip: Result<std::net::IpAddr, _> = host.parse();
            ip.map_or(host == "localhost", |ip| ip.is_loopback())
        })
    }

    /// Whether no two sockets can have both, as far as the texts tell.
    pub(super) fn clashes(&self, other: &Self) -> bool {
        let is_loopback_name =
            |address: &Self| matches!(address.host.as_deref(), Some("localhost" | "127.0.0.1"));
        let is_v6 = |address: &Self| address.host.as_ref().is_some_and(|host| host.contains(':'));
        let takes_all = |one: &Self, two: &Self| match one.host.as_deref() {
            None | Some("::") => true,
            Some("0.0.0.0") => !is_v6(two),
            Some(_) => false,
        };
        let same_host = self.host == other.host
            || (is_loopback_name(self) && is_loopback_name(other))
            || takes_all(self, other)
            || takes_all(other, self);
        self.port != 0 && self.port == other.port && same_host
    }

    /// Whether all IPv6 addresses are meant, with which a socket takes the IPv4 ones too.
    pub fn is_wildcard_v6(&self) -> bool {
        self.host.as_deref() == Some("::")
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.host {
            Some(host) if host.contains(':') => write!(f, "[{host}]:{}", self.port),
            Some(host) => write!(f, "{host}:{}", self.port),
            None => write!(f, ":{}", self.port),
        }
    }
}

/// An address that may move when it is only a default.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PortChoice {
    /// Where.
    pub address: Address,
    /// Whether somebody asked for it; then nothing else will do.
    pub asked_for: bool,
}

/// What is spoken on a listener, with Kafka's numbers (`SecurityProtocol`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(i16)]
pub enum SecurityProtocol {
    /// Plain text, by anybody.
    #[default]
    Plaintext = 0,
    /// TLS. Clients may have to show a certificate.
    Ssl = 1,
    /// Plain text, after a login.
    SaslPlaintext = 2,
    /// TLS, and a login.
    SaslSsl = 3,
}

impl SecurityProtocol {
    const NAMES: [(&str, Self); 4] = [
        ("PLAINTEXT", Self::Plaintext),
        ("SSL", Self::Ssl),
        ("SASL_PLAINTEXT", Self::SaslPlaintext),
        ("SASL_SSL", Self::SaslSsl),
    ];

    /// Whether what is said is encrypted.
    pub const fn has_tls(self) -> bool {
        matches!(self, Self::Ssl | Self::SaslSsl)
    }

    /// Whether clients have to log in.
    pub const fn has_login(self) -> bool {
        matches!(self, Self::SaslPlaintext | Self::SaslSsl)
    }
}

/// One entry of `listeners` or `advertised.listeners`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listener {
    /// Its name, in capitals.
    pub name: String,
    /// Where.
    pub address: Address,
    /// What is spoken there; known of `listeners` only.
    pub protocol: SecurityProtocol,
}

impl fmt::Display for Listener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", self.name, self.address)
    }
}

/// Reads a list of `NAME://host:port`. Each name once; `setting` is what a complaint names.
pub(super) fn parse_list(setting: &str, text: &str) -> Result<Vec<Listener>, Vec<SettingError>> {
    let mut listeners: Vec<Listener> = Vec::new();
    let mut problems = Vec::new();
    for entry in text.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
        match parse_one(entry) {
            Ok(new) if listeners.iter().any(|known| known.name == new.name) => {
                problems.push(SettingError::prefixed(
                    setting,
                    format!("the listener name {} is used more than once", new.name),
                ));
            }
            Ok(new) => listeners.push(new),
            Err(why) => problems.push(SettingError::prefixed(setting, why)),
        }
    }
    if listeners.is_empty() && problems.is_empty() {
        problems.push(SettingError::prefixed(setting, "at least one listener is required"));
    }
    if problems.is_empty() { Ok(listeners) } else { Err(problems) }
}

fn parse_one(entry: &str) -> Result<Listener, String> {
    let (name, address) = entry
        .split_once("://")
        .ok_or_else(|| format!("\"{entry}\" must have the form NAME://host:port"))?;
    // The metadata uses `~` and `@` to mark the addresses for certain networks.
    if name.is_empty() || !name.chars().all(|c| c.is_ascii_graphic() && !"~@\"'".contains(c)) {
        return Err(format!(
            "\"{name}\" is not a valid listener name. Use letters, digits, '_', '-' and '.'"
        ));
    }
    let address = parse_as_kafka(address)?;
    Ok(Listener { name: name.to_ascii_uppercase(), address, protocol: SecurityProtocol::default() })
}

/// Kafka accepts any host with or without brackets.
fn parse_as_kafka(address: &str) -> Result<Address, String> {
    let Some((host, port)) = address.rsplit_once(':') else { return Address::parse(address) };
    let host = host.trim_start_matches('[').trim_end_matches(']');
    let (open, close) = if is_ipv6(host) { ("[", "]") } else { ("", "") };
    Address::parse(&format!("{open}{host}{close}:{port}"))
}

/// Reads the address of a voter or a bootstrap server. As in Kafka, a listener name before it is
/// ignored, and an empty host is this machine.
pub(super) fn parse_controller(text: &str) -> Result<Address, String> {
    let text = text.split_once("://").map_or(text, |(_, address)| address);
    let mut address = parse_as_kafka(text.trim())?;
    address.host.get_or_insert_with(|| "localhost".to_owned());
    Ok(address)
}

/// One entry of `advertised.rules`: what clients of a network are told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    /// Where the clients are.
    pub network: IpNet,
    /// What they are to connect to.
    pub listener: Listener,
}

/// Reads a list of `NETWORK=NAME://host:port`.
pub(super) fn parse_rules(text: &str) -> Result<Vec<Rule>, Vec<SettingError>> {
    let entries = text.split(',').map(str::trim).filter(|entry| !entry.is_empty());
    let (mut rules, mut problems) = (Vec::new(), Vec::new());
    for entry in entries {
        match parse_rule(entry) {
            Ok(rule) => rules.push(rule),
            Err(why) => problems.push(SettingError::prefixed("advertised.rules", why)),
        }
    }
    if problems.is_empty() { Ok(rules) } else { Err(problems) }
}

fn parse_rule(entry: &str) -> Result<Rule, String> {
    let wrong = || {
        format!(
            "\"{entry}\" must have the form NETWORK=NAME://host:port, for example \
             10.0.0.0/8=PLAINTEXT://b1:9092"
        )
    };
    let (network, listener) = entry.split_once('=').ok_or_else(wrong)?;
    let network: IpNet = network.trim().parse().map_err(|_| wrong())?;
    let listener = parse_one(listener.trim())?;
    if listener.address.is_wildcard() || listener.address.port == 0 {
        return Err(format!("{entry} must have a host and a port that clients can connect to"));
    }
    Ok(Rule { network: network.trunc(), listener })
}

/// Reads `listener.security.protocol.map`.
pub(super) fn parse_protocols(text: &str) -> Result<BTreeMap<String, String>, Vec<SettingError>> {
    let mut protocols = BTreeMap::new();
    let mut problems = Vec::new();
    for entry in text.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
        match entry.split_once(':') {
            Some((name, protocol)) => {
                let [name, protocol] = [name, protocol].map(|it| it.trim().to_ascii_uppercase());
                protocols.insert(name, protocol);
            }
            None => problems.push(SettingError::prefixed(
                "listener.security.protocol.map",
                format!("\"{entry}\" must have the form NAME:PROTOCOL"),
            )),
        }
    }
    if problems.is_empty() { Ok(protocols) } else { Err(problems) }
}

/// The protocol that the map gives a listener.
pub(super) fn protocol_of(
    listener: &Listener,
    protocols: &BTreeMap<String, String>,
) -> Result<SecurityProtocol, SettingError> {
    let Some(given) = protocols.get(&listener.name) else {
        return Err(SettingError::prefixed(
            "listeners",
            format!(
                "{} has no security protocol. Add the listener to listener.security.protocol.map",
                listener.name
            ),
        ));
    };
    let known = SecurityProtocol::NAMES.into_iter().find(|(name, _)| name == given);
    let Some((_, protocol)) = known else {
        return Err(SettingError::prefixed(
            "listener.security.protocol.map",
            format!(
                "{given} (for listener {}) is not a security protocol. Use PLAINTEXT, SSL, \
                 SASL_PLAINTEXT or SASL_SSL",
                listener.name
            ),
        ));
    };
    Ok(protocol)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_that_kafka_accepts_are_accepted() {
        let protocols = parse_protocols(" a : ssl ,B:PLAINTEXT").unwrap();
        assert_eq!(protocols["A"], "SSL");
        for (text, host) in [
            ("A://::1:9092", "::1"),
            ("A+B://[b1]:1", "b1"),
            ("A://[fe80::1%eth0]:9092", "fe80::1%eth0"),
        ] {
            assert_eq!(parse_one(text).unwrap().address.host.as_deref(), Some(host));
        }
    }

    #[test]
    fn addresses() {
        let cases = [
            ("localhost:9092", Some("localhost"), 9092),
            (":9092", None, 9092),
            ("127.0.0.1:0", Some("127.0.0.1"), 0),
            ("[::1]:9092", Some("::1"), 9092),
            ("broker-1.example:1", Some("broker-1.example"), 1),
        ];
        for (text, host, port) in cases {
            let address = Address::parse(text).unwrap();
            assert_eq!((address.host.as_deref(), address.port), (host, port), "{text}");
            assert_eq!(address.to_string(), text);
        }
        for text in ["9092", "a:b", "::1:9092", "[x]:1", "[::1:1", "a:70000", "http://a:1", ""] {
            assert!(Address::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn one_port_has_one_socket() {
        let clash = |one: &str, two: &str| {
            let [one, two] = [one, two].map(|text| Address::parse(text).unwrap());
            one.clashes(&two) && two.clashes(&one)
        };
        for (one, two) in [
            (":1", "10.0.0.1:1"),
            ("0.0.0.0:1", "127.0.0.1:1"),
            ("localhost:1", "127.0.0.1:1"),
            ("[::]:1", "0.0.0.0:1"),
            ("a:1", "a:1"),
        ] {
            assert!(clash(one, two), "{one} {two}");
        }
        for (one, two) in
            [(":0", ":0"), (":1", ":2"), ("127.0.0.1:1", "[::1]:1"), ("0.0.0.0:1", "[::1]:1")]
        {
            assert!(!clash(one, two), "{one} {two}");
        }
    }

    #[test]
    fn lists() {
        let listeners = parse_list("listeners", "plaintext://:9092, IN-1://[::1]:1").unwrap();
        let texts: Vec<String> = listeners.iter().map(ToString::to_string).collect();
        assert_eq!(texts, ["PLAINTEXT://:9092", "IN-1://[::1]:1"]);
        let problems = parse_list("listeners", "A://:1,A://:2,b,C://x").unwrap_err();
        let expected = [
            "listeners: the listener name A is used more than once",
            "listeners: \"b\" must have the form NAME://host:port",
            "listeners: \"x\" must have the form host:port",
        ];
        let messages: Vec<String> = problems.into_iter().map(|problem| problem.message).collect();
        assert_eq!(messages, expected);
        assert!(parse_list("listeners", " ").is_err());
    }

    #[test]
    fn rules_name_a_network_and_what_it_reaches() {
        let rules = parse_rules("10.1.2.3/8=a://b1:1, 2001:db8::/32=A://[::1]:2").unwrap();
        let texts = rules.iter().map(|rule| format!("{}={}", rule.network, rule.listener));
        assert_eq!(texts.collect::<Vec<_>>(), ["10.0.0.0/8=A://b1:1", "2001:db8::/32=A://[::1]:2"]);
        assert_eq!(parse_rules("").unwrap(), []);
        for wrong in ["10.0.0.0/8", "x=A://b:1", "10.0.0.0/8=A://:1", "10.0.0.0/8=b:1"] {
            assert_eq!(parse_rules(wrong).unwrap_err().len(), 1, "{wrong}");
        }
    }

    #[test]
    fn a_listener_has_the_protocol_of_its_name() {
        let protocols = parse_protocols("A:PLAINTEXT,b:ssl,C:NONE,E:SASL_SSL").unwrap();
        let protocol =
            |text: &str| protocol_of(&parse_list("listeners", text).unwrap()[0], &protocols);
        assert_eq!(protocol("A://:1"), Ok(SecurityProtocol::Plaintext));
        assert_eq!(protocol("B://:1"), Ok(SecurityProtocol::Ssl));
        assert!(protocol("C://:1").unwrap_err().message.contains("is not a security protocol"));
        assert!(protocol("D://:1").unwrap_err().message.contains("has no security protocol"));
        assert_eq!(protocol("E://:1"), Ok(SecurityProtocol::SaslSsl));
    }
}
