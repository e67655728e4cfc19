//! Checks that each link in the manual leads to an existing file and heading.

use std::collections::{BTreeMap, BTreeSet};

/// Returns an error for each broken link. `pages` has the text of each page by its path, and
/// `exists` checks any other file.
pub(crate) fn faults(
    pages: &BTreeMap<String, String>,
    exists: impl Fn(&str) -> bool,
) -> Vec<String> {
    let headings: BTreeMap<&str, BTreeSet<String>> =
        pages.iter().map(|(path, text)| (path.as_str(), anchors(text))).collect();
    let mut faults = Vec::new();
    for (page, text) in pages {
        for link in links(text) {
            let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if path.is_empty() { page.clone() } else { beside(page, path) };
            match headings.get(target.as_str()) {
                None if exists(&target) => {}
                None => faults.push(format!("{page}: {link} does not exist")),
                Some(known) if anchor.is_empty() || known.contains(anchor) => {}
                Some(_) => faults.push(format!("{page}: {link} names no heading")),
            }
        }
    }
    faults
}

/// Returns the relative targets of all links outside fenced code blocks.
pub(super) fn links(text: &str) -> Vec<&str> {
    let prose = prose(text);
    let targets = prose.flat_map(|line| line.split("](").skip(1));
    let targets = targets.filter_map(|rest| rest.split_once(')').map(|(target, _)| target));
    targets.filter(|target| !target.contains("://") && !target.starts_with("mailto:")).collect()
}

/// Returns the lines outside fenced code blocks.
fn prose(text: &str) -> impl Iterator<Item = &str> {
    let mut fenced = false;
    text.lines().filter(move |line| {
        let fence = line.trim_start().starts_with("```");
        fenced ^= fence;
        !fenced && !fence
    })
}

/// Resolves `path` against the directory of `page`, and removes `..` segments.
pub(super) fn beside(page: &str, path: &str) -> String {
    let mut parts: Vec<&str> = page.split('/').collect();
    parts.pop();
    for part in path.split('/') {
        match part {
            ".." => drop(parts.pop()),
            "." | "" => {}
            part => parts.push(part),
        }
    }
    parts.join("/")
}

/// Returns the anchors of the headings: lowercase, without punctuation, and with hyphens for
/// spaces. Duplicates get a numeric suffix.
fn anchors(text: &str) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for line in prose(text).filter(|line| line.starts_with('#')) {
        let title = line.trim_start_matches('#').trim().to_lowercase();
        let kept = title.chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
        let name: String = kept.map(|c| if c == ' ' { '-' } else { c }).collect();
        let again = (1..).map(|count| format!("{name}-{count}"));
        let free = std::iter::once(name.clone()).chain(again).find(|name| !found.contains(name));
        found.extend(free);
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_links_to_missing_files_or_headings_are_reported() {
        let pages = [
            (
                "docs/a.md",
                "# A b: `c`\n## A b: c\n[x](#a-b-c-1) [y](guides/b.md#two) [z](../src/main.rs)",
            ),
            (
                "docs/guides/b.md",
                "## Two\n[x](../a.md#three) [y](gone.md)\n```\n[z](gone.md)\n```\n",
            ),
        ];
        let pages = pages.map(|(path, text)| (path.to_owned(), text.to_owned()));
        let found = faults(&pages.into(), |path| path == "src/main.rs");
        assert_eq!(
            found,
            [
                "docs/guides/b.md: ../a.md#three names no heading",
                "docs/guides/b.md: gone.md does not exist"
            ]
        );
    }
}
