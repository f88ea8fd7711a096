//! Import cycles: at most three files of a crate may depend on each other.
//!
//! A file depends on the files that it names in `use` declarations and in paths. A re-export is
//! followed to the file that defines the item, and is a dependency only if the re-exporting file
//! uses the item too. Tests do not count. The check reads formatted text and does not resolve
//! types, so it does not see method calls.

use std::collections::{BTreeMap, BTreeSet};

use super::SourceFile;

const CYCLE_FILES_MAX: usize = 3;
/// Ends the search in re-exports that refer to each other.
const REEXPORT_DEPTH_MAX: usize = 8;

/// The crate's directory, followed by the names of the modules.
type ModulePath<'a> = Vec<&'a str>;
type Modules<'a> = BTreeMap<ModulePath<'a>, Module<'a>>;

/// What one file imports and names.
#[derive(Default)]
struct Module<'a> {
    file: &'a str,
    /// The paths of all `use` declarations.
    imports: Vec<String>,
    /// The paths that the file depends on.
    dependencies: Vec<String>,
}

pub(super) fn check(files: &[SourceFile]) -> Vec<String> {
    let modules: Modules<'_> =
        files.iter().filter_map(|file| Some((module_path(&file.path)?, parse(file)))).collect();
    let mut graph = BTreeMap::new();
    for (from, module) in &modules {
        let targets =
            module.dependencies.iter().filter_map(|path| resolve(&modules, from, path, 0));
        graph.insert(module.file, targets.collect::<BTreeSet<_>>());
    }
    let reach: BTreeMap<_, _> = graph.keys().map(|&file| (file, reachable(&graph, file))).collect();
    let mut complaints = Vec::new();
    for (&file, reached) in &reach {
        let cycle: Vec<&str> =
            reached.iter().copied().filter(|other| reach[other].contains(file)).collect();
        if cycle.len() > CYCLE_FILES_MAX && cycle[0] == file {
            let (count, names) = (cycle.len(), cycle[1..].join(", "));
            complaints.push(format!(
                "{file}: import cycle of {count} files with {names}; the limit is \
                 {CYCLE_FILES_MAX}, so move what they share into a file of its own"
            ));
        }
    }
    complaints
}

/// The module that a file defines; `None` if the file is not checked.
pub(super) fn module_path(file: &str) -> Option<ModulePath<'_>> {
    let (name, inside) = file.strip_suffix(".rs")?.split_once("/src/")?;
    let is_checked = super::is_in_product(file);
    let is_test =
        |part: &str| part == "testing" || matches!(part.rsplit('_').next(), Some("test" | "tests"));
    if !is_checked || inside.starts_with("bin/") || inside.split('/').any(is_test) {
        return None;
    }
    let parts = inside.split('/').filter(|part| !matches!(*part, "mod" | "lib"));
    Some(std::iter::once(name).chain(parts).collect())
}

/// The text before the unit tests, without comments.
fn code(text: &str) -> String {
    let mut lines = text.lines().map(str::trim).peekable();
    let mut kept = Vec::new();
    while let Some(line) = lines.next() {
        let opens_module = |next: &&str| next.contains("mod ") && next.ends_with('{');
        if line == "#[cfg(test)]" && lines.peek().is_some_and(opens_module) {
            break;
        }
        kept.push(line.split_once("//").map_or(line, |(before, _)| before));
    }
    kept.join("\n")
}

fn is_word(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

/// Splits a statement into the text before `use` and the tree of paths after it.
fn split_use(statement: &str) -> Option<(&str, &str)> {
    let statement = statement.strip_suffix(';')?;
    let mut found = statement.match_indices("use ");
    let (at, keyword) = found.find(|(at, _)| !statement[..*at].ends_with(is_word))?;
    Some((&statement[..at], &statement[at + keyword.len()..]))
}

fn parse(file: &SourceFile) -> Module<'_> {
    let code = code(&file.text);
    let mut module = Module { file: &file.path, ..Module::default() };
    let mut reexports: Vec<String> = Vec::new();
    let mut words: BTreeSet<&str> = BTreeSet::new();
    for statement in code.split_inclusive(';') {
        let (body, tree) = split_use(statement).unwrap_or((statement, ""));
        let paths = expand(tree);
        module.imports.extend_from_slice(&paths);
        if body.rsplit('\n').next().is_some_and(|line| line.starts_with("pub")) {
            reexports.extend(paths);
        } else {
            module.dependencies.extend(paths);
        }
        let mut previous = ["", ""];
        for token in body.split(|letter: char| !is_word(letter) && letter != ':') {
            // Neither `mod name` nor `pub(in path)` uses anything.
            if !matches!(previous, [_, "mod"] | ["pub", "in"]) {
                words.extend(token.split(':'));
                let path = token.trim_matches(':');
                if path.contains("::") {
                    module.dependencies.push(path.to_owned());
                }
            }
            previous = [previous[1], token];
        }
    }
    reexports.retain(|path| words.contains(imported_name(path)));
    module.dependencies.extend(reexports);
    module
}

