//! Large and deep input gives a result or names a limit, on a stack of the documented size.

use gofka_schema::limits::{NESTING_MAX, STACK_BYTES};
use gofka_schema::{Direction, InvalidSchema};
use prost::encoding::bytes;

use super::records::well_known;
use super::{parse, proto3, try_parse};

fn on_documented_stack(test: impl FnOnce() + Send + 'static) {
    std::thread::Builder::new().stack_size(STACK_BYTES).spawn(test).unwrap().join().unwrap();
}

fn repeat(count: usize, text: impl Fn(usize) -> String) -> String {
    (1..=count).map(text).collect()
}

fn field(number: u32, content: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    bytes::encode(number, &content.to_vec(), &mut out);
    out
}

#[test]
fn a_schema_past_a_limit_is_too_large() {
    on_documented_stack(|| {
        let nested = |depth| "message A {".repeat(depth) + &"}".repeat(depth);
        let fields = |count| repeat(count, |n| format!("int32 f{n} = {n};"));
        let ranges = repeat(900, |n| format!("{n},"));
        for (body, limit) in [
            (nested(32), "31 levels"),
            (nested(50_000), "120 levels"),
            (format!("option (a) = {}{};", "{a".repeat(50), "}".repeat(50)), "31 levels"),
            (format!("option (a){} = 1;", ".a".repeat(50)), "31 parts"),
            (format!("package {}a;", "a.".repeat(100_000)), "bytes in the names"),
            (format!("message {} {{}}", "A".repeat(600)), "512 bytes"),
            (format!("message A {{ {} }}", fields(10_001)), "10000 fields"),
            (format!("message A {{ oneof o {{ {} }} }}", fields(1001)), "1000 fields"),
            (format!("message A {{ extensions {ranges} [a='{}']; }}", "x".repeat(9999)), "ranges"),
            (";".repeat(60_001), "60000 statements"),
        ] {
            match try_parse(&proto3(&body), &[]) {
                Err(InvalidSchema::TooLarge(why)) => assert!(why.contains(limit), "{why}"),
                other => panic!("{limit}: {:?}", other.err()),
            }
        }
        super::check_texts(&parse(&nested(31)));
    });
}

#[test]
fn long_tokens_and_chains_are_accepted() {
    on_documented_stack(|| {
        let (doc, space) = ("é".repeat(50_000) + &"a".repeat(300_000), " ".repeat(300_000));
        let option = format!("option (confluent.file_meta) = {{ doc: '{doc}' }};");
        let schema = parse(&format!("import 'confluent/meta.proto'; {space} {option} // {doc}"));
        assert!(schema.identity().contains(&doc));

        let links = repeat(5000, |n| format!("message M{n} {{ M{0} a = 1; M{0} b = 2; }}", n - 1));
        let [new, old] = ["bool", "bytes"].map(|last| {
            let chain = proto3(&format!("{links} message M0 {{ {last} a = 1; }}"));
            try_parse(&proto3("import 'c'; message A { M5000 a = 1; }"), &[("c", &chain)]).unwrap()
        });
        assert_eq!(new.incompatibilities(&old, Direction::Backward).len(), 1);

        let files = (0..1001).map(|n| (n.to_string(), format!("import '{}';", n + 1)));
        let files: Vec<_> = files.chain([("1001".to_owned(), "package p;".to_owned())]).collect();
        let files: Vec<_> = files.iter().map(|(name, text)| (&**name, &**text)).collect();
        assert!(try_parse("import '2';", &files).is_ok());
        assert!(matches!(try_parse("import '1';", &files), Err(InvalidSchema::TooLarge(_))));
    });
}

#[test]
fn the_depth_of_a_record_is_limited_also_through_any() {
    on_documented_stack(|| {
        let schema = well_known();
        let wrappers = [
            |inner: &[u8]| field(7, inner),
            |inner: &[u8]| field(1, &[field(1, b"x/M"), field(2, inner)].concat()),
        ];
        for wrap in wrappers {
            let record = |depth| [vec![0], (1..depth).fold(Vec::new(), |d, _| wrap(&d))].concat();
            let json = schema.decode(&record(NESTING_MAX)).unwrap();
            assert_eq!(schema.encode(&json, None).unwrap(), record(NESTING_MAX));
            assert!(schema.decode(&record(3000)).unwrap_err().0.ends_with("limit of 120 levels"));
        }
        for depth in [NESTING_MAX, 100_000] {
            let json = format!("{{\"value\":{}{}}}", "[".repeat(depth), "]".repeat(depth));
            assert!(schema.encode(&json, None).unwrap_err().0.ends_with("limit of 120 levels"));
        }
        let groups = [vec![0], vec![0x7b; 500_000], vec![0x7c; 500_000]].concat();
        assert_eq!(schema.decode(&groups).unwrap(), "{}");
    });
}

#[test]
fn a_small_record_cannot_decode_to_unlimited_json() {
    let fields = repeat(100, |n| format!("bool {}{n} = {};", "f".repeat(400), n + 1));
    let schema = parse(&proto3(&format!("message M {{ repeated M m = 1; {fields} }}")));
    let error = schema.decode(&[vec![0], [10, 0].repeat(10_000)].concat()).unwrap_err();
    assert!(error.0.contains("exceeds the limit of 67108864 bytes"), "{error}");
}
