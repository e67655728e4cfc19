//! Checks the layers of the workspace: which module may import which.

use super::source::Source;

/// The layers, from the bottom up. Modules in the same layer may not import each other.
const LAYERS: &[&[&str]] = &[
    &["files", "model"],
    &[
        "kernel::consensus",
        "kernel::driver",
        "kernel::experiment",
        "kernel::health",
        "kernel::insight",
        "kernel::lease",
        "kernel::rotation",
        "kernel::schedule",
        "kernel::zone",
    ],
    &["kernel::served"],
    &["kernel::drill", "kernel::policy", "kernel::shift", "kernel::switchover"],
    &["kernel::ledger"],
    &["kernel::controller"],
    &["kernel::tests", "net", "storage"],
    &[
        "io::agent",
        "io::device",
        "io::dns",
        "io::notify",
        "io::orphans",
        "io::packet_filter",
        "io::probe",
        "io::telemetry",
        "io::transport",
    ],
    &["api", "config", "console", "database", "drivers", "gateway"],
    &["runtime", "sim"],
    &["backtest", "replay"],
    &["cli"],
];

/// Returns the layer of a module path such as `kernel::policy::guard`, and the entry of that layer
/// that contains it.
fn layer_of(module: &str) -> Option<(usize, &'static str)> {
    LAYERS.iter().enumerate().find_map(|(layer, modules)| {
        let is_in = |entry: &&&str| {
            module == **entry
                || module.strip_prefix(**entry).is_some_and(|rest| rest.starts_with("::"))
        };
        modules.iter().find(is_in).map(|entry| (layer, *entry))
    })
}

/// Converts a file path to a module path: `src/kernel/policy/guard.rs` → `kernel::policy::guard`.
fn module_of(path: &str) -> String {
    let path = path.strip_prefix("src/").unwrap_or(path).trim_end_matches(".rs");
    path.trim_end_matches("/mod").trim_end_matches("/lib").replace('/', "::")
}

/// Returns an error for each import of this file that breaks the layering.
pub(crate) fn faults(source: &Source) -> Vec<String> {
    let module = module_of(&source.path);
    // The roots of `kernel` and `io` only declare submodules. The root crate is above all layers.
    if matches!(module.as_str(), "lib" | "main" | "kernel" | "io") {
        return Vec::new();
    }
    let Some((layer, home)) = layer_of(&module) else {
        return vec![format!("{}: `{module}` is in no layer", source.path)];
    };
    let mut faults = Vec::new();
    for (at, target) in imports(source, &module) {
        let place = source.at(at);
        match layer_of(&target) {
            Some((_, there)) if there == home => {}
            Some((below, _)) if below < layer => {}
            Some((above, there)) if above > layer => {
                faults.push(format!("{place}: {home} imports from above: {there}"));
            }
            Some((_, there)) => {
                faults.push(format!("{place}: {home} and {there} are in one layer"));
            }
            None => faults.push(format!("{place}: `{target}` is in no layer: add it to LAYERS")),
        }
    }
    faults
}

/// Returns every `crate::…`, `biplane_*::…` and `super::…` path with its byte offset, resolved to a
/// module path that begins with the crate's directory.
fn imports(source: &Source, module: &str) -> Vec<(usize, String)> {
    let code = source.code();
    let mut found = Vec::new();
    let own_crate = module.split("::").next();
    for (at, word) in source.words() {
        let krate = if word == "crate" { own_crate } else { word.strip_prefix("biplane_") };
        if let Some(krate) = krate
            && let Some(rest) = code[at + word.len()..].strip_prefix("::")
        {
            expand(rest, krate, 0, &mut |path| found.push((at, path)));
        }
    }
    for (at, _) in source.words().filter(|(_, word)| *word == "super") {
        // Handle only the first segment of `super::super::…`.
        if code[..at].trim_end().ends_with("super::") {
            continue;
        }
        let mut rest = &code[at..];
        let mut base: Vec<&str> = module.split("::").collect();
        // An inline module, such as `mod tests`, adds a level.
        base.extend(inline_modules(code, at));
        while let Some(after) = rest.strip_prefix("super::") {
            base.pop();
            rest = after;
        }
        expand(rest, &base.join("::"), 0, &mut |path| {
            if path.contains("::") {
                found.push((at, path));
            }
        });
    }
    found
}

/// Returns the inline modules that enclose the byte offset `at`, outermost first.
fn inline_modules(code: &str, at: usize) -> Vec<&str> {
    let mut around: Vec<Option<&str>> = Vec::new();
    let mut pending = None;
    let mut word = "";
    let mut start = 0;
    for (i, c) in code[..at].char_indices() {
        if c.is_alphanumeric() || c == '_' {
            continue;
        }
        let now = &code[start..i];
        start = i + c.len_utf8();
        if !now.is_empty() {
            if word == "mod" {
                pending = Some(now);
            }
            word = now;
        }
        match c {
            '{' => around.push(pending.take()),
            '}' => {
                around.pop();
            }
            ';' => pending = None,
            _ => {}
        }
    }
    around.into_iter().flatten().collect()
}

