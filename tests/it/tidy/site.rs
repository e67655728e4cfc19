//! Checks the users' manual as a site: its table of contents, its length, and what mdBook builds from it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::links::{beside, links};
use super::{assert_no_faults, manual, root};
use crate::evidence::TestDir;
use crate::process::require_programs;

const SUMMARY: &str = "docs/SUMMARY.md";
const DEVELOPERS_INDEX: &str = "docs/development/README.md";

/// The developers' pages outside `docs/development`.
const FOR_DEVELOPERS: &[&str] =
    &["docs/CONTRIBUTING.md", "docs/architecture.md", "docs/mutants.md"];

fn is_for_developers(path: &str) -> bool {
    path.starts_with("docs/development/") || FOR_DEVELOPERS.contains(&path)
}

fn is_on_site(path: &str) -> bool {
    path.starts_with("docs/") && !is_for_developers(path)
}

/// Returns the path of every page of the site, relative to `docs`.
fn pages() -> BTreeSet<String> {
    let paths = manual().into_keys().filter(|path| is_on_site(path) && path != SUMMARY);
    paths.filter_map(|path| path.strip_prefix("docs/").map(str::to_owned)).collect()
}

/// Returns the path of the file that each link of a page leads to.
fn linked_files(page: &str, text: &str) -> Vec<String> {
    let paths = links(text).into_iter().filter_map(|link| link.split('#').next());
    paths.filter(|path| !path.is_empty()).map(|path| beside(page, path)).collect()
}

fn assert_lists_once(index: &str, belongs: fn(&str) -> bool) {
    let manual = manual();
    let listed = linked_files(index, &manual[index]);
    let count = |page: &String| listed.iter().filter(|link| *link == page).count();
    let wrong = manual.into_keys().filter(|it| it != index && belongs(it) && count(it) != 1);
    assert_no_faults(wrong.map(|page| format!("{index} must list {page} once")).collect());
}

#[test]
fn table_of_contents_lists_every_page_once() {
    assert_lists_once(SUMMARY, is_on_site);
}

#[test]
fn developers_index_lists_every_page_once() {
    assert_lists_once(DEVELOPERS_INDEX, is_for_developers);
}

/// Such a link works in a repository browser, but the site has only the users' pages, and the
/// packages have only `docs`.
#[test]
fn no_link_leaves_the_site() {
    let mut faults = Vec::new();
    for (page, text) in manual().iter().filter(|(page, _)| page.starts_with("docs/")) {
        for file in linked_files(page, text) {
            if !file.starts_with("docs/") || (is_on_site(page) && is_for_developers(&file)) {
                faults.push(format!("{page}: name {file} in a code span instead"));
            }
        }
    }
    assert_no_faults(faults);
}

/// Returns the values of an attribute in all tags. In text, mdBook escapes `<`.
fn attributes<'a>(html: &'a str, name: &str) -> Vec<&'a str> {
    let start = format!(" {name}=\"");
    let tags = html.split('<').filter_map(|rest| Some(rest.split_once('>')?.0));
    tags.filter_map(|tag| Some(tag.split_once(&start)?.1.split_once('"')?.0)).collect()
}

/// Returns an error for each link, image or script that leads nowhere. `site` has the HTML of each
/// page by its path, and `exists` checks any other file.
fn broken_links(site: &BTreeMap<String, String>, exists: impl Fn(&str) -> bool) -> Vec<String> {
    let ids: BTreeMap<&String, Vec<&str>> =
        site.iter().map(|(page, html)| (page, attributes(html, "id"))).collect();
    let mut faults = Vec::new();
    for (page, html) in site {
        let all = [attributes(html, "href"), attributes(html, "src")].concat();
        for link in all.into_iter().filter(|link| !link.contains("://")) {
            let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if path.is_empty() { page.clone() } else { beside(page, path) };
            let has_anchor = |known: &Vec<&str>| anchor.is_empty() || known.contains(&anchor);
            if !ids.get(&target).map_or_else(|| exists(&target), has_anchor) {
                faults.push(format!("{page}: {link} leads nowhere"));
            }
        }
    }
    faults
}

