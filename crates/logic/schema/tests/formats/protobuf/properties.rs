//! Mutated schemas and random data never panic, and whatever is accepted keeps its promises.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use gofka_schema::{Direction, Schema};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::{Config, RngSeed};

use super::records::{scalars, well_known};
use super::{SAMPLES, check_texts, parse, try_parse};

fn seeded(cases: u32) -> Config {
    Config { cases, rng_seed: RngSeed::Fixed(46), failure_persistence: None, ..Config::default() }
}

fn check_schema(text: &str) {
    if let Ok(schema) = try_parse(text, &[]) {
        check_texts(&schema);
        assert_eq!(schema.incompatibilities(&parse(&schema.normalized()), Direction::Forward), []);
    }
    // An import takes another path through the parser.
    if let Ok(schema) =
        try_parse("import 'a'; message M { optional Legacy a = 1; }", &[("a", text)])
    {
        check_data(&schema, &[0, 10, 0]);
    }
}

fn check_data(schema: &Schema, data: &[u8]) {
    if let Ok(json) = schema.decode(data) {
        assert_eq!(schema.decode(&schema.encode(&json, None).expect(&json)).unwrap(), json);
    }
}

proptest! {
    #![proptest_config(seeded(200))]

    #[test]
    fn mutated_text(sample in 0..2_usize, from: Index, to: Index, edit in 0..4) {
        let separators: &[char] = if edit == 0 { &[' '] } else { &[';', '\n'] };
        let mut parts: Vec<_> = SAMPLES[sample].0.split_inclusive(separators).collect();
        let (from, to) = (from.index(parts.len()), to.index(parts.len()));
        match edit {
            0 => parts[to] = parts[from],
            1 => _ = parts.remove(from),
            _ => parts.swap(from, to),
        }
        check_schema(&parts.concat());
    }

    #[test]
    fn mutated_descriptor(sample in 0..2_usize, place: Index, byte in 0..128_u8) {
        let mut bytes = BASE64_STANDARD.decode(SAMPLES[sample].1.replace('\n', "")).unwrap();
        *place.get_mut(&mut bytes) = byte;
        check_schema(&BASE64_STANDARD.encode(bytes));
    }
}

#[test]
fn random_data() {
    let schemas = [scalars(), well_known(), parse(SAMPLES[0].0), parse(SAMPLES[1].0)];
    let value = prop_oneof![
        any::<[u8; 8]>().prop_map(|bytes| (1, bytes.to_vec())),
        any::<[u8; 4]>().prop_map(|bytes| (5, bytes.to_vec())),
        (0..128_u8).prop_map(|byte| (0, vec![byte])),
        vec(0..20_u8, 0..5).prop_map(|bytes| (2, [vec![bytes.len() as u8], bytes].concat())),
    ];
    proptest!(seeded(5000), |(fields in vec((1..16_u8, value), 1..3))| {
        let mut data = vec![0];
        for (number, (wire_type, bytes)) in fields {
            data.push(number << 3 | wire_type);
            data.extend(bytes);
        }
        for schema in &schemas {
            check_data(schema, &data);
        }
    });
}