/// Calls `found` with each path of a use tree: `a::{b, c::d}` → `a::b`, `a::c::d`. Returns the
/// number of bytes consumed.
fn expand(text: &str, base: &str, depth: usize, found: &mut impl FnMut(String)) -> usize {
    assert!(depth < 16, "a use tree is too deep");
    let join = |base: &str, word: &str| {
        if base.is_empty() { word.to_owned() } else { format!("{base}::{word}") }
    };
    let trimmed = text.trim_start();
    let skipped = text.len() - trimmed.len();
    // Nothing is imported after a trailing comma.
    if trimmed.starts_with('}') {
        return skipped;
    }
    if let Some(inner) = trimmed.strip_prefix('{') {
        let mut used = skipped + 1;
        let mut rest = inner;
        loop {
            let taken = expand(rest, base, depth + 1, found);
            used += taken;
            rest = &rest[taken..];
            let next = rest.trim_start();
            used += rest.len() - next.len();
            rest = next;
            match rest.chars().next() {
                Some(',') => (rest, used) = (&rest[1..], used + 1),
                Some('}') => return used + 1,
                _ => return used,
            }
        }
    }
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let end = trimmed.find(|c| !is_word(c)).unwrap_or(trimmed.len());
    let word = &trimmed[..end];
    let path = if word.is_empty() { base.to_owned() } else { join(base, word) };
    if !word.is_empty()
        && let Some(rest) = trimmed[end..].strip_prefix("::")
    {
        return skipped + end + 2 + expand(rest, &path, depth + 1, found);
    }
    if !path.is_empty() {
        found(path);
    }
    skipped + end + usize::from(trimmed.starts_with('*'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn faults_of(path: &str, text: &str) -> Vec<String> {
        faults(&Source::new(path, text))
    }

    #[test]
    fn import_from_higher_layer_is_detected() {
        let found = faults_of("src/kernel/policy/x.rs", "//! x\nuse crate::ledger::Ledger;\n");
        assert_eq!(
            found,
            ["src/kernel/policy/x.rs:2: kernel::policy imports from above: kernel::ledger"]
        );
    }

    #[test]
    fn import_from_higher_crate_is_detected() {
        let text = "use biplane_runtime::clock::Clock;";
        let found = faults_of("src/config/lib.rs", text);
        assert_eq!(found, ["src/config/lib.rs:1: config imports from above: runtime"]);
    }

    #[test]
    fn import_within_one_layer_is_detected() {
        for (path, text) in [
            ("src/kernel/health/x.rs", "use crate::zone::Zone;"),
            ("src/io/dns/x.rs", "use crate::probe::Checks;"),
            ("src/runtime/x.rs", "use biplane_sim::World;"),
            ("src/kernel/policy/x.rs", "fn f() { crate::switchover::go() }"),
        ] {
            let found = faults_of(path, text);
            assert!(found.len() == 1 && found[0].contains("in one layer"), "{path}: {found:?}");
        }
    }

    #[test]
    fn imports_in_nested_groups_and_super_paths_are_detected() {
        for text in [
            "use crate::{health::{Check, limits::{TRAVEL}}, ledger::Ledger};",
            "use crate::{\n    health::{Check, Service},\n    ledger::*,\n};",
            "use super::super::ledger::Ledger;",
            "mod tests {\n    use super::super::super::ledger::Ledger;\n}",
            "pub(in crate::ledger) fn f() {}",
        ] {
            let found = faults_of("src/kernel/policy/x.rs", text);
            assert!(found.len() == 1 && found[0].contains("kernel::ledger"), "{text}: {found:?}");
        }
    }

    #[test]
    fn trailing_comma_imports_nothing_and_glob_imports_its_module() {
        let (text, mut found) =
            ("a::{\n    b::{\n        C,\n    },\n    d::*,\n    E,\n}", Vec::new());
        assert_eq!(expand(text, "", 0, &mut |path| found.push(path)), text.len());
        assert_eq!(found, ["a::b::C", "a::d", "a::E"]);
    }

    #[test]
    fn imports_from_lower_layers_and_own_module_are_allowed() {
        let text = "use crate::{zone::Zone, health::Service};\nuse super::guard::Hold;\n\
                    use crate::policy::Mode; // biplane_cli::run\nmod tests { use super::*; }";
        assert_eq!(faults_of("src/kernel/policy/x.rs", text), Vec::<String>::new());
        assert_eq!(
            faults_of("src/cli/x.rs", "use biplane_runtime::clock::Clock;"),
            Vec::<String>::new()
        );
    }

    #[test]
    fn module_without_a_layer_is_detected() {
        let found = faults_of("src/magic/x.rs", "//! x");
        assert!(found[0].contains("is in no layer"), "{found:?}");
        let found = faults_of("src/cli/x.rs", "use biplane_kernel::magic::Wand;");
        assert!(found[0].contains("is in no layer"), "{found:?}");
    }
}
