//! Tests every version of every API over real sockets against a real broker: valid bodies with
//! random contents get a response, mutated ones get a response or close their connection, both in
//! time, and memory stays bounded.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use gofka_api::{TABLE, old_versions};
use gofka_requests::{ListenerInfo, ListenerKind};
use gofka_wire::ApiKey;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

use super::*;

const CLIENTS: u64 = 8;
const SEEDS: u64 = 4;
/// After the client has closed its side, the connection closes soon, whatever the request.
const ANSWER_MAX: Duration = Duration::from_secs(60);
/// The requests usually add about 20 MiB.
const MEMORY_BYTES_MAX: usize = 128 << 20;

#[derive(Clone, Copy)]
struct Case {
    key: i16,
    version: i16,
    header_version: i16,
    seed: u64,
}

impl Case {
    fn frame(self, body: &[u8]) -> Vec<u8> {
        let mut bytes = Vec::new();
        bytes.extend(self.key.to_be_bytes());
        bytes.extend(self.version.to_be_bytes());
        bytes.extend(77i32.to_be_bytes());
        bytes.extend([0, 1, b'h']);
        if self.header_version >= 2 {
            bytes.push(0);
        }
        bytes.extend(body);
        [&(bytes.len() as i32).to_be_bytes()[..], &bytes].concat()
    }

    /// Requests whose contents may legitimately cause a long wait, or no response.
    fn may_be_silent(self) -> bool {
        let silent = [ApiKey::Produce, ApiKey::Fetch, ApiKey::JoinGroup, ApiKey::SyncGroup];
        silent.iter().any(|key| *key as i16 == self.key)
    }
}

fn cases() -> Vec<Case> {
    let mut cases = Vec::new();
    for entry in TABLE {
        for version in old_versions::oldest(entry.api)..=entry.api.highest() {
            let header_version = entry.api.request_header_version(version);
            let key = entry.api.key();
            let case = |seed| Case { key, version, header_version, seed };
            cases.extend((1..=SEEDS).map(case));
        }
    }
    cases
}

/// Sends `bytes`, closes the client's side, and returns what the server sent before it closed.
async fn exchange(address: SocketAddr, bytes: &[u8]) -> Vec<u8> {
    let mut stream = TcpStream::connect(address).await.expect("the server accepts");
    let mut answer = Vec::new();
    let talk = async {
        // The server may have closed already; what it sent before still counts.
        let _ = stream.write_all(bytes).await;
        let _ = stream.shutdown().await;
        let _ = stream.read_to_end(&mut answer).await;
    };
    tokio::time::timeout(ANSWER_MAX, talk).await.expect("an answer or an end in time");
    answer
}

async fn check(address: SocketAddr, case: Case) {
    let body = grammar::sample_body(case.key, case.version, case.seed);
    let answer = exchange(address, &case.frame(&body)).await;
    let at = format!("key {} version {} seed {}", case.key, case.version, case.seed);
    if !case.may_be_silent() {
        assert!(answer.len() > 8, "{at}: a valid request got no answer: {body:?}");
    }
    assert!(answer.is_empty() || answer[4..8] == 77i32.to_be_bytes(), "{at}: {answer:?}");
    for (index, value) in [(0, 0xff), (1, 0x7f), (2, 0x80), (3, 0xff), (5, 0x01), (9, 0xff)] {
        let mut mutated = body.clone();
        let step = mutated.len() / 7 + 1;
        for byte in mutated.iter_mut().skip(index).step_by(step + case.seed as usize) {
            *byte = value;
        }
        exchange(address, &case.frame(&mutated)).await;
    }
}

fn peak_bytes() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").expect("the kernel tells");
    let line = status.lines().find(|line| line.starts_with("VmHWM")).expect("it has a peak");
    line.split_whitespace().nth(1).and_then(|kib| kib.parse::<usize>().ok()).expect("KiB") * 1024
}

