//! Expressions, their mistakes and limits, and the decoders.

use std::time::Instant;

use proptest::prelude::*;

use super::*;

const ORDER: &str = r#" {"status": "failed", "total": 180.5, "count": 3, "note": null,
    "id": 9007199254740993, "max": 18446744073709551615, "huge": 123456789012345678901234567890,
    "long": "9007199254740993", "to": {"city": "\u5c71", "a-b": true},
    "items": [{"sku": "tea", "n": 2}, {"sku": "cup", "n": 1}]}"#;

#[allow(clippy::disallowed_methods, reason = "the limit is one of real time")]
fn filter(expression: &str) -> Result<Filter, Mistake> {
    Filter::new(expression, Instant::now)
}

fn record(value: Data<'_>) -> Record<'_> {
    Record {
        topic: "orders",
        partition: 2,
        offset: 70,
        timestamp: 1_000,
        key: Data::Bytes(b"4711"),
        value,
        headers: &[(b"source", Some(b"app")), (b"source", Some(b"web")), (b"x-id", None)],
    }
}

/// The result, or the reason why there is none.
fn check(expression: &str, value: Data<'_>) -> Result<bool, String> {
    let mut filter = filter(expression).unwrap_or_else(|mistake| panic!("{expression}: {mistake}"));
    let is_match = filter.matches(&record(value));

    match filter.skipped().reasons() {
        [] => Ok(is_match),
        [reason, ..] => {
            assert!(!is_match);
            Err(reason.reason.clone())
        }
    }
}

#[test]
fn an_expression_sees_all_parts_of_a_record() {
    for expression in [
        r#"value.status == "failed" && value.total > 100"#,
        r#"key == "4711" && key == 4711 && key != "471" && key in [1, 4711] && key.size() == 4"#,
        r#"headers.source == "web" && headers["x-id"] == null && !("other" in headers)"#,
        "topic == 'orders' && partition == 2 && offset >= 70 && timestamp < 1001",
        r#"value.to.city == "山" && value.to["a-b"] && value.note == null && !has(value.other)"#,
        r#"value.items.exists(i, i.sku == "cup") && value.items.all(value, value.n > 0)"#,
        r#"value.items.exists_one(i, i.n == 2) && value.items[1].sku.startsWith("c")"#,
        r#"value.status.matches("(?i)^FAIL") && !value.status.matches(r"\d")"#,
        "value.count + 1 == 4 && value.count == 3.0 && size(value) == 10",
        "value.total * 2 == 361 && value.long % 2 == 1",
        "value.total % 2 == 0.5 && key / 10 == 471.1",
        "key < '10000' && key < '10000000000000000000' && value.huge > '99' && 'b' > 'ab'",
        "value.huge - 1 == '123456789012345678901234567889' && value.max + 1 > value.max",
        "value.to.exists(name, name == 'city') && !value.items.exists_one(item, item.n > 0)",
        "value.items.exists(item, item.sku == 'cup' || item.missing) && [].all(item, false)",
        "(value.count > 5 ? value.missing : value.to).city == '山'",
        "value[topic == '' ? '' : 'count'] == 3",
        "int(value.total) == 180 && double(key) == 4711",
        "string(value.count) == '3' && -value.count < 0",
        "value.items[0] != value.items[1] && value.items == value.items && [1, [2]] == [1.0, [2u]]",
        "key == b'4711' && has(value.to.city)",
        "!has(value.items[0].missing) && 'city' in value.to",
        "'007' == 7 && int('007') == 7 && '01.5' < 2 && '007' != '7' && 'NaN' != 0",
        "value.id > 9007199254740992.0 && value.id != 9007199254740992.0 && 0.5 == 0.5",
        "value.missing == 1 || value.count == 3",
        "value.count == 3\r\n  && value.total < 181\r\n",
    ] {
        assert_eq!(check(expression, Data::Bytes(ORDER.as_bytes())), Ok(true), "{expression}");
        let opposite = format!("!({expression})");
        assert_eq!(check(&opposite, Data::Bytes(ORDER.as_bytes())), Ok(false), "{opposite}");
    }
}

#[test]
fn large_integers_are_exact() {
    for (field, equal, other) in [
        ("id", "9007199254740993", "9007199254740992"),
        ("long", "9007199254740993", "9007199254740992"),
        ("max", "18446744073709551615u", "18446744073709551614u"),
        ("max", "'18446744073709551615'", "'18446744073709551614'"),
        ("huge", "'123456789012345678901234567890'", "'123456789012345678901234567889'"),
    ] {
        let expression = format!("value.{field} == {equal} && value.{field} != {other}");
        assert_eq!(check(&expression, Data::Bytes(ORDER.as_bytes())), Ok(true), "{expression}");
    }
}

#[test]
fn a_value_that_is_no_json_object_is_text_or_bytes() {
    let number = Decoded::Json("17".to_owned());
    for (expression, value) in [
        (r#"value == "{a""#, Data::Bytes(b"{a")),
        (r#"value == """#, Data::Bytes(b"")),
        (r#"value == b"\xff""#, Data::Bytes(b"\xff")),
        ("value == null", Data::Null),
        ("value != null", Data::Decoded(&Decoded::Json("[1e999]".to_owned()))),
        ("value > 16", Data::Decoded(&number)),
        ("value.a == 1", Data::Bytes("\u{feff}{\"a\": 1}\r\n".as_bytes())),
        ("key == 4711 || value.a == 1", Data::Undecodable("why")),
    ] {
        assert_eq!(check(expression, value), Ok(true), "{expression}");
    }
}

#[test]
fn a_record_without_a_result_is_counted_with_the_reason() {
    let order = Data::Bytes(ORDER.as_bytes());
    let deep = format!("{}{}", "[".repeat(100_000), "]".repeat(100_000));
    let wide = format!("[{}0]", "0,".repeat(300_000));
    let long = format!("[{}0]", "0,".repeat(2_000));

    for (expression, value, reason) in [
        ("value.stauts != 'ok'", order, r#"the field or header "stauts" is missing"#),
        ("value.status > 1", order, "a string cannot be compared with a number"),
        ("value.note.a == 1", order, "a null has no such field"),
        ("value.contains('a')", order, "contains does not work with JSON object and string"),
        (
            "value.status + 'a' == ''",
            order,
            "arithmetic needs numbers, and got a string and a string",
        ),
        ("value.items[2] == 1", order, "a list is shorter than the index"),
        ("value.count / 0 == 1", order, "a number is divided by zero, or is too large"),
        (
            "value.items.all(item, item.n > 0 && item.x)",
            order,
            r#"the field or header "x" is missing"#,
        ),
        ("value.status", order, "the result is not true or false. Compare it with a value"),
        ("value.a == 1", Data::Bytes(b"{\"a\":1} x"), "the value is not a JSON object"),
        ("value.a == 1", Data::Null, "the value is null"),
        ("value == 1", Data::Undecodable("why"), "the value cannot be decoded: why"),
        ("value == 1", Data::Bytes(deep.as_bytes()), "the value has too many fields or levels"),
        ("value == 1", Data::Bytes(wide.as_bytes()), "the value has too many fields or levels"),
        (
            "value.all(a, value.all(b, value.all(c, true)))",
            Data::Bytes(long.as_bytes()),
            "the expression takes too long for them",
        ),
    ] {
        assert_eq!(check(expression, value), Err(reason.to_owned()), "{expression}");
    }
}

#[test]
fn a_record_with_too_many_headers_is_skipped() {
    let headers = vec![(&b"a"[..], None); HEADERS_MAX + 1];
    let mut filter = filter("has(headers.a)").unwrap();

    assert!(filter.matches(&Record { headers: &headers[1..], ..record(Data::Null) }));
    assert!(!filter.matches(&Record { headers: &headers, ..record(Data::Null) }));
    assert_eq!(filter.skipped().reasons().len(), 1);
}

#[test]
fn only_a_few_reasons_are_kept_apart() {
    let mut filter = filter("headers[value] == 1").unwrap();
    for number in 0..100 {
        filter.matches(&record(Data::Bytes(number.to_string().as_bytes())));
    }

    let counts: Vec<u64> = filter.skipped().reasons().iter().map(|reason| reason.count).collect();
    assert_eq!(counts, [1, 1, 1, 1, 1, 95]);
}

#[test]
fn a_mistake_has_its_position() {
    let mut wrong = Vec::new();
    for (expression, position, problem) in [
        ("", 1, "ends too early"),
        ("value.a ==", 11, "ends too early"),
        ("value.a = 1", 9, "write =="),
        ("key == '山' AND offset > 1", 12, "write &&"),
        ("key == '山' &&\n  status == 1", 17, "status is unknown. Write a field as value.status"),
        ("key == '山' &&\n  offset | 1", 24, "write ||"),
        ("key == “a”", 8, "plain quotes"),
        (".status == 1", 2, "as value.status"),
        ("value.a == 18446744073709551615", 12, "in quotes"),
        ("value.名前 == 1", 7, r#"value["名前"]"#),
        ("value.in == 1", 7, r#"value["in"]"#),
        ("headers.trace-id == 1", 14, r#"["trace-id"]"#),
        ("timestamp > '2026-01-01'", 13, "milliseconds"),
        (".bytes(key) == b''", 7, "the functions are"),
        ("(((((((((((((true)))))))))))))", 1, "more than 12 levels"),
        ("key.lower() == 'a'", 10, "the functions are"),
        ("value.map(a, a) == []", 10, "the functions are"),
        ("[value] == []", 1, "constants"),
        ("key.matches('(')", 13, "unclosed group"),
        ("key.matches('(a{1000}){1000}')", 13, "too large"),
        ("key.matches(value)", 12, "in quotes"),
        (&"1 == 1 && ".repeat(300), 2_001, "at most 2000 characters"),
    ] {
        let mistake = filter(expression).err();
        if !mistake
            .as_ref()
            .is_some_and(|it| it.position == position && it.problem.contains(problem))
        {
            wrong.push((expression.to_owned(), mistake));
        }
    }
    assert_eq!(wrong, []);
}

#[test]
fn no_expression_needs_more_stack_than_is_documented() {
    let check_all = || {
        for (before, after) in [
            ("(", ")"),
            ("[", "]"),
            ("{1:", "}"),
            ("size(", ")"),
            ("key[", "]"),
            ("!", ""),
            ("-", ""),
            ("1+", ""),
            ("1<", ""),
            ("", ".a"),
            ("", "[0]"),
            ("", ".size()"),
            ("true?1:", ""),
            ("true||", ""),
            ("[1].all(a,", ")"),
        ] {
            for count in (1..40).chain([1_990 / (before.len() + after.len())]) {
                for after in [after, ""] {
                    let expression =
                        format!("{}value{}", before.repeat(count), after.repeat(count));
                    if let Ok(mut filter) = filter(&expression) {
                        filter.matches(&record(Data::Bytes(ORDER.as_bytes())));
                    }
                }
            }
        }
    };
    std::thread::Builder::new().stack_size(4 << 20).spawn(check_all).unwrap().join().unwrap();
}

#[test]
fn decoders_read_what_java_writes() {
    let uuid = "00010203-0405-0607-0809-0a0b0c0d0e0f";
    let bytes: Vec<u8> = (0..16).collect();
    let text = |text: &str| Some(Decoded::Text(text.to_owned()));
    let json = |text: &str| Some(Decoded::Json(text.to_owned()));

    for (name, data, expected) in [
        ("int", &i64::MIN.to_be_bytes()[..], json("-9223372036854775808")),
        ("INT", &4711_i32.to_be_bytes(), json("4711")),
        ("int", &(-2_i16).to_be_bytes(), json("-2")),
        ("int", b"abc", None),
        ("int", b"", None),
        ("double", &0.1_f64.to_be_bytes(), json("0.1")),
        ("double", &0.1_f32.to_be_bytes(), json("0.1")),
        ("double", &1e300_f64.to_be_bytes(), json("1e300")),
        ("double", &f64::NAN.to_be_bytes(), text("NaN")),
        ("double", b"abc", None),
        ("uuid", &bytes, text(uuid)),
        ("uuid", uuid.to_uppercase().as_bytes(), text(uuid)),
        ("uuid", b"abc", None),
        ("hex", b"\0\xff", text("00ff")),
        ("text", b"\xff", None),
        ("json", b"{", None),
        (
            "json",
            br#" { "b" : "\u5c71 \" \ud83d\ude00", "a" : [ 1.50, "\ud83d\\" ] } "#,
            json(r#"{"b":"山 \" 😀","a":[1.50,"\ud83d\\"]}"#),
        ),
    ] {
        assert_eq!(name.parse::<Decoder>().unwrap().decode(data).ok(), expected, "{name} {data:?}");
    }
}

const TOKENS: [&str; 40] = [
    "value",
    "key",
    "headers",
    ".",
    "items",
    "to",
    "(",
    ")",
    "[",
    "]",
    "{",
    "}",
    ",",
    ":",
    "?",
    "==",
    "<",
    " in ",
    "&&",
    "||",
    "!",
    "-",
    "+",
    "/",
    "%",
    "0",
    "1u",
    "1.5",
    "'山'",
    "b'a'",
    "'",
    "\\",
    "has",
    "size",
    "int",
    ".all(a,",
    ".matches(",
    "null",
    "\n",
    "`",
];

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn no_expression_panics(
        tokens in prop::collection::vec(prop::sample::select(&TOKENS[..]), 0..12),
    ) {
        let expression = tokens.concat();
        match filter(&expression) {
            Ok(mut filter) => drop(filter.matches(&record(Data::Bytes(ORDER.as_bytes())))),
            Err(mistake) => prop_assert!(mistake.position <= expression.chars().count() + 1),
        }
    }

    #[test]
    fn the_json_decoder_keeps_the_meaning(text in any::<String>(), number in any::<i64>()) {
        let value = serde_json::json!({ &text: [&text, number] });
        let decoded = Decoder::Json.decode(format!("{value:#}").as_bytes());
        prop_assert_eq!(decoded, Ok(Decoded::Json(value.to_string())));
    }
}
