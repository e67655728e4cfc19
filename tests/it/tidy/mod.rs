//! Lints the source tree and the manual, including the layering rules of `docs/architecture.md`.

mod advice;
mod failure_modes;
mod fences;
mod guarantees;
mod layers;
mod links;
mod site;
mod source;
mod tree;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use source::Source;

/// Returns the crate's directory.
fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Returns every Rust file below `dir`, relative to the crate's directory.
fn rust_files(dir: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut open = vec![root().join(dir)];
    while let Some(dir) = open.pop() {
        for entry in std::fs::read_dir(&dir).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                open.push(path);
            } else if path.extension().is_some_and(|e| e == "rs") {
                found.push(path.strip_prefix(root()).unwrap().to_owned());
            }
        }
    }
    found.sort();
    found
}

fn sources(dir: &str) -> Vec<Source> {
    let read = |path: &PathBuf| {
        let text = std::fs::read_to_string(root().join(path)).unwrap();
        Source::new(path.to_str().expect("our paths are ASCII"), &text)
    };
    rust_files(dir).iter().map(read).collect()
}

/// Asserts that there are no faults, and lists all of them otherwise.
fn assert_no_faults(faults: Vec<String>) {
    assert!(faults.is_empty(), "{} faults:\n{}", faults.len(), faults.join("\n"));
}

#[test]
fn every_module_imports_only_from_lower_layers() {
    let sources = sources("src");
    assert!(sources.len() > 50, "the sources were not found");
    assert_no_faults(sources.iter().flat_map(layers::faults).collect());
}

#[test]
fn kernel_has_no_clock_randomness_async_io_floats_or_hash_order() {
    let below = [sources("src/kernel"), sources("src/model")].concat();
    assert!(below.len() > 20, "the kernel was not found");
    assert_no_faults(below.iter().flat_map(Source::kernel_purity_faults).collect());
}

#[test]
fn simulator_depends_on_no_socket_gateway_or_database_code() {
    let mut needed = std::collections::BTreeSet::new();
    let mut open = vec!["sim".to_owned()];
    while let Some(name) = open.pop() {
        let manifest = root().join("src").join(&name).join("Cargo.toml");
        let manifest: toml::Table = std::fs::read_to_string(manifest).unwrap().parse().unwrap();
        for dependency in manifest["dependencies"].as_table().unwrap().keys() {
            assert!(
                !["tokio", "hyper", "socket2"].contains(&&**dependency),
                "{name}: {dependency}"
            );
            open.extend(dependency.strip_prefix("biplane-").map(str::to_owned));
        }
        needed.insert(name);
    }
    assert_eq!(Vec::from_iter(needed), ["config", "files", "kernel", "model", "sim", "storage"]);
}

#[test]
fn files_have_headers_and_meaningful_names() {
    let all = sources("src").into_iter().chain(sources("tests"));
    assert_no_faults(all.flat_map(|source| source.shape_faults()).collect());
}

#[test]
fn top_level_directory_has_only_expected_entries() {
    let entries = std::fs::read_dir(root()).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    assert_no_faults(tree::top_level_faults(names));
}

#[test]
fn readme_of_tests_describes_every_entry() {
    let readme = &manual()["tests/README.md"];
    let entries = std::fs::read_dir(root().join("tests")).unwrap().map(|entry| {
        let entry = entry.unwrap();
        entry.file_name().into_string().unwrap() + if entry.path().is_dir() { "/" } else { "" }
    });
    let missing = entries
        .filter(|name| name != "README.md" && !name.starts_with('.'))
        .filter(|name| !readme.contains(&format!("| `{name}` |")));
    assert_no_faults(
        missing.map(|name| format!("tests/README.md has no row for {name}")).collect(),
    );
}

/// Returns the text of every page of the manual, by path.
fn manual() -> BTreeMap<String, String> {
    let mut pages = Vec::from(
        ["README.md", "simulations/README.md", "tests/README.md"].map(|page| root().join(page)),
    );
    let mut open = vec![root().join("docs")];
    while let Some(dir) = open.pop() {
        for entry in std::fs::read_dir(dir).unwrap() {
            let path = entry.unwrap().path();
            match path.extension() {
                _ if path.is_dir() => open.push(path),
                Some(md) if md == "md" => pages.push(path),
                _ => {}
            }
        }
    }
    assert!(pages.len() > 20, "the manual was not found");
    let read = |page: PathBuf| {
        let name = page.strip_prefix(root()).unwrap().display().to_string();
        (name, std::fs::read_to_string(&page).unwrap())
    };
    pages.into_iter().map(read).collect()
}

#[test]
fn manual_names_only_sources_that_exist() {
    let exists = |path: &str| root().join(path).exists();
    let of = |(name, text): (&String, &String)| tree::unknown_sources(name, text, exists);
    assert_no_faults(manual().iter().flat_map(of).collect());
}

#[test]
fn manual_has_no_broken_links_or_anchors() {
    assert_no_faults(links::faults(&manual(), |path| root().join(path).exists()));
}

#[test]
fn code_blocks_are_fenced_and_name_their_language() {
    let pages = manual().into_iter().filter(|(page, _)| !page.starts_with("simulations/"));
    assert_no_faults(pages.flat_map(|(page, text)| fences::faults(&page, &text)).collect());
}

#[test]
fn guarantees_name_only_proofs_that_exist() {
    let text = std::fs::read_to_string(root().join("docs/development/guarantees.md")).unwrap();
    let tests: Vec<String> =
        sources("src").iter().chain(&sources("tests")).flat_map(|s| s.test_names()).collect();
    assert!(tests.len() > 100, "the tests were not found");
    let exists = |path: &str| root().join(path).exists();
    assert_no_faults(guarantees::faults(&text, &tests, exists));
}

#[test]
fn list_of_long_tests_names_only_tests_that_exist() {
    let list = include_str!("../../support/long-tests.txt");
    let tests: Vec<String> =
        sources("src").iter().chain(&sources("tests")).flat_map(|s| s.test_names()).collect();
    let names = list.lines().filter_map(|line| Some(line.rsplit_once("::")?.1));
    let unknown = names.filter(|name| !tests.iter().any(|test| test == name));
    assert_no_faults(unknown.map(|name| format!("there is no test {name}")).collect());
}
