//! Joins the files of a directory into one TOML text that keeps their lines and comments.

use toml::de::DeTable;
use toml_parser::Source;
use toml_parser::lexer::TokenKind;

use super::{Part, is_shared};
use crate::keys_of;
use crate::origins::{BANNER, KEYS_OF, append};
use crate::size::measure;

/// Joins files in which `claims::review` has found no error.
pub(super) fn joined(parts: &[&Part]) -> String {
    let plain = joined_with(parts, |_| false);
    // The error of a text that is too large comes when it is parsed.
    if measure(&plain).is_err() || DeTable::parse(&plain).is_ok() {
        return plain;
    }
    // Two files open a shared table, such as `[groups]`. TOML allows that only with dotted keys.
    joined_with(parts, |header| {
        keys_of(header)
            .is_some_and(|it| is_shared(&it.iter().map(String::as_str).collect::<Vec<_>>()))
    })
}

/// Consecutive lines of one file.
struct Run<'a> {
    file: &'a str,
    first: usize,
    text: String,
    /// Whether it has top-level keys. These must precede all headers, or they would become keys of
    /// another file's last table.
    is_top: bool,
}

/// Joins the files. The keys under a header that `dissolves` accepts become top-level dotted keys.
fn joined_with(parts: &[&Part], dissolves: impl Fn(&str) -> bool) -> String {
    let mut runs: Vec<Run<'_>> = Vec::new();
    for part in parts {
        let mut run = Run { file: &part.name, first: 1, text: String::new(), is_top: false };
        let (mut prefix, mut in_table) = (None, false);
        for ((line, kind), first) in part.text.split_inclusive('\n').zip(kinds(&part.text)).zip(1..)
        {
            if let Line::Header(header) = kind {
                (prefix, in_table) = (Some(header).filter(|it| dissolves(it)), true);
                if run.is_top || prefix.is_some() {
                    let next = Run { first, text: String::new(), is_top: prefix.is_some(), ..run };
                    runs.push(std::mem::replace(&mut run, next));
                }
            }
            run.is_top |= kind == Line::Key && !in_table;
            match (kind, prefix) {
                (Line::Header(_), Some(table)) => run.text.push_str(&format!("{KEYS_OF}{table}\n")),
                (Line::Key, Some(table)) => run.text.push_str(&format!("{table}.{line}")),
                _ => run.text.push_str(line),
            }
        }
        runs.push(run);
    }
    runs.sort_by_key(|run| !run.is_top);
    let mut joined = BANNER.to_owned();
    runs.iter().for_each(|run| append(&mut joined, run.file, run.first, &run.text));
    joined
}

/// The TOML item that begins on a line.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Line<'a> {
    /// A table, with the text between its outer brackets.
    Header(&'a str),
    Key,
    /// Nothing: it is blank or a comment, or continues a value.
    Other,
}

/// Classifies each line of a valid TOML text.
fn kinds(text: &str) -> Vec<Line<'_>> {
    let (mut lines, mut line) = (Vec::new(), Line::Other);
    let (mut depth, mut is_inside, mut header) = (0_usize, false, None);
    for token in Source::new(text).lex() {
        let (start, end) = (token.span().start(), token.span().end());
        match token.kind() {
            TokenKind::Whitespace | TokenKind::Comment | TokenKind::Eof => {}
            TokenKind::Newline => is_inside = depth > 0,
            TokenKind::LeftSquareBracket if !is_inside => {
                (is_inside, depth, header) = (true, 1, Some(end));
            }
            _ if !is_inside => (is_inside, line) = (true, Line::Key),
            TokenKind::LeftSquareBracket | TokenKind::LeftCurlyBracket => depth += 1,
            TokenKind::RightSquareBracket | TokenKind::RightCurlyBracket => {
                depth = depth.saturating_sub(1);
                if let Some(from) = header.take_if(|_| depth == 0) {
                    line = Line::Header(text[from..start].trim());
                }
            }
            _ => {}
        }
        // A string may span lines.
        for _ in text[start..end].matches('\n') {
            lines.push(std::mem::replace(&mut line, Line::Other));
        }
    }
    lines.push(line);
    lines
}