#[test]
fn missing_page_anchor_and_image_are_detected() {
    let first = r##"<h1 id="a"><a href="#a"><a href="d/b.html#b"><a href="https://example.com/">"##;
    let second = r#"<h1 id="b"><a href="../a.html#b"><a href="a.html"><img alt="" src="../c.png">"#;
    let site = [("a.html", first), ("d/b.html", second)].map(|(at, it)| (at.into(), it.into()));
    let expected = ["../a.html#b", "a.html", "../c.png"];
    assert_eq!(
        broken_links(&site.into(), |_| false),
        expected.map(|link| format!("d/b.html: {link} leads nowhere"))
    );
}

/// Reads the search index, which is JSON in a string literal of a script.
fn search_index(site: &Path) -> Value {
    let mut files = std::fs::read_dir(site).unwrap().map(|entry| entry.unwrap());
    let file = files.find(|it| it.file_name().to_string_lossy().starts_with("searchindex"));
    let script = std::fs::read_to_string(file.expect("the site has no search").path()).unwrap();
    let (_, literal) = script.split_once("JSON.parse('").unwrap();
    let (literal, _) = literal.rsplit_once('\'').unwrap();
    let parts: Vec<String> = literal.split(r"\\").map(|part| part.replace(r"\'", "'")).collect();
    serde_json::from_str(&parts.join(r"\")).unwrap()
}

/// Returns the URLs of the sections whose heading has this word, in its stemmed form.
fn headings_with<'a>(search: &'a Value, word: &str) -> Vec<&'a str> {
    let root = &search["index"]["index"]["title"]["root"];
    let node = word.chars().fold(root, |node, letter| &node[letter.to_string()]);
    let sections = node["docs"].as_object().into_iter().flat_map(|docs| docs.keys());
    sections.map(|at| search["doc_urls"][at.parse::<usize>().unwrap()].as_str().unwrap()).collect()
}

#[test]
#[ignore = "needs mdbook"]
fn site_has_every_page_working_links_and_a_search_index() {
    require_programs(&["mdbook"]);
    let dir = TestDir::new();
    let mut mdbook = Command::new("mdbook");
    mdbook.args(["build", "docs", "--dest-dir"]).arg(dir.path()).current_dir(root());
    let built = mdbook.env("MDBOOK_LOG", "warn").output().unwrap();
    // mdBook only warns of text that it takes for an HTML tag, and browsers hide that text.
    let warnings = String::from_utf8_lossy(&built.stderr);
    assert!(built.status.success() && warnings.is_empty(), "{warnings}");

    let read = |page: String| {
        let path = page.replace(".md", ".html");
        let html = std::fs::read_to_string(dir.path().join(&path));
        (path, html.unwrap_or_else(|error| panic!("{page} is not in the site: {error}")))
    };
    // mdBook makes `toc.html`, the sidebar, from the summary.
    let site: BTreeMap<_, _> = pages().into_iter().chain(["toc.md".into()]).map(read).collect();
    assert_no_faults(broken_links(&site, |path| dir.path().join(path).is_file()));

    let search = search_index(dir.path());
    let urls = search["doc_urls"].as_array().unwrap();
    let indexed: BTreeSet<&str> =
        urls.iter().filter_map(|url| url.as_str()?.split('#').next()).collect();
    let for_users =
        |page: &&String| page.starts_with("guides/") || page.starts_with("quick-start/");
    let missing = site.keys().filter(for_users).filter(|page| !indexed.contains(page.as_str()));
    assert_no_faults(missing.map(|page| format!("the search does not cover {page}")).collect());
    let found = headings_with(&search, "quorum");
    assert!(found.contains(&"guides/troubleshooting.html#there-is-no-quorum"), "{found:?}");
}
