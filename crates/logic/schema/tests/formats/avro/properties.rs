//! Properties that hold for random schemas and data.

use apache_avro::reader::datum::GenericDatumReader;
use gofka_schema::{Direction, Schema};
use serde_json::{Value, json};

use super::generate::Generator;
use super::{parse, try_parse};

/// A random schema, and a valid version of it with a few changes.
fn versions(random: &mut Generator) -> [(Value, Schema); 2] {
    let old = random.record(2);
    loop {
        let mut new = old.clone();
        for _ in 0..=random.below(2) {
            random.change(&mut new);
        }
        if let Ok(parsed) = try_parse(&new.to_string(), &[])
            && new != old
        {
            return [(new, parsed), (old.clone(), parse(&old.to_string()))];
        }
    }
}

fn data(random: &mut Generator, schema: &Value) -> Vec<u8> {
    let mut data = Vec::new();
    random.data(schema, schema, &mut data);
    data
}

/// `apache-avro` ignores the aliases of fields when it reads, so it cannot judge such a reader.
fn has_field_alias(schema: &Value) -> bool {
    let text = schema.to_string();
    ["f", "g", "next"].iter().any(|name| text.contains(&format!(r#""aliases":["{name}"#)))
}

#[test]
fn apache_avro_reads_the_data_of_every_compatible_schema() {
    let (mut compatible, mut incompatible, mut unreadable) = (0, 0, 0);
    for seed in 0..600 {
        let random = &mut Generator::new(seed);
        let [(new_json, new), (old_json, old)] = versions(random);
        for (direction, reader, writer) in [
            (Direction::Backward, &new_json, &old_json),
            (Direction::Forward, &old_json, &new_json),
        ] {
            if has_field_alias(reader) {
                continue;
            }
            let [reading, writing] =
                [reader, writer].map(|it| apache_avro::Schema::parse(it.clone()).unwrap());
            let library =
                GenericDatumReader::builder(&writing).reader_schema(&reading).build().unwrap();
            let failure =
                (0..12).find_map(|_| library.read_value(&mut &data(random, writer)[..]).err());
            if new.incompatibilities(&old, direction).is_empty() {
                assert!(failure.is_none(), "seed {seed}: {reader} reads {writer}: {failure:?}");
                compatible += 1;
            } else {
                incompatible += 1;
                unreadable += usize::from(failure.is_some());
            }
        }
    }
    let counts = format!("{compatible} compatible, {incompatible} not, {unreadable} unreadable");
    println!("{counts}");
    // The library resolves values and ignores names, so it reads some data that Java refuses.
    assert!(compatible > 400 && incompatible > 300 && unreadable > incompatible / 2, "{counts}");
}

#[test]
fn apache_avro_accepts_the_same_ascii_names() {
    let characters = (0..=127).map(char::from).filter(|it| *it != '.');
    let names = characters.flat_map(|it| [format!("{it}a"), format!("a{it}"), it.to_string()]);
    for name in names.chain([String::new()]) {
        let fields = json!([{"name": "a", "type": "int"}, {"name": name, "type": "int"}]);
        for schema in [
            json!({"type": "fixed", "name": name, "size": 1}),
            json!({"type": "record", "name": "R", "fields": fields}),
            json!({"type": "enum", "name": "E", "symbols": ["a", name]}),
            json!({"type": "enum", "name": "E", "symbols": ["a"], "default": name}),
        ] {
            let is_accepted = try_parse(&schema.to_string(), &[]).is_ok();
            assert_eq!(is_accepted, apache_avro::Schema::parse(schema.clone()).is_ok(), "{schema}");
        }
    }
}

#[test]
fn decoding_and_encoding_give_the_same_data() {
    for seed in 0..400 {
        let random = &mut Generator::new(seed);
        let json = random.record(3);
        let schema = parse(&json.to_string());
        for _ in 0..8 {
            let data = data(random, &json);
            let decoded = schema.decode(&data).unwrap();
            serde_json::from_str::<Value>(&decoded).unwrap();
            assert_eq!(schema.encode(&decoded, None).as_ref(), Ok(&data), "{json}: {decoded}");
        }
    }
}

fn damage(random: &mut Generator, text: &str) -> String {
    let pieces = [
        "",
        "\"",
        ".",
        "é",
        "[",
        "}",
        "/*",
        "-1e400",
        "\\u0000",
        r#""namespace":"","#,
        r#""namespace":"a.","#,
        r#""aliases":["z",".y"],"#,
        r#""z":{"b":1.50,"a":[]},"y":null,"#,
        r#""logicalType":"decimal","precision":2,"#,
    ];
    let mut characters: Vec<_> = text.chars().collect();
    let starts: Vec<_> = (1..characters.len()).filter(|at| characters[at - 1] == '{').collect();
    let at = match random.below(2) {
        0 if !starts.is_empty() => random.pick(&starts),
        _ => random.below(characters.len()),
    };
    characters.splice(at..at + random.below(3) / 2, random.pick(&pieces).chars());
    characters.into_iter().collect()
}

#[test]
fn damaged_schemas_and_data_give_errors_or_stable_results() {
    let logical = [
        (r#""int""#, r#"{"type":"int","logicalType":"date"}"#),
        (r#""long""#, r#"{"type":"long","logicalType":"timestamp-micros"}"#),
        (r#""bytes""#, r#"{"type":"bytes","logicalType":"decimal","precision":7,"scale":2}"#),
    ];
    let (mut schemas, mut records) = (0, 0);
    for seed in 0..1500 {
        let random = &mut Generator::new(seed);
        let json = random.record(2);
        let original = logical.iter().fold(json.to_string(), |text, it| text.replace(it.0, it.1));
        let Ok(schema) = try_parse(&damage(random, &original), &[]) else { continue };
        schemas += 1;
        let (text, normalized) = (schema.text(), schema.normalized());
        assert_eq!(parse(&text).text(), text);
        assert_eq!(parse(&schema.readable()).identity(), schema.identity());
        let sorted = parse(&normalized);
        assert_eq!([sorted.normalized(), sorted.identity()], [normalized.as_str(); 2]);
        assert_eq!(sorted.incompatibilities(&schema, Direction::Backward), []);
        for _ in 0..8 {
            let mut data = data(random, &json);
            let at = random.below(2 * data.len() + 1);
            if let Some(byte) = data.get_mut(at) {
                *byte = random.bits() as u8;
            }
            let Ok(decoded) = schema.decode(&data) else { continue };
            records += 1;
            let again = schema.encode(&decoded, None).and_then(|data| schema.decode(&data));
            assert_eq!(again.as_ref(), Ok(&decoded), "{text}");
            if let Ok(data) = schema.encode(&damage(random, &decoded), None) {
                schema.decode(&data).unwrap();
            }
        }
    }
    assert!(schemas > 200 && records > 1000, "{schemas} schemas, {records} records");
}
