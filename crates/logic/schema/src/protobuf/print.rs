//! Prints a file as .proto text, in the layout of Confluent's registry.
//!
//! The input has its options as they are written, in `uninterpreted_option`.

use std::collections::{HashMap, HashSet};

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
    MethodDescriptorProto, ServiceDescriptorProto, UninterpretedOption,
};

use super::layout::{Item, Scope, Section};
use super::literal::{self, quote};

/// The highest field number.
const NUMBER_MAX: i32 = (1 << 29) - 1;

/// The options of any part of a file, each as `name = value`.
macro_rules! options {
    ($part:expr) => {
        $part.options.iter().flat_map(|o| &o.uninterpreted_option).map(option).collect::<Vec<_>>()
    };
}

pub(super) fn file(file: &FileDescriptorProto) -> String {
    let printer = Printer { proto3: file.syntax() == "proto3" };
    let mut header = format!("syntax = \"proto{}\";\n", if printer.proto3 { 3 } else { 2 });
    if !file.package().is_empty() {
        header = format!("{header}package {};\n", file.package());
    }
    let name = literal::package_scope(file.package());
    let mut scope = Scope::new(&name, &file.message_type);
    let items = printer.enums_and_extends(&file.enum_type, &file.extension, &mut scope);
    let mut sections = vec![header, imports(file), statements(&options!(file))];
    sections.extend(scope.sections(items, |message| printer.message(&name, message)));
    sections.push(file.service.iter().map(service).collect());
    sections.retain(|section| !section.is_empty());
    sections.join("\n")
}

/// The plain imports, then the public ones, then the weak ones.
fn imports(file: &FileDescriptorProto) -> String {
    let public: HashSet<_> = file.public_dependency.iter().collect();
    let weak: HashSet<_> = file.weak_dependency.iter().collect();
    let kind = |index| match (public.contains(&index), weak.contains(&index)) {
        (true, _) => "import public ",
        (_, true) => "import weak ",
        _ => "import ",
    };
    let mut imports: Vec<_> = (0..).map(kind).zip(&file.dependency).collect();
    imports.sort_by_key(|(kind, _)| *kind);
    imports.iter().map(|(kind, name)| [kind, &*quote(name.as_bytes()), ";\n"].concat()).collect()
}

#[derive(Clone, Copy)]
struct Printer {
    proto3: bool,
}

impl Printer {
    fn message(self, scope: &str, message: &DescriptorProto) -> String {
        block(&format!("message {}", message.name()), &self.body(scope, message))
    }

    fn body(self, scope: &str, message: &DescriptorProto) -> Vec<String> {
        let name = format!("{scope}.{}", message.name());
        let mut scope = Scope::new(&name, &message.nested_type);
        let mut items = self.fields(message, &mut scope);
        items.extend(message.extension_range.iter().map(|numbers| {
            let options = brackets(&options!(numbers));
            let numbers = range(numbers.start(), numbers.end() - 1, NUMBER_MAX);
            let text = format!("extensions {numbers}{options};\n");
            Item { section: Section::ExtensionRanges, text, positions: Vec::new() }
        }));
        items.extend(self.enums_and_extends(&message.enum_type, &message.extension, &mut scope));
        let mut options = options!(message);
        if let Some(map_entry) = message.options.as_ref().and_then(|options| options.map_entry) {
            options.push(format!("map_entry = {map_entry}"));
        }
        let ranges = message.reserved_range.iter();
        let ranges = ranges.map(|r| range(r.start(), r.end() - 1, NUMBER_MAX)).collect();
        let mut sections = vec![reserved(ranges, &message.reserved_name), statements(&options)];
        sections.extend(scope.sections(items, |nested| self.message(&name, nested)));
        sections
    }

    /// The plain fields, then the oneofs.
    fn fields(self, message: &DescriptorProto, scope: &mut Scope<'_>) -> Vec<Item> {
        let mut items = Vec::new();
        let mut oneofs = Vec::new();
        let mut places = HashMap::new();
        for field in &message.field {
            let item = self.field(field, scope);
            let index = field.oneof_index.filter(|_| !field.proto3_optional());
            let Some(oneof) = index.and_then(|index| message.oneof_decl.get(index as usize)) else {
                items.push(item);
                continue;
            };
            let place = *places.entry(index).or_insert_with(|| {
                oneofs.push((oneof, Vec::new()));
                oneofs.len() - 1
            });
            oneofs[place].1.push(item);
        }
        for (oneof, members) in oneofs {
            let header = format!("oneof {}", oneof.name());
            items.push(enclose(Section::Oneofs, &header, &options!(oneof), members));
        }
        items
    }

    fn enums_and_extends(
        self,
        enums: &[EnumDescriptorProto],
        extensions: &[FieldDescriptorProto],
        scope: &mut Scope<'_>,
    ) -> Vec<Item> {
        let text = enums.iter().map(enumeration).collect();
        let mut items = vec![Item { section: Section::Types, text, positions: Vec::new() }];
        // Each group has a block of its own, because a message may have to follow it.
        let together = |a: &FieldDescriptorProto, b: &FieldDescriptorProto| {
            a.extendee == b.extendee && a.r#type() != Type::Group && b.r#type() != Type::Group
        };
        let mut extensions = extensions.to_vec();
        extensions.sort_by_key(|extension| extension.r#type() == Type::Group);
        for fields in extensions.chunk_by(together) {
            let members = fields.iter().map(|field| self.field(field, scope)).collect();
            let header = format!("extend {}", fields[0].extendee());
            items.push(enclose(Section::Extends, &header, &[], members));
        }
        items
    }

    fn field(self, field: &FieldDescriptorProto, scope: &mut Scope<'_>) -> Item {
        let label = match field.label() {
            Label::Repeated => "repeated ",
            Label::Required => "required ",
            Label::Optional if field.proto3_optional() => "optional ",
            Label::Optional if self.proto3 || field.oneof_index.is_some() => "",
            Label::Optional => "optional ",
        };
        let (name, declared) = (field.name(), scope.take_declared(field));
        let rest = format!("= {}{}", field.number(), brackets(&field_options(field)));
        let text = match declared {
            Some((_, group)) if field.r#type() == Type::Group => {
                let header = format!("{label}group {} {rest}", group.name());
                block(&header, &self.body(scope.name, group))
            }
            Some((_, entry)) => {
                let (key, value) = (type_name(&entry.field[0]), type_name(&entry.field[1]));
                format!("map<{key}, {value}> {name} {rest};\n")
            }
            None => format!("{label}{} {name} {rest};\n", type_name(field)),
        };
        let positions = declared.map(|(position, _)| position).into_iter().collect();
        Item { section: Section::Fields, text, positions }
    }
}

