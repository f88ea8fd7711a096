//! Any text as an expression, and any bytes as the record that it and the decoders see.

use gofka_filter::{Data, Decoded, Decoder, Filter, Record};

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let value = r#"{"a": [1, -2.5e3, "\u5c71", {"b": null}], "c": 123456789012345678901}"#;
    [
        r#"value.a.exists(e, e == "x") && value["c"] > 1u"#,
        r#"key.matches("(?i)^a+$") || size(headers) + offset in [1, 2]"#,
        "has(value.a) ? int(value.a[0]) % 2 != 0 : string(value).contains('a')",
    ]
    .map(|expression| format!("{expression}\n{value}").into_bytes())
    .into()
}

/// One input: the expression, a line break, and the data.
pub(crate) fn run(input: &[u8]) {
    let end = input.iter().position(|byte| *byte == b'\n').unwrap_or(0);
    let (expression, data) = (&input[..end], input.get(end + 1..).unwrap_or_default());

    for name in Decoder::NAMES {
        let decoder: Decoder = name.parse().expect("it is a name");
        if let Ok(Decoded::Json(json)) = decoder.decode(data) {
            assert!(serde_json::from_str::<Box<serde_json::value::RawValue>>(&json).is_ok());
        }
    }

    let Ok(expression) = str::from_utf8(expression) else { return };
    let evaluate = || {
        let Ok(mut filter) = Filter::new(expression, gofka_admin::clock::timer_now) else { return };
        filter.matches(&Record {
            topic: "t",
            partition: 0,
            offset: 0,
            timestamp: -1,
            key: Data::Bytes(data),
            value: Data::Bytes(data),
            headers: &[(data, Some(data))],
        });
    };
    gofka_admin::registry::with_stack(evaluate);
}