async fn start(dir: &Path) -> (Listeners, SocketAddr) {
    let broker = gofka_assembly::broker_for_tests(dir).await;
    let info = ListenerInfo { name: "PLAINTEXT".into(), kind: ListenerKind::Client };
    let spec =
        ListenerSpec { info, host: "127.0.0.1".into(), port: 0, protection: Protection::default() };

    let mut bound = Bound::bind(&[spec], &NetOptions::default()).await.unwrap();
    bound.listen(&NetOptions::default()).unwrap();
    let address = bound.addresses()[0][0];
    (bound.start(broker, NetOptions::default()).unwrap(), address)
}

/// The memory that the process takes from now on, at its peak.
fn watch_memory() -> impl Fn() -> usize {
    std::fs::write("/proc/self/clear_refs", "5").expect("the kernel resets the peak");
    let before = peak_bytes();
    move || peak_bytes().saturating_sub(before)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_request_gets_an_answer_or_an_end() {
    let dir = tempfile::tempdir().unwrap();
    let (listeners, address) = start(dir.path()).await;

    let grown = watch_memory();
    let mut clients = JoinSet::new();
    for client in 0..CLIENTS {
        clients.spawn(async move {
            for case in cases().into_iter().skip(client as usize).step_by(CLIENTS as usize) {
                check(address, case).await;
            }
        });
    }
    while let Some(client) = clients.join_next().await {
        client.expect("no client found a fault");
    }
    let grown = grown();

    listeners.stop(Duration::ZERO).await;
    println!("the process grew by {} MiB", grown >> 20);
    assert!(grown < MEMORY_BYTES_MAX, "the broker took too much memory");
}

/// The length of arrays that an API must accept: the partitions of a node, or half as many of the
/// things that an administrator names.
fn advertised_length(api: ApiKey) -> u32 {
    match api {
        ApiKey::JoinGroup => 256,
        ApiKey::FindCoordinator
        | ApiKey::LeaveGroup
        | ApiKey::DescribeGroups
        | ApiKey::ListGroups
        | ApiKey::DeleteGroups
        | ApiKey::ConsumerGroupDescribe
        | ApiKey::ShareGroupDescribe
        | ApiKey::StreamsGroupDescribe
        | ApiKey::StreamsGroupTopologyDescriptionUpdate
        | ApiKey::ShareFetch
        | ApiKey::ShareAcknowledge
        | ApiKey::CreateAcls
        | ApiKey::DeleteAcls
        | ApiKey::DescribeUserScramCredentials
        | ApiKey::DescribeClientQuotas => 50_000,
        ApiKey::AlterClientQuotas
        | ApiKey::AlterUserScramCredentials
        | ApiKey::CreateDelegationToken
        | ApiKey::DescribeDelegationToken
        | ApiKey::DescribeQuorum
        | ApiKey::UpdateFeatures
        | ApiKey::ListConfigResources
        | ApiKey::AddRaftVoter => 20_000,
        _ => 100_000,
    }
}

/// Work that is quadratic in the length of an array exceeds the deadline of `exchange`.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_array_can_have_its_advertised_length() {
    let dir = tempfile::tempdir().unwrap();
    let (listeners, address) = start(dir.path()).await;
    let mut problems = Vec::new();

    for api in TABLE.iter().map(|entry| entry.api) {
        let (key, version) = (api.key(), api.highest());
        let case =
            Case { key, version, header_version: api.request_header_version(version), seed: 0 };
        let bodies = grammar::wide_bodies(key, version, advertised_length(api.api_key()));

        for (array, body) in bodies.enumerate() {
            let grown = watch_memory();
            let is_accepted = grammar::check(key, version, &body).is_ok();
            let response = exchange(address, &case.frame(&body)).await;
            let grown = grown();

            println!("{api:?}, array {array}: {} MiB", grown >> 20);
            let is_served = is_accepted && (response.len() > 8 || case.may_be_silent());
            if !is_served || grown > 2 * MEMORY_BYTES_MAX {
                problems.push(format!("{api:?}, array {array}: served {is_served}, {grown} bytes"));
            }
        }
    }

    listeners.stop(Duration::ZERO).await;
    assert!(problems.is_empty(), "{problems:#?}");
}
