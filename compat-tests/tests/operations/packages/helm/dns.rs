//! The addresses of pods, and the DNS that lags behind them.
//!
//! Each new pod gets a new address. Other pods learn it when CoreDNS's cache has expired, and
//! clients when their own has expired too. Each of these views is a hosts file. The clock is
//! simulated, so no test waits for a cache.

use std::collections::BTreeMap;
use std::fs::{File, Permissions};
use std::io::Write;
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use compat_tests::cluster::network::{Network, run};

/// The TTL in the CoreDNS configuration that kubeadm installs.
pub(super) const POD_LAG_SECONDS: u16 = 30;
/// Java caches that response for another 30 s.
pub(super) const CLIENT_LAG_SECONDS: u16 = POD_LAG_SECONDS + 30;

struct Record {
    node: usize,
    name: String,
    address: Ipv4Addr,
    age_seconds: u16,
}

pub(super) struct Dns {
    dir: PathBuf,
    hosts: usize,
    /// The names whose addresses never change.
    fixed: Vec<(String, Ipv4Addr)>,
    /// One for each pod that has ever existed, the oldest first.
    records: Vec<Record>,
}

impl Dns {
    /// Gives this process the clients' view.
    pub(super) fn new(dir: &Path, hosts: usize) -> Self {
        let mut dns = Self { dir: dir.to_owned(), hosts, fixed: Vec::new(), records: Vec::new() };
        dns.add_name("localhost", Ipv4Addr::LOCALHOST);
        run("ip addr add 10.78.0.1/24 dev bridge");
        run(&format!("mount --bind {} /etc/hosts", dir.join("hosts").display()));
        run("mount --bind /dev/null /etc/resolv.conf");
        for host in 0..hosts {
            ip(host, "route add 10.78.0.0/16 dev eth0");
        }
        dns
    }

    pub(super) fn add_name(&mut self, name: &str, address: Ipv4Addr) {
        self.fixed.push((name.to_owned(), address));
        self.publish();
    }

    /// Gives the new pod of `node` an address. Packets to the previous one get no response.
    pub(super) fn assign_address(&mut self, node: usize, name: String) {
        let address = Ipv4Addr::new(10, 78, 0, 2 + self.records.len() as u8);
        ip(node, "addr flush to 10.78.0.0/24");
        ip(node, &format!("addr add {address}/24 dev eth0"));
        self.records.push(Record { node, name, address, age_seconds: 0 });
        self.publish();
    }

    pub(super) fn address(&self, node: usize) -> Ipv4Addr {
        self.records.iter().rfind(|record| record.node == node).expect("a pod").address
    }

    pub(super) fn advance_clock(&mut self, seconds: u16) {
        for record in &mut self.records {
            record.age_seconds += seconds;
        }
        self.publish();
    }

    /// The `/etc/hosts` of the pod on `host`.
    pub(super) fn hosts_file(&self, host: usize) -> PathBuf {
        self.dir.join(format!("hosts-{host}"))
    }

    fn publish(&self) {
        self.write(&self.dir.join("hosts"), |record| record.age_seconds >= CLIENT_LAG_SECONDS);
        for host in 0..self.hosts {
            // The kubelet writes a pod's own name into its hosts file.
            self.write(&self.hosts_file(host), |record| {
                record.node == host || record.age_seconds >= POD_LAG_SECONDS
            });
        }
    }

    fn write(&self, path: &Path, is_known: impl Fn(&Record) -> bool) {
        let mut names = BTreeMap::new();
        names.extend(self.fixed.iter().cloned());
        for record in self.records.iter().filter(|record| is_known(record)) {
            names.insert(record.name.clone(), record.address);
        }
        let lines: Vec<_> = names.iter().map(|(name, ip)| format!("{ip:15} {name}\n")).collect();
        // The file is mounted and in use, so it is overwritten in place. It never gets shorter.
        let file = File::options().create(true).truncate(false).write(true).open(path);
        let mut file = file.expect("a file");
        file.write_all(lines.concat().as_bytes()).expect("it takes text");
        file.set_permissions(Permissions::from_mode(0o644)).expect("root may do that");
    }
}

fn ip(host: usize, line: &str) {
    run(&format!("nsenter --net={} ip {line}", Network::namespace(host)));
}
