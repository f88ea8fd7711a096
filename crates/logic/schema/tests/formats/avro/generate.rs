//! Random schemas, changes to them, and data, all from a seed.

use serde_json::{Value, json};

const PRIMITIVES: [&str; 8] =
    ["null", "boolean", "int", "long", "float", "double", "bytes", "string"];

pub(super) struct Generator {
    state: u64,
    names: usize,
}

impl Generator {
    pub(super) fn new(seed: u64) -> Self {
        Self { state: seed, names: 0 }
    }

    /// The next number of SplitMix64.
    pub(super) fn bits(&mut self) -> u64 {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.state ^ (self.state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    pub(super) fn below(&mut self, end: usize) -> usize {
        (self.bits() % end as u64) as usize
    }

    pub(super) fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())].clone()
    }

    fn name(&mut self, prefix: &str) -> String {
        self.names += 1;
        format!("{prefix}{}", self.names)
    }

    pub(super) fn record(&mut self, depth: usize) -> Value {
        let name = self.name("shop.R");
        let mut fields: Vec<_> = (0..=self.below(3)).map(|_| self.field(depth)).collect();
        if self.below(5) == 0 {
            fields.push(json!({"name": "next", "type": ["null", name]}));
        }
        json!({"type": "record", "name": name, "fields": fields})
    }

    fn field(&mut self, depth: usize) -> Value {
        let schema = self.schema(depth);
        let mut field = json!({"name": self.name("f"), "type": schema});
        if self.below(2) == 0 {
            field["default"] = default_of(&schema);
        }
        field
    }

    fn schema(&mut self, depth: usize) -> Value {
        match self.below(if depth == 0 { 6 } else { 12 }) {
            0..4 => self.pick(&PRIMITIVES).into(),
            4 => json!({"type": "enum", "name": self.name("shop.E"), "symbols": ["A", "B", "C"]}),
            5 => json!({"type": "fixed", "name": self.name("shop.F"), "size": 1 + self.below(3)}),
            6 => json!({"type": "array", "items": self.schema(depth - 1)}),
            7 => json!({"type": "map", "values": self.schema(depth - 1)}),
            8 | 9 => self.record(depth - 1),
            _ => {
                let mut branches = Vec::new();
                for _ in 0..=self.below(3) {
                    add_branch(&mut branches, self.schema(depth - 1));
                }
                branches.into()
            }
        }
    }

    /// Makes one change somewhere in a schema. The result can be an invalid schema.
    pub(super) fn change(&mut self, schema: &mut Value) {
        let go_deeper = self.below(3) > 0;
        if let Some(branches) = schema.as_array_mut() {
            let index = self.below(branches.len());
            match self.below(5) {
                // A recursive type keeps null as its first branch, so that its data can end.
                _ if branches.iter().filter_map(Value::as_str).any(|it| it.contains('.')) => {}
                0 => add_branch(branches, self.schema(0)),
                1 if branches.len() > 1 => drop(branches.remove(index)),
                2 => branches.swap(0, index),
                3 => *schema = branches.remove(index),
                _ => self.change(&mut branches[index]),
            }
            return;
        }
        match (schema["type"].as_str(), go_deeper) {
            (Some("record"), _) if self.below(8) > 0 => self.change_fields(schema),
            (Some("array"), true) => self.change(&mut schema["items"]),
            (Some("map"), true) => self.change(&mut schema["values"]),
            (Some("fixed"), true) => schema["size"] = (1 + self.below(3)).into(),
            (Some("enum"), true) => {
                schema["symbols"] = self.pick(&[&["A", "B"][..], &["D", "C", "B", "A"]]).into();
                if self.below(2) == 0 {
                    schema["default"] = "A".into();
                }
            }
            (Some("record" | "enum" | "fixed"), _) if self.below(2) == 0 => {
                self.rename(schema, "shop.N");
            }
            (None, true) => *schema = self.pick(&PRIMITIVES).into(),
            _ => *schema = json!([self.schema(0), schema]),
        }
    }

    fn change_fields(&mut self, record: &mut Value) {
        let fields = record["fields"].as_array_mut().unwrap();
        let index = self.below(fields.len());
        match self.below(10) {
            0 => fields.insert(index, self.field(1)),
            1 if fields.len() > 1 => drop(fields.remove(index)),
            2 => fields.swap(0, index),
            3 => self.rename(&mut fields[index], "g"),
            _ => self.change(&mut fields[index]["type"]),
        }
        for field in fields.iter_mut().filter(|field| field.get("default").is_some()) {
            field["default"] = default_of(&field["type"]);
        }
    }

    fn rename(&mut self, named: &mut Value, prefix: &str) {
        if self.below(3) > 0 {
            named["aliases"] = json!([named["name"]]);
        }
        named["name"] = self.name(prefix).into();
    }

    /// Appends a value in Avro's binary encoding. `root` resolves the names of recursive types.
    pub(super) fn data(&mut self, schema: &Value, root: &Value, out: &mut Vec<u8>) {
        if let Some(branches) = schema.as_array() {
            // Half of all values take the first branch, which ends a recursion.
            let index = self.below(branches.len()) * self.below(2);
            write_long(out, index as i64);
            return self.data(&branches[index], root, out);
        }
        match schema.as_str().or(schema["type"].as_str()).unwrap() {
            "null" => {}
            "boolean" => out.push(self.below(2) as u8),
            "int" => write_long(out, i64::from(self.bits() as i32 >> self.below(32))),
            "long" => write_long(out, self.bits() as i64 >> self.below(64)),
            "float" => out.extend((self.bits() as i32 as f32 / 7.0).to_le_bytes()),
            "double" => out.extend((self.bits() as i64 as f64 / 7.0).to_le_bytes()),
            "bytes" | "string" => self.text(out),
            "enum" => {
                write_long(out, self.below(schema["symbols"].as_array().unwrap().len()) as i64);
            }
            "fixed" => out.extend((0..schema["size"].as_u64().unwrap()).map(|_| self.bits() as u8)),
            kind @ ("array" | "map") => {
                if self.below(4) > 0 {
                    write_long(out, 1);
                    if kind == "map" {
                        self.text(out);
                    }
                    self.data(&schema[if kind == "map" { "values" } else { "items" }], root, out);
                }
                write_long(out, 0);
            }
            "record" => {
                for field in schema["fields"].as_array().unwrap() {
                    self.data(&field["type"], root, out);
                }
            }
            name => self.data(find_definition(root, name).unwrap(), root, out),
        }
    }

    fn text(&mut self, out: &mut Vec<u8>) {
        let text = self.pick(&["", "a", "map", "null", "NaN", "é\"\n"]);
        write_long(out, text.len() as i64);
        out.extend(text.bytes());
    }
}