/// A oneof or an `extend` block.
fn enclose(section: Section, header: &str, options: &[String], mut members: Vec<Item>) -> Item {
    members.sort_by_key(|member| member.positions.first().copied());
    let fields = members.iter().map(|member| member.text.as_str()).collect();
    let positions = members.into_iter().flat_map(|member| member.positions).collect();
    Item { section, text: block(header, &[statements(options), fields]), positions }
}

fn type_name(field: &FieldDescriptorProto) -> String {
    match field.type_name() {
        "" => field.r#type().as_str_name().trim_start_matches("TYPE_").to_ascii_lowercase(),
        name => name.to_owned(),
    }
}

fn field_options(field: &FieldDescriptorProto) -> Vec<String> {
    let mut options = options!(field);
    if let Some(value) = &field.default_value {
        let text = match field.r#type() {
            _ if !field.type_name().is_empty() => None,
            Type::String => Some(quote(value.as_bytes())),
            Type::Bytes => Some(quote(&literal::unescape(value))),
            Type::Float => value.parse::<f32>().ok().map(literal::float),
            Type::Double => value.parse::<f64>().ok().map(literal::float),
            _ => None,
        };
        options.push(format!("default = {}", text.as_ref().unwrap_or(value)));
    }
    if let Some(name) = &field.json_name
        && *name != literal::camel_case(field.name())
    {
        options.push(format!("json_name = {}", quote(name.as_bytes())));
    }
    options
}

fn enumeration(values: &EnumDescriptorProto) -> String {
    let ranges = values.reserved_range.iter().map(|r| range(r.start(), r.end(), i32::MAX));
    let mut body = statements(&options!(values));
    body.extend(values.value.iter().map(|value| {
        format!("{} = {}{};\n", value.name(), value.number(), brackets(&options!(value)))
    }));
    let sections = [reserved(ranges.collect(), &values.reserved_name), body];
    block(&format!("enum {}", values.name()), &sections)
}

fn service(service: &ServiceDescriptorProto) -> String {
    let sections = [statements(&options!(service)), service.method.iter().map(method).collect()];
    block(&format!("service {}", service.name()), &sections)
}

fn method(method: &MethodDescriptorProto) -> String {
    let stream = |streaming| if streaming { "stream " } else { "" };
    let request = format!("{}{}", stream(method.client_streaming()), method.input_type());
    let response = format!("{}{}", stream(method.server_streaming()), method.output_type());
    let header = format!("rpc {} ({request}) returns ({response})", method.name());
    let options = statements(&options!(method));
    if options.is_empty() { header + ";\n" } else { block(&header, &[options]) }
}

fn reserved(ranges: Vec<String>, names: &[String]) -> String {
    let names = names.iter().map(|name| quote(name.as_bytes())).collect();
    let lists = [ranges, names].into_iter().filter(|list| !list.is_empty());
    lists.map(|list| ["reserved ", &list.join(", "), ";\n"].concat()).collect()
}

fn range(first: i32, last: i32, max: i32) -> String {
    match last {
        _ if last == first => first.to_string(),
        _ if last >= max => format!("{first} to max"),
        _ => format!("{first} to {last}"),
    }
}

fn option(option: &UninterpretedOption) -> String {
    let parts = option.name.iter().map(|part| {
        if part.is_extension { format!("({})", part.name_part) } else { part.name_part.clone() }
    });
    // The parser accepts no `-inf` in an option, but it rounds this number to infinity.
    let float = |number: f64| format!("{number:?}").replace("inf", "1e999");
    let value = (option.identifier_value.clone())
        .or_else(|| option.positive_int_value.map(|number| number.to_string()))
        .or_else(|| option.negative_int_value.map(|number| number.to_string()))
        .or_else(|| option.double_value.map(float))
        .or_else(|| option.string_value.as_deref().map(quote))
        .unwrap_or_else(|| format!("{{{}}}", option.aggregate_value()));
    format!("{} = {value}", parts.collect::<Vec<_>>().join("."))
}

fn statements(options: &[String]) -> String {
    options.iter().flat_map(|option| ["option ", option, ";\n"]).collect()
}

/// The options after a field, an enum value or a range.
fn brackets(options: &[String]) -> String {
    match options {
        [] => String::new(),
        [option] => format!(" [{option}]"),
        _ => format!(" [\n{}]", indent(&options.join(",\n"))),
    }
}

fn block(header: &str, sections: &[String]) -> String {
    let sections = sections.iter().filter(|section| !section.is_empty());
    let body: String = sections.flat_map(|section| ["\n".to_owned(), indent(section)]).collect();
    format!("{header} {{{body}}}\n")
}

fn indent(text: &str) -> String {
    text.lines().flat_map(|line| [if line.is_empty() { "" } else { "  " }, line, "\n"]).collect()
}
