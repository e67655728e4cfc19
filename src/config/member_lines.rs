//! Replaces the controllers in the text of a cluster file, and leaves all other lines as they are.
//!
//! `toml_edit` would drop carriage returns, and the comments above the replaced tables.

use std::collections::BTreeSet;
use std::ops::Range;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::renamed::CONTROLLERS;

/// Returns `text` with the `[controllers]` of `active`, the text of another cluster file. Returns
/// `None` if either has no controllers, or if either or the result is not valid TOML.
pub fn with_members_of(text: &str, active: &str) -> Option<String> {
    let (file, active) = (Lines::of(text)?, Lines::of(active)?);
    let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let mut controllers = Vec::new();
    for line in active.members.iter().map(|number| active.all[*number]) {
        if is_header(line) && !controllers.is_empty() {
            controllers.push("");
        }
        controllers.push(line);
    }
    // Top-level keys such as `members.a.id` must precede the first table header. A header such as
    // `[members.a]` must follow all top-level keys, or they would become part of its table.
    let first = *file.members.first()?;
    let place = match (is_header(controllers.first()?), is_header(file.all[first])) {
        (false, _) => 0,
        (true, true) => first,
        (true, false) => file.all.len(),
    };
    // Drop the blank lines between the old controllers too.
    let separates = |number: usize| {
        number > first && file.all[number].is_empty() && file.members.contains(&(number + 1))
    };
    let kept = |numbers: Range<usize>| {
        let others = numbers.filter(|it| !file.members.contains(it) && !separates(*it));
        others.map(|number| file.all[number])
    };
    let lines = kept(0..place).chain(controllers).chain(kept(place..file.all.len()));
    let changed: String = lines.flat_map(|line| [line, newline]).collect();
    DeTable::parse(&changed).is_ok().then_some(changed)
}

/// The lines of a cluster file.
struct Lines<'a> {
    all: Vec<&'a str>,
    /// The indexes of the lines that define controllers.
    members: BTreeSet<usize>,
}

impl<'a> Lines<'a> {
    fn of(text: &'a str) -> Option<Self> {
        // A stored or received text may have a byte order mark, which must not move with its line.
        let text = text.trim_start_matches('\u{feff}');
        let top = DeTable::parse(text).ok()?;
        let name = CONTROLLERS.in_use(|name| top.get_ref().contains_key(name));
        let (key, value) = top.get_ref().iter().find(|(key, _)| key.get_ref() == name)?;
        let mut spans = vec![key.span()];
        collect_spans(value, &mut spans);
        let line_of = |offset: usize| text.bytes().take(offset).filter(|it| *it == b'\n').count();
        let all: Vec<&str> = text.lines().collect();
        let numbers = spans.into_iter().flat_map(|span| line_of(span.start)..=line_of(span.end));
        Some(Self { members: numbers.filter(|number| *number < all.len()).collect(), all })
    }
}

fn collect_spans(value: &Spanned<DeValue<'_>>, spans: &mut Vec<Range<usize>>) {
    spans.push(value.span());
    for (key, inner) in value.get_ref().as_table().into_iter().flatten() {
        spans.push(key.span());
        collect_spans(inner, spans);
    }
}

fn is_header(line: &str) -> bool {
    line.trim_start().starts_with('[')
}

#[cfg(test)]
mod tests {
    use super::*;

    const ACTIVE: &str = "cluster = 'c'\n[members.a]\nid = 1\n\n[members.d] # new\nid = 4\n[x]\n";

    #[test]
    fn only_the_lines_of_members_change() {
        let old =
            "# ours\ncluster = 'c'\n\n[members.a]\nid = 1\n\n[members.c]\nid = 3\n\n[y]\nz = 1\n";
        let wanted = old.replace("[members.c]\nid = 3", "[members.d] # new\nid = 4");
        assert_eq!(with_members_of(old, ACTIVE).as_ref(), Some(&wanted));
        let windows = format!("\u{feff}{}", old.replace('\n', "\r\n"));
        assert_eq!(with_members_of(&windows, ACTIVE), Some(wanted.replace('\n', "\r\n")));
    }

    #[test]
    fn members_are_exchanged_between_all_table_syntaxes() {
        let forms = |id: u32| {
            [
                format!("k = {id}\n[members.m{id}]\nid = {id}\n[y]\nz = {id}\n[members.a]\nid = 1"),
                format!("k = {id}\n[members]\nm{id} = {{ id = {id} }}\na.id = 1\n[y]\nz = {id}"),
                format!("members.m{id}.id = {id}\nk = {id}\nmembers.a.id = 1\n[y]\nz = {id}"),
                format!("members = {{ m{id}.id = {id}, a.id = 1 }}\nk = {id}\n[y]\nz = {id}"),
            ]
        };
        let parsed = |text: &str| text.parse::<toml::Table>().unwrap();
        for old in forms(3) {
            for active in forms(4) {
                let mut wanted = parsed(&old);
                wanted["members"] = parsed(&active)["members"].clone();
                let changed = with_members_of(&old, &active).expect("valid TOML");
                assert_eq!(parsed(&changed), wanted, "{changed}");
            }
        }
        assert_eq!(with_members_of("k = 1", ACTIVE), None);
    }
}
