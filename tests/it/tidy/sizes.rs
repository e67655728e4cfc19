//! Size limits for types: fields, and the functions of all inherent `impl` blocks together.
//!
//! The check reads source text, so it does not see what macros generate.

use std::cmp::Reverse;

use super::floors::{imports, inline_modules, module_of};
use super::source::Source;

/// The most fields of a struct, or of one variant of an enum.
const FIELDS: usize = 25;
/// The most methods and associated functions of a type. Trait implementations do not count.
const METHODS: usize = 60;

/// A struct or an enum.
struct Type<'a> {
    name: &'a str,
    /// Its module path and name.
    path: String,
    /// `file:line` of the declaration.
    place: String,
    fields: usize,
    methods: usize,
}

/// Types that are too large, and `impl` blocks whose type cannot be determined.
pub(crate) fn faults(sources: &[Source]) -> Vec<String> {
    let mut types: Vec<Type<'_>> = sources.iter().flat_map(declared).collect();
    let mut faults = Vec::new();
    for source in sources {
        for (at, _) in source.words().filter(|(_, word)| *word == "impl") {
            let Some((written, methods)) = inherent_impl(source.code(), at) else { continue };
            match nearest(&types, &resolve(source, at, &written)) {
                Some(index) => types[index].methods += methods,
                None => faults.push(format!(
                    "{}: import `{written}` from the module that declares it",
                    source.at(at)
                )),
            }
        }
    }
    for Type { name, place, fields, methods, .. } in types {
        for (count, limit, what) in [(fields, FIELDS, "fields"), (methods, METHODS, "methods")] {
            if count > limit {
                faults.push(format!("{place}: `{name}` has {count} {what}, at most {limit}"));
            }
        }
    }
    faults
}

fn declared(source: &Source) -> Vec<Type<'_>> {
    let pairs = source.words().zip(source.words().skip(1));
    // The ledger declares its stores as `store! { Name { fields } }`.
    let declares = |at: usize, word| {
        matches!(word, "struct" | "enum") || source.code()[at..].starts_with("store!")
    };
    pairs
        .filter(|((at, word), _)| declares(*at, *word))
        .map(|((_, keyword), (at, name))| {
            let body = body(&source.code()[at..]);
            let fields = if keyword == "enum" { largest_variant(body) } else { list(body).len() };
            let path = format!("{}::{name}", module_at(source, at));
            Type { name, path, place: source.at(at), fields, methods: 0 }
        })
        .collect()
}

fn largest_variant(variants: &str) -> usize {
    list(variants).into_iter().map(|variant| list(body(variant)).len()).max().unwrap_or(0)
}

/// The type as written and the number of functions, if an inherent `impl` block starts at `at`.
fn inherent_impl(code: &str, at: usize) -> Option<(String, usize)> {
    let before = code[..at].trim_end();
    if !before.is_empty() && !before.ends_with(['{', '}', ';', ']']) {
        return None;
    }
    let rest = &code[at + "impl".len()..];
    let (open, _) = top_level(rest).find(|(_, c)| *c == '{')?;
    let head: String = top_level(&rest[..open]).map(|(_, c)| c).filter(|c| *c != '<').collect();
    let words: Vec<&str> = head.split_whitespace().take_while(|word| *word != "where").collect();
    let [written] = words[..] else { return None };
    let items: String = top_level(&rest[open + 1..]).map(|(_, c)| c).collect();
    let methods = items.split_whitespace().filter(|word| *word == "fn").count();
    (!written.starts_with('$')).then(|| (written.to_owned(), methods))
}

fn module_at(source: &Source, at: usize) -> String {
    let inline = inline_modules(source.code(), at).into_iter();
    inline.fold(module_of(&source.path), |path, module| format!("{path}::{module}"))
}

/// The path that a type name stands for: the file's import of it, or else a path in the current module.
fn resolve(source: &Source, at: usize, written: &str) -> String {
    let local = format!("{}::{written}", module_at(source, at));
    if declared(source).iter().any(|declared| declared.path == local) {
        return local;
    }
    let module = module_of(&source.path);
    let suffix = format!("::{}", last_segment(written));
    match imports(source, &module).into_iter().find(|(_, path)| path.ends_with(&suffix)) {
        // Each folder of `tests` is a crate.
        Some((_, path)) if module.starts_with("tests::") && !path.starts_with("tests::") => {
            format!("tests::{}::{path}", module.split("::").nth(1).unwrap_or_default())
        }
        Some((_, path)) => path,
        None => local,
    }
}

fn last_segment(path: &str) -> &str {
    path.rsplit("::").next().unwrap_or(path)
}

