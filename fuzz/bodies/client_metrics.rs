//! Any bytes as the metrics that a client pushes: they are refused, or become a bounded number of
//! series, each once and with labels that Prometheus takes.

use std::collections::BTreeSet;

use gofka_node::telemetry::series;

const ROOM: usize = 4;

fn field(number: u8, bytes: &[u8]) -> Vec<u8> {
    [&[number << 3 | 2, bytes.len() as u8][..], bytes].concat()
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let double = [&[4 << 3 | 1][..], &1.5_f64.to_le_bytes()].concat();
    let integer = [&[6 << 3 | 1][..], &7_i64.to_le_bytes()].concat();
    let pair = |key: &[u8], any: &[u8]| [field(1, key), field(2, any)].concat();
    let resource = field(1, &field(1, &pair(b"group_id", &field(1, b"g"))));
    let point = |value: &[u8], any| field(1, &[value, &field(7, &pair(b"node.id", any))].concat());
    let gauge = field(5, &[point(&double, &[3 << 3, 1]), point(&integer, &double)].concat());
    let sum = field(7, &[&point(&integer, &[2 << 3, 1])[..], &[2 << 3, 2, 3 << 3, 1]].concat());
    let data = |kind: Vec<u8>| {
        let metric = field(2, &[field(1, b"a.b"), kind].concat());
        field(1, &[&resource[..], &field(2, &metric)].concat())
    };
    let seeds = vec![data(gauge), data(sum)];
    assert!(
        seeds.iter().all(|it| series::of(it, &|_| true, ROOM).is_ok_and(|it| !it.0.is_empty()))
    );
    seeds
}

/// One input.
pub(crate) fn run(data: &[u8]) {
    let Ok((all, _)) = series::of(data, &|_| true, ROOM) else { return };
    assert!(all.len() <= ROOM);
    assert_eq!(all.iter().map(|one| &one.labels).collect::<BTreeSet<_>>().len(), all.len());
    for one in &all {
        let mut names = BTreeSet::new();
        for label in one.labels.split_terminator('\0') {
            let (name, value) = label.split_once('=').expect("it has a value");
            assert!(name.starts_with(|first: char| first.is_ascii_alphabetic()), "{name}");
            assert!(name.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_'), "{name}");
            assert!(names.insert(name) && !value.contains(char::is_control), "{label}");
        }
        assert!(names.contains("name") && !names.contains("client_id") && one.labels.len() < 1024);
    }
}
