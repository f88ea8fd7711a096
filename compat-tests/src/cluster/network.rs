//! A network of hosts, one for each node: a bridge with a cable to each network namespace. Cables
//! can be pulled, and packets dropped in one direction only.
//!
//! Created by the fault runs in their own network namespace (`faults::namespace`), so a killed run
//! leaves nothing behind. Clients connect from the bridge, or from a node's host.

use std::io;
use std::net::Ipv4Addr;
use std::process::{Command, Output};

use tempfile::TempDir;

/// Where the names of network namespaces are mounted.
const NAMES: &str = "/run/netns";
const BRIDGE: &str = "bridge";
/// The address of clients that are not on a node's host.
const AT_BRIDGE: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 1);

/// Less than the clients of a run write.
const LITTLE: &str = "rate 500kbit burst 16kb latency 400ms";

/// The hosts and the cables between them.
#[derive(Debug)]
pub struct Network {
    hosts: usize,
}

impl Network {
    /// Creates hosts `0..hosts`, all connected.
    pub fn of(hosts: usize) -> Self {
        // No other process sees the names then.
        run("mount -t tmpfs none /run");
        run(&format!("ip link add {BRIDGE} type bridge"));
        run(&format!("ip addr add {AT_BRIDGE}/24 dev {BRIDGE}"));
        run(&format!("ip link set {BRIDGE} up"));
        for host in 0..hosts {
            let name = name(host);
            let at_bridge = cable(host);
            run(&format!("ip netns add {name}"));
            run(&format!("ip link add {at_bridge} type veth peer name eth0 netns {name}"));
            run(&format!("ip link set {at_bridge} master {BRIDGE} up"));
            run(&format!("ip -n {name} addr add {}/24 dev eth0", address(host)));
            run(&format!("ip -n {name} link set eth0 up"));
            run(&format!("ip -n {name} link set lo up"));
        }
        run("nft add table bridge cuts");
        run("nft add chain bridge cuts forward { type filter hook forward priority 0 ; }");
        Self { hosts }
    }

    /// A new directory in memory. It goes with the mount namespace, even if the process is killed.
    pub fn private_dir(&self) -> TempDir {
        tempfile::tempdir_in("/run").expect("a temporary directory")
    }

    /// The file of a host's network namespace.
    pub fn namespace(host: usize) -> String {
        format!("{NAMES}/{}", name(host))
    }

    pub fn address(host: usize) -> Ipv4Addr {
        address(host)
    }

    /// Pulls a host's cable: neither nodes nor clients reach it, nor it them.
    pub fn pull(&self, host: usize) {
        run(&format!("ip link set {} down", cable(host)));
    }

    /// Drops whatever `from` sends to `to`. Clients reach both.
    pub fn silence(&self, from: usize, to: usize) {
        let (source, target) = (address(from), address(to));
        run(&format!("nft add rule bridge cuts forward ip saddr {source} ip daddr {target} drop"));
    }

    /// Drops the packets of the replication stream from `leader` to `follower`, which is the
    /// follower's connection to that node that has received most. Other connections work.
    pub fn drop_stream(&self, follower: usize, leader: usize) {
        let list =
            format!("ip netns exec {} ss -HOtin dst {}:19093", name(follower), address(leader));
        let sockets = output(&list);
        let received = |line: &&str| -> Option<u64> {
            line.split_once("bytes_received:")?.1.split(' ').next()?.parse().ok()
        };
        let busiest = sockets.lines().max_by_key(received).expect("a connection");
        let port = busiest.split_whitespace().nth(3).and_then(|local| local.rsplit(':').next());
        for end in ["sport", "dport"] {
            let port = port.expect("a local address");
            run(&format!("nft add rule bridge cuts forward tcp {end} {port} drop"));
        }
    }

    /// Drops whatever goes between a host and the others, in both directions.
    pub fn isolate(&self, host: usize) {
        for other in (0..self.hosts).filter(|other| *other != host) {
            self.silence(host, other);
            self.silence(other, host);
        }
    }