/// The type of that name declared closest to `path`, which may be a re-export. `None` if there is none, or a tie.
fn nearest(types: &[Type<'_>], path: &str) -> Option<usize> {
    let distance = |other: &str| {
        let shared = other.split("::").zip(path.split("::")).take_while(|(a, b)| a == b).count();
        (Reverse(shared), other.split("::").count())
    };
    let named = types.iter().enumerate().filter(|(_, other)| other.name == last_segment(path));
    let mut ranked: Vec<_> = named.map(|(index, other)| (distance(&other.path), index)).collect();
    ranked.sort();
    let (best, index) = ranked.first()?;
    ranked.get(1).is_none_or(|(second, _)| second != best).then_some(*index)
}

/// The code after the bracket that opens a declaration's fields or variants; empty if it has none.
fn body(declaration: &str) -> &str {
    let opens = |(at, c): &(usize, char)| {
        let in_bounds = || declaration[..*at].split_whitespace().any(|word| word == "where");
        matches!(c, '{' | ';') || *c == '(' && !in_bounds()
    };
    let open = top_level(declaration).find(opens).filter(|(_, c)| *c != ';');
    open.map_or("", |(at, _)| &declaration[at + 1..])
}

/// The comma-separated items up to the closing bracket.
fn list(body: &str) -> Vec<&str> {
    let (mut items, mut start) = (Vec::new(), 0);
    for (at, _) in top_level(body).filter(|(_, c)| matches!(c, ',' | ')' | '}')) {
        items.push(&body[start..at]);
        start = at + 1;
    }
    items.retain(|item| !item.trim().is_empty());
    items
}

/// The characters outside nested brackets, with each opening bracket, up to and including the first unmatched closing one.
fn top_level(code: &str) -> impl Iterator<Item = (usize, char)> {
    let (mut brackets, mut angles) = (0, 0);
    let marked = code.char_indices().map_while(move |(at, c)| {
        let outside = brackets == 0 && angles == 0;
        match c {
            _ if brackets < 0 => return None,
            '(' | '[' | '{' => brackets += 1,
            ')' | ']' | '}' => brackets -= 1,
            // In formatted code, a space follows the operators `<`, `<<` and `<=`.
            '<' if brackets == 0 && !code[at..].trim_start_matches(['<', '=']).starts_with(' ') => {
                angles += 1
            }
            '>' if brackets == 0 && angles > 0 && !code[..at].ends_with('-') => angles -= 1,
            _ => {}
        }
        Some(outside.then_some((at, c)))
    });
    marked.flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn faults_of(files: &[(&str, String)]) -> Vec<String> {
        faults(&files.iter().map(|(path, text)| Source::new(path, text)).collect::<Vec<_>>())
    }

    fn block(head: &str, methods: usize) -> String {
        let method = "pub fn f<T>(a: impl Fn()) -> Vec<T> { fn inner() {} a < b }\n";
        format!("{head} {{ const N: u8 = 1 << 2;\n{}}}\n", method.repeat(methods))
    }

    #[test]
    fn one_field_too_many_is_found() {
        for (open, field, close) in [
            ("struct A<F> where F: Fn(u8) {", "#[a(b, c)] pub(crate) f: Map<fn() -> u8, u8>", ",}"),
            ("store! { A {", "f: u8", "} }"),
            ("struct A(", "(u8, [u8; 2])", ");"),
            ("enum A { B, C(u8), #[a(b)] D {", "f: u8", "} }"),
        ] {
            let with = |count| {
                let fields = vec![field; count].join(",");
                faults_of(&[("src/a.rs", format!("struct Unit; {open}{fields}{close}"))])
            };
            assert_eq!(with(25), [""; 0], "{open}");
            assert_eq!(with(26), ["src/a.rs:1: `A` has 26 fields, at most 25"], "{open}");
        }
    }

    #[test]
    fn inherent_methods_are_summed_over_files() {
        let with = |count| {
            faults_of(&[
                ("src/k/a.rs", block("struct A<T>(T); impl<T: Fn() -> u8> A<T>", 20)),
                ("src/k/b.rs", block("use super::*; impl<T> A<T> where T: for<'a> B<'a>", 20)),
                ("src/k/c.rs", block("impl super::A<u8>", count)),
                ("src/k/d.rs", block("impl Trait for A<u8>", 9)),
            ])
        };
        assert_eq!(with(20), [""; 0]);
        assert_eq!(with(21), ["src/k/a.rs:1: `A` has 61 methods, at most 60"]);
    }

    #[test]
    fn types_of_the_same_name_are_kept_apart() {
        for root in ["src", "tests/it"] {
            let own = block("struct A; impl A", 60);
            let found = faults_of(&[
                (&format!("{root}/k/a.rs"), format!("{own}mod tests {{ {own} }}")),
                (&format!("{root}/m/a.rs"), own),
                (&format!("{root}/k/b.rs"), block("use crate::m::A; impl A", 1)),
            ]);
            assert_eq!(found, [format!("{root}/m/a.rs:1: `A` has 61 methods, at most 60")]);
        }
    }

    #[test]
    fn an_impl_of_an_ambiguous_type_is_reported() {
        let found = faults_of(&[
            ("src/k/a.rs", "struct A;".to_owned()),
            ("src/k/b.rs", "struct A;".to_owned()),
            ("src/k/c.rs", block("use super::*; impl A", 1)),
        ]);
        assert_eq!(found, ["src/k/c.rs:1: import `A` from the module that declares it"]);
    }
}