/// Every path that `file` imports, re-exports or names.
pub(super) fn paths(file: &SourceFile) -> Vec<String> {
    let module = parse(file);
    [module.imports, module.dependencies].concat()
}

/// `a::{b, c::{d, e}}` becomes `a::b`, `a::c::d` and `a::c::e`.
fn expand(tree: &str) -> Vec<String> {
    let mut prefixes = Vec::new();
    let mut paths = Vec::new();
    for piece in tree.split_inclusive(['{', '}', ',']) {
        let text = piece.trim_end_matches(['{', '}', ',']).trim();
        if piece.ends_with('{') {
            prefixes.push(text);
        } else if !text.is_empty() {
            paths.push(format!("{}{text}", prefixes.concat()));
        }
        if piece.ends_with('}') {
            prefixes.pop();
        }
    }
    paths
}

/// The name that an import brings into scope.
fn imported_name(path: &str) -> &str {
    path.rsplit([':', ' ']).next().unwrap_or(path)
}

/// The file that defines `path` as module `from` writes it; `None` if it is not in the crate.
fn resolve<'a>(
    modules: &'a Modules<'a>,
    from: &[&'a str],
    path: &'a str,
    depth: usize,
) -> Option<&'a str> {
    if depth > REEXPORT_DEPTH_MAX {
        return None;
    }
    let path = path.split_once(" as ").map_or(path, |(before, _)| before);
    let mut current = from.to_vec();
    for (index, name) in path.split("::").enumerate() {
        match name {
            "crate" => current.truncate(1),
            "super" => current.truncate(current.len().max(2) - 1),
            "self" => {}
            _ => {
                current.push(name);
                if modules.contains_key(&current) {
                    continue;
                }
                if index == 0 {
                    return None;
                }
                current.pop();
                let module = modules.get(&current)?;
                return match module.imports.iter().find(|import| imported_name(import) == name) {
                    Some(import) => resolve(modules, &current, import, depth + 1),
                    None => Some(module.file),
                };
            }
        }
    }
    modules.get(&current).map(|module| module.file)
}

/// The files that `start` depends on, directly or not.
fn reachable<'a>(
    graph: &BTreeMap<&'a str, BTreeSet<&'a str>>,
    start: &'a str,
) -> BTreeSet<&'a str> {
    let mut reached = BTreeSet::new();
    let mut pending = vec![start];
    while let Some(file) = pending.pop() {
        for &next in &graph[file] {
            if reached.insert(next) {
                pending.push(next);
            }
        }
    }
    reached
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The complaints about a crate in which `a` imports `b`, `b` imports `c` and `c` imports `d`.
    fn complaints(name: &str, lib: &str, last: &str) -> Vec<String> {
        let texts = [
            ("lib", lib),
            ("a", "use crate::b::B;"),
            ("b", "use super::{c::{self, C}, Other};"),
            ("c", "fn c() { crate::d::run(); }"),
            ("d", last),
        ];
        check(&texts.map(|(file, text)| SourceFile {
            path: format!("{name}/src/{file}.rs"),
            text: text.to_owned(),
        }))
    }

    #[test]
    fn a_cycle_of_four_files_is_reported_once() {
        let found = complaints("gofka-x", "", "use crate::a::A;");
        assert_eq!(found.len(), 1);
        assert!(found[0].starts_with("gofka-x/src/a.rs: import cycle of 4 files"), "{found:?}");
    }

    #[test]
    fn a_cycle_of_three_files_is_allowed() {
        assert!(complaints("gofka-x", "", "use crate::b::B;").is_empty());
    }

    #[test]
    fn a_reexport_is_a_dependency_only_where_it_is_used() {
        for (lib, expected) in [
            ("mod a;\npub use a::A as Renamed;", "cycle of 4 files"),
            ("mod a;\npub use a::A as Renamed;\nfn f(_: Renamed) {}", "cycle of 5 files"),
        ] {
            let found = complaints("gofka-x", lib, "use crate::Renamed;");
            assert!(found[0].contains(expected), "{found:?}");
        }
    }

    #[test]
    fn comments_tests_visibility_and_other_crates_are_not_dependencies() {
        for last in [
            "// use crate::a::A;",
            "#[cfg(test)]\nmod tests {\n    use crate::a::A;\n}",
            "pub(in crate::a) struct D;",
            "use other::a::A;",
        ] {
            assert!(complaints("gofka-x", "", last).is_empty(), "{last}");
        }
    }

    #[test]
    fn the_simulator_tools_and_test_files_are_not_checked() {
        for file in [
            "crates/dev/sim/src/a.rs",
            "xtask/src/a.rs",
            "gofka-x/src/a_tests.rs",
            "gofka-x/src/testing/a.rs",
            "gofka-x/src/bin/a.rs",
        ] {
            assert_eq!(module_path(file), None, "{file}");
        }
    }

    #[test]
    fn nested_imports_are_expanded() {
        assert_eq!(expand("a::{\nb, c::{d, e as f},\n}"), ["a::b", "a::c::d", "a::c::e as f"]);
    }
}