    /// Makes firewalls refuse the connections between a host and the others. Clients reach all.
    pub fn reject(&self, host: usize) {
        for other in (0..self.hosts).filter(|other| *other != host) {
            for (at, from) in [(host, other), (other, host)] {
                let nft = format!("ip netns exec {} nft add", name(at));
                run(&format!("{nft} table ip firewall"));
                run(&format!(
                    "{nft} chain ip firewall input {{ type filter hook input priority 0 ; }}"
                ));
                // A reset has to pass the firewall at the other end.
                let packets = format!("ip saddr {} tcp flags & rst == 0", address(from));
                run(&format!("{nft} rule ip firewall input {packets} reject with tcp reset"));
            }
        }
    }

    /// Lets a host's cable take little, in both directions.
    pub fn slow(&self, host: usize) {
        let (name, cable) = (name(host), cable(host));
        run(&format!("tc qdisc add dev {cable} root tbf {LITTLE}"));
        run(&format!("tc -n {name} qdisc add dev eth0 root tbf {LITTLE}"));
    }

    /// Limits the traffic to a host to `rate`, such as `10mbit`, with a short queue.
    pub fn limit(&self, host: usize, rate: &str) {
        run(&format!(
            "tc qdisc add dev {} root tbf rate {rate} burst 16kb latency 50ms",
            cable(host)
        ));
    }

    /// The same only for the traffic from the other hosts, and with a queue of `queue_ms`.
    pub fn limit_peers(&self, host: usize, rate: &str, queue_ms: u32) {
        let device = format!("dev {}", cable(host));
        run(&format!("tc qdisc add {device} root handle 1: htb default 1"));
        run(&format!("tc class add {device} parent 1: classid 1:1 htb rate 1gbit quantum 65536"));
        let limit = format!("tbf rate {rate} burst 32kb latency {queue_ms}ms");
        run(&format!("tc qdisc add {device} parent 1:1 {limit}"));

        // The handle of the queue itself bypasses its classes.
        let from_clients = format!("protocol ip u32 match ip src {AT_BRIDGE}/32");
        run(&format!("tc filter add {device} parent 1: {from_clients} flowid 1:0"));
    }

    /// Sends what `host` has for the other hosts through the TUN device `device`, which moves into
    /// its namespace. Clients still reach it through the bridge.
    pub fn route_through(&self, host: usize, device: &str) {
        let (name, source) = (name(host), address(host));
        run(&format!("ip link set {device} netns {name}"));
        // Large packets keep the cost of the program behind the device low.
        run(&format!("ip -n {name} link set {device} mtu 65000 txqueuelen 10000 up"));
        for other in (0..self.hosts).filter(|other| *other != host).map(address) {
            run(&format!("ip -n {name} route add {other} dev {device} src {source}"));
        }
    }

    /// Restores all links, at their full speed.
    pub fn heal(&self) {
        run("nft flush chain bridge cuts forward");
        for host in 0..self.hosts {
            // Refused where the firewall or the cable is as it was.
            attempt(&format!("ip netns exec {} nft delete table ip firewall", name(host))).ok();
            attempt(&format!("tc qdisc del dev {} root", cable(host))).ok();
            attempt(&format!("tc -n {} qdisc del dev eth0 root", name(host))).ok();
        }
        for host in 0..self.hosts {
            run(&format!("ip link set {} up", cable(host)));
        }
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        // The next cluster of this process creates them again. The kernel removes a namespace
        // slowly, and its links stay until then.
        let hosts = (0..self.hosts).flat_map(|host| {
            [format!("ip link del {}", cable(host)), format!("ip netns del {}", name(host))]
        });
        let others = [format!("ip link del {BRIDGE}"), "nft delete table bridge cuts".to_owned()];
        for line in hosts.chain(others).chain(["umount /run".to_owned()]) {
            attempt(&line).ok();
        }
    }
}

fn name(host: usize) -> String {
    format!("node{host}")
}

/// The end of a host's cable that is at the bridge.
fn cable(host: usize) -> String {
    format!("cable{host}")
}

fn address(host: usize) -> Ipv4Addr {
    Ipv4Addr::new(10, 77, 0, 2 + host as u8)
}

/// Runs a command of words without spaces, which must succeed.
pub fn run(line: &str) {
    output(line);
}

/// What such a command prints.
fn output(line: &str) -> String {
    let output = attempt(line).unwrap_or_else(|error| panic!("{line}: {error}"));
    assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn attempt(line: &str) -> io::Result<Output> {
    let mut words = line.split(' ');
    Command::new(words.next().expect("a program")).args(words).output()
}