fn write_long(out: &mut Vec<u8>, value: i64) {
    let schema = apache_avro::Schema::Long;
    let writer = apache_avro::writer::datum::GenericDatumWriter::builder(&schema).build().unwrap();
    writer.write_value(out, value).unwrap();
}

fn find_definition<'a>(json: &'a Value, name: &str) -> Option<&'a Value> {
    match json {
        Value::Object(_) if json["name"] == name => Some(json),
        Value::Object(members) => members.values().find_map(|it| find_definition(it, name)),
        Value::Array(items) => items.iter().find_map(|it| find_definition(it, name)),
        _ => None,
    }
}

fn add_branch(branches: &mut Vec<Value>, branch: Value) {
    let label = |it: &Value| it.get("name").or(it.get("type")).unwrap_or(it).clone();
    if !branch.is_array() && branches.iter().all(|other| label(other) != label(&branch)) {
        branches.push(branch);
    } else if branches.is_empty() {
        branches.push("null".into());
    }
}

fn default_of(schema: &Value) -> Value {
    if schema.is_array() {
        return default_of(&schema[0]);
    }
    match schema.as_str().or(schema["type"].as_str()).unwrap() {
        "boolean" => true.into(),
        "int" | "long" => 1.into(),
        "float" | "double" => 1.5.into(),
        "bytes" | "string" | "enum" => "A".into(),
        "fixed" => "x".repeat(schema["size"].as_u64().unwrap() as usize).into(),
        "array" => json!([]),
        "map" => json!({}),
        "record" => {
            let fields = schema["fields"].as_array().unwrap().iter();
            fields.map(|it| (it["name"].as_str().unwrap(), default_of(&it["type"]))).collect()
        }
        _ => Value::Null,
    }
}
