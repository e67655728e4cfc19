//! Checks the repository's top-level directory, and the source paths that the manual names.

/// The expected top-level entries. Dotfiles and `target` are allowed too.
const TOP_LEVEL: &[&str] = &[
    "Cargo.toml",
    "Cargo.lock",
    "LICENSE",
    "README.md",
    "src",
    "config",
    "tests",
    "simulations",
    "docs",
];

/// Returns an error for each unexpected or missing top-level entry.
pub(crate) fn top_level_faults(names: impl Iterator<Item = String>) -> Vec<String> {
    let names: Vec<String> = names.collect();
    let known = |name: &str| TOP_LEVEL.contains(&name) || name.starts_with('.') || name == "target";
    let strange = names.iter().filter(|name| !known(name));
    let missing = TOP_LEVEL.iter().filter(|name| !names.iter().any(|found| found == *name));
    strange
        .map(|name| format!("{name} does not belong on the top level"))
        .chain(missing.map(|name| format!("{name} is missing on the top level")))
        .collect()
}

/// Returns an error for each `src/` path that a page names and that does not exist.
pub(crate) fn unknown_sources(
    page: &str,
    text: &str,
    exists: impl Fn(&str) -> bool,
) -> Vec<String> {
    let quoted = text.split('`').skip(1).step_by(2);
    let paths = quoted.filter(|word| word.starts_with("src/") && !word.contains([' ', '*']));
    paths
        .filter(|path| !exists(path))
        .map(|path| format!("{page} names {path}, which does not exist"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reference_to_missing_source_is_detected() {
        let text = "see `src/main.rs`, `src/gone.rs` and `src/kernel/*`, and `cargo run src/x`";
        let found = unknown_sources("docs/a.md", text, |path| path == "src/main.rs");
        assert_eq!(found, ["docs/a.md names src/gone.rs, which does not exist"]);
    }

    #[test]
    fn unexpected_and_missing_entries_are_detected() {
        let all = || TOP_LEVEL.iter().map(|name| (*name).to_owned());
        let dots = [".git".to_owned(), "target".to_owned()];
        assert_eq!(top_level_faults(all().chain(dots)), Vec::<String>::new());
        let strange = top_level_faults(all().chain(["scripts".to_owned()]));
        assert!(strange[0].contains("scripts"), "{strange:?}");
        assert!(top_level_faults(all().skip(1))[0].contains("Cargo.toml"));
    }
}
