//! Extracts the code blocks, code spans and tables from the README and the pages for users.

use std::path::Path;

/// The pages directly in `docs` that are not for users.
const FOR_DEVELOPERS: &[&str] = &["CONTRIBUTING.md", "architecture.md", "mutants.md"];

/// Returns the root of the source tree.
pub(super) fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// A code block, code span or table.
#[derive(Debug, PartialEq)]
pub(super) struct Excerpt {
    /// The path without `.md`. For a guide, only its file name.
    pub(super) page: String,
    /// The number of the first line, counted from 1. For a span, the first line of its paragraph.
    pub(super) line: usize,
    pub(super) text: String,
}

impl Excerpt {
    /// Formats an error message that starts with this excerpt's location.
    pub(super) fn fault(&self, what: impl std::fmt::Display) -> String {
        format!("{}.md:{}: {what}", self.page, self.line)
    }

    /// Returns whether this excerpt is on `page` and contains `part`. Tests identify excerpts this
    /// way so that line numbers may change.
    pub(super) fn is(&self, page: &str, part: &str) -> bool {
        self.page == page && self.text.contains(part)
    }
}

/// The excerpts of a set of pages.
#[derive(Debug, Default)]
pub(super) struct Manual {
    pub(super) blocks: Vec<Excerpt>,
    pub(super) spans: Vec<Excerpt>,
    pub(super) tables: Vec<Excerpt>,
}

impl Manual {
    /// Reads the README and all pages for users.
    pub(super) fn read() -> Self {
        let single = [
            "README.md",
            "docs/reference/api.md",
            "docs/reference/backtest.md",
            "docs/reference/formats.md",
        ];
        let mut paths = single.map(|page| root().join(page)).to_vec();
        for dir in ["docs", "docs/guides", "docs/quick-start"] {
            let entries = std::fs::read_dir(root().join(dir)).unwrap();
            paths.extend(entries.map(|entry| entry.unwrap().path()));
        }
        paths.retain(|path| path.extension().is_some_and(|kind| kind == "md"));
        paths.retain(|path| !FOR_DEVELOPERS.iter().any(|page| path.ends_with(page)));
        paths.sort();
        let mut manual = Self::default();
        for path in paths {
            let name = path.strip_prefix(root()).unwrap().with_extension("");
            let name = name.strip_prefix("docs/guides").unwrap_or(&name);
            manual.add(name.to_str().unwrap(), &std::fs::read_to_string(&path).unwrap());
        }
        manual
    }

    /// Builds a manual from the text of one page.
    pub(super) fn of(page: &str, text: &str) -> Self {
        let mut manual = Self::default();
        manual.add(page, text);
        manual
    }

    /// Builds a manual whose only page is one code block.
    pub(super) fn of_block(page: &str, code: &str) -> Self {
        Self::of(page, &format!("```text\n{code}\n```"))
    }

    /// Returns the block on `page` that contains `part`. Panics unless there is exactly one.
    pub(super) fn block(&self, page: &str, part: &str) -> &Excerpt {
        let found: Vec<_> = self.blocks.iter().filter(|block| block.is(page, part)).collect();
        assert_eq!(found.len(), 1, "{page}.md must have one block with {part:?}: {found:#?}");
        found[0]
    }

    /// Reads only fenced blocks: `tidy` fails for any other.
    fn add(&mut self, page: &str, text: &str) {
        let lines: Vec<&str> = text.lines().map(str::trim_end).collect();
        let mut at = 0;
        while let Some(first) = lines.get(at) {
            let (rest, line) = (&lines[at..], at + 1);
            let excerpt = |text| Excerpt { page: page.to_owned(), line, text };
            if first.is_empty() {
                at += 1;
            } else if is_fence(first) {
                let code = before(&rest[1..], is_fence);
                self.blocks.push(excerpt(unindented(code)));
                at += code.len() + 2;
            } else {
                let ends = |line: &str| first.starts_with('#') || line.is_empty() || is_fence(line);
                let prose = &rest[..=before(&rest[1..], ends).len()];
                self.spans.extend(spans(&prose.join(" ")).into_iter().map(excerpt));
                if first.trim_start().starts_with('|') {
                    self.tables.push(excerpt(unindented(prose)));
                }
                at += prose.len();
            }
        }
    }
}

/// Returns the code spans of a text, except those in double backticks.
pub(super) fn spans(text: &str) -> Vec<String> {
    let plain: String = text.split("``").step_by(2).collect();
    plain.split('`').skip(1).step_by(2).map(str::to_owned).collect()
}

fn before<'a>(lines: &'a [&'a str], ends: impl Fn(&str) -> bool) -> &'a [&'a str] {
    &lines[..lines.iter().position(|line| ends(line)).unwrap_or(lines.len())]
}

fn is_fence(line: &str) -> bool {
    ["```", "~~~"].iter().any(|fence| line.trim_start().starts_with(fence))
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

fn unindented(lines: &[&str]) -> String {
    let filled = lines.iter().filter(|line| !line.is_empty());
    let margin = filled.map(|line| indent(line)).min().unwrap_or(0);
    let lines: Vec<&str> = lines.iter().map(|line| line.get(margin..).unwrap_or("")).collect();
    lines.join("\n").trim_end().to_owned() + "\n"
}

#[test]
fn blocks_are_found_after_headings_in_lists_and_after_prose() {
    let text =
        "# A\n```sh\na\n\n  b\n```\n1. `c\nd`\n\n   ```sh\n   e\n   ```\nprose\n```sh\nf\n```\n";
    let manual = Manual::of("page", text);
    let blocks: Vec<_> = manual.blocks.iter().map(|block| (block.line, &*block.text)).collect();
    assert_eq!(blocks, [(2, "a\n\n  b\n"), (10, "e\n"), (14, "f\n")]);
    assert_eq!(manual.spans[0].text, "c d");
}
