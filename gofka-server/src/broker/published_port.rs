//! Finds out whether the container's host publishes the broker's port under the same number, as
//! `docker run -p 9092:9092` does, and then sends the host's clients to `localhost` (ADR 12).
//!
//! Before the real listener opens, the node connects to that port of the host, and sees whether it
//! reaches itself. It sends nothing on that connection, because another broker may have the port.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use gofka_config::{Role, Rule, ServerConfig};
use gofka_node::log;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, lookup_host};
use tokio::time::timeout;
use uuid::Uuid;

/// The name of the host, for engines that run in a virtual machine.
const HOST_NAME: &str = "host.docker.internal";
const LOOKUP_LIMIT: Duration = Duration::from_millis(200);
/// A start takes this much longer if a firewall or another program has the host's port.
const PROBE_LIMIT: Duration = Duration::from_secs(1);
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// Identifies one accepted connection. It is shorter than the size field of a response, so a client
/// that comes early sees only a closed connection.
type Tag = [u8; 3];

/// Adds an advertised rule for each address from which the host's clients arrive.
pub(super) async fn advertise_to_host(config: &mut ServerConfig) {
    if !config.may_have_published_port || config.role == Role::Controller {
        return;
    }
    let Some(mut listener) = config.listeners.first().cloned() else { return };
    listener.address.host = Some("localhost".to_owned());
    for source in sources_of_host(listener.address.port).await {
        log::info!(
            "the container's host publishes this port, so clients from {source} are sent to {}. \
             Set advertised.listeners to change that",
            listener.address
        );
        config.rules.push(Rule { network: source.into(), listener: listener.clone() });
    }
}

async fn sources_of_host(port: u16) -> Vec<IpAddr> {
    let routes = std::fs::read_to_string("/proc/net/route").unwrap_or_default();
    let Some(gateway) = default_gateway(&routes) else { return Vec::new() };
    // The real listener reports a port that is in use.
    let Ok(listener) = TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).await else {
        return Vec::new();
    };
    let mut sources = Vec::new();
    let found = timeout(PROBE_LIMIT, source_through(&listener, (gateway, port).into())).await;
    sources.extend(found.ok().and_then(Result::ok));
    if let Ok(Ok(mut addresses)) = timeout(LOOKUP_LIMIT, lookup_host((HOST_NAME, port))).await
        && let Some(host) = addresses.find(|host| host.is_ipv4() && host.ip() != gateway)
    {
        // Such an engine may publish the port after it has started the container.
        let attempts = async {
            loop {
                match source_through(&listener, host).await {
                    Ok(source) => return source,
                    Err(_) => tokio::time::sleep(RETRY_PAUSE).await,
                }
            }
        };
        sources.extend(timeout(PROBE_LIMIT, attempts).await);
    }
    sources.dedup();
    sources
}

/// The address from which a connection to `target` arrives at `listener`. Fails or never returns if
/// it arrives elsewhere.
async fn source_through(listener: &TcpListener, target: SocketAddr) -> io::Result<IpAddr> {
    let mut accepted: Vec<(Tag, IpAddr)> = Vec::new();
    let mut received = std::pin::pin!(read_tag(target));
    loop {
        tokio::select! {
            tag = &mut received => {
                let tag = tag?;
                let own = accepted.iter().find(|(sent, _)| *sent == tag);
                return own.map(|(_, source)| *source).ok_or(io::ErrorKind::InvalidData.into());
            }
            connection = listener.accept() => {
                let (mut stream, source) = connection?;
                let [.., a, b, c] = Uuid::new_v4().into_bytes();
                if stream.write_all(&[a, b, c]).await.is_ok() {
                    accepted.push(([a, b, c], source.ip()));
                }
            }
        }
    }
}

async fn read_tag(target: SocketAddr) -> io::Result<Tag> {
    let mut tag = Tag::default();
    TcpStream::connect(target).await?.read_exact(&mut tag).await?;
    Ok(tag)
}

/// Reads the gateway of the default route from the text of Linux's routing table.
fn default_gateway(routes: &str) -> Option<Ipv4Addr> {
    for line in routes.lines() {
        if let [_, "00000000", gateway, ..] = line.split_whitespace().collect::<Vec<_>>()[..]
            && let Ok(gateway @ 1..) = u32::from_str_radix(gateway, 16)
        {
            return Some(gateway.to_ne_bytes().into());
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_gateway_is_that_of_the_default_route() {
        let local = "Iface\tDestination\tGateway\tFlags\neth0\t000011AC\t00000000\t0001\n";
        assert_eq!(default_gateway(local), None);
        let routes = format!("{local}eth0\t00000000\t010011AC\t0003\n");
        assert_eq!(default_gateway(&routes), Some(Ipv4Addr::new(172, 17, 0, 1)));
    }

    #[tokio::test]
    async fn a_port_counts_only_if_it_leads_back_to_this_node() {
        let own = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = own.local_addr().unwrap();
        let _early_client = TcpStream::connect(address).await.unwrap();
        assert_eq!(source_through(&own, address).await.unwrap(), address.ip());

        let other = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let greet = async { other.accept().await.unwrap().0.write_all(b"SSH").await.unwrap() };
        let (found, ()) = tokio::join!(source_through(&own, other.local_addr().unwrap()), greet);
        assert_eq!(found.unwrap_err().kind(), io::ErrorKind::InvalidData);
    }
}
