//! Parses TOML text into tables with positions.
//!
//! If a syntax error affects only one key or value, parsing continues, so that it is reported
//! together with all other errors. After any other syntax error, the rest of the file cannot be
//! trusted.

use toml::Spanned;
use toml::de::{DeTable, Error};

use super::fault::Fault;
use super::size::measure;

/// Of a longer text, only the first syntax error is reported. The parser keeps each one, and may find one in every byte.
const RECOVERED_BYTES: usize = 128 << 10;
/// The part of a line that is searched for the cause of an error.
const SEARCHED_BYTES: usize = 200;

/// Prefix of the parser's message for a duplicate key. The first definition is kept.
const TWICE: &str = "duplicate key";
/// Prefix of the parser's message for an unquoted value. It is treated as a string.
const BARE: &str = "string values must be quoted";
/// Prefix of the parser's message for a table under a key that already holds a value. The value is
/// kept.
const EXTENDS: &str = "cannot extend value";

fn tables_and_errors(text: &str) -> Result<(Spanned<DeTable<'_>>, Vec<Error>), Fault> {
    measure(text)?;
    if text.len() <= RECOVERED_BYTES {
        return Ok(DeTable::parse_recoverable(text));
    }
    Ok((DeTable::parse(text).map_err(|error| of_error(text, &error))?, Vec::new()))
}

/// Returns what can be read of a text that may have errors.
pub(super) fn readable(text: &str) -> DeTable<'_> {
    tables_and_errors(text).map(|(table, _)| table.into_inner()).unwrap_or_default()
}

/// Parses `text` and passes each error to `note`. Returns `None` after an unrecoverable syntax
/// error.
pub(super) fn parse(text: &str, mut note: impl FnMut(Fault)) -> Option<Spanned<DeTable<'_>>> {
    let (table, errors) = tables_and_errors(text).map_err(&mut note).ok()?;
    let local =
        |error: &&Error| [TWICE, BARE, EXTENDS].iter().any(|m| error.message().starts_with(m));
    // Report only the first unrecoverable error, because the parser's later messages are
    // misleading.
    let broken = errors.iter().filter(|error| !local(error)).min_by_key(|error| start(error));
    if let Some(error) = broken {
        note(of_error(text, error));
        return None;
    }
    errors.iter().for_each(|error| note(of_error(text, error)));
    Some(table)
}

fn start(error: &Error) -> usize {
    error.span().map_or(0, |span| span.start)
}

fn of_error(text: &str, error: &Error) -> Fault {
    let place = error.span().unwrap_or(0..0);
    let there = text.get(place.clone()).unwrap_or_default();
    let message = error.message().trim().replace('\n', ", ");
    let at = text.get(place.start..).unwrap_or_default();
    let strange =
        at[..at.floor_char_boundary(SEARCHED_BYTES)].lines().next().and_then(looks_like_a_space);
    let broken = !message.starts_with(TWICE) && !message.starts_with(EXTENDS);
    if let Some(strange) = strange.filter(|_| broken) {
        let code = u32::from(strange);
        let what = format!("not TOML: this character looks like a space, but is U+{code:04X}");
        return Fault {
            place,
            path: String::new(),
            what,
            write: "replace it by a plain space".to_owned(),
        };
    }
    let (what, write) = if message.starts_with(TWICE) {
        (format!("`{there}` is defined twice"), "keep one of them".to_owned())
    } else if message.starts_with(BARE) {
        ("a text needs quotes".to_owned(), format!("write \"{there}\""))
    } else if message.starts_with(EXTENDS) {
        (format!("`{there}` is both a value and a table"), "keep one of them".to_owned())
    } else {
        let write = syntax_advice(text, place.start, &message);
        (format!("not TOML: {message}"), write)
    };
    Fault { place, path: String::new(), what, write }
}

/// Finds a non-ASCII space before any string or comment. Word processors and web pages insert such
/// characters.
fn looks_like_a_space(line: &str) -> Option<char> {
    let is_one =
        |c: &char| !c.is_ascii() && (c.is_whitespace() || matches!(c, '\u{200b}'..='\u{200d}'));
    let outside = line.split(['"', '\'', '#']).next()?;
    outside.chars().find(is_one)
}

/// Prefixes of parser messages, each with its advice. The first match is used.
const SYNTAX_ADVICE: &[(&str, &str)] = &[
    ("missing comma", "put a `,` before it, or close what is open in the line above"),
    ("unclosed array", "close the list with `]`"),
    ("unclosed inline table", "close the table with `}`"),
    ("missing table open", "write the whole header: `[name]`"),
    ("key with no value", "write `key = value`"),
    ("invalid key-value pair", "write `key = value`, or `[name]` to begin a table"),
    ("unexpected key or value", "begin a new line here: each line holds one `key = value`"),
    ("extra", "remove it"),
    ("missing escaped value", "write `\\\\` for a backslash, or put the text in single quotes"),
    ("invalid comment character", "remove the control character"),
    ("carriage return", "remove the carriage return, or put a newline after it"),
    ("unquoted keys cannot be empty", "write a name of letters, digits, `-` and `_` here"),
    ("invalid unquoted key", "write a name of letters, digits, `-` and `_` here"),
    ("invalid boolean", "write true or false, or put a text in quotes"),
];
/// The fallback advice, for a value that looked like a number or a date.
const A_VALUE: &str = "write a whole number (3), or a text in quotes (\"1s\")";

/// Returns the advice for a syntax error at byte `at`.
fn syntax_advice(text: &str, at: usize, message: &str) -> String {
    if message.starts_with("unclosed table") || message.starts_with("unclosed array table") {
        let before = text.get(..at).unwrap_or_default();
        let header = before.rsplit('\n').next().unwrap_or_default().trim();
        let close = if header.starts_with("[[") { "]]" } else { "]" };
        return format!("write {}{close}", header.trim_end_matches(']'));
    }
    if message.contains(" string") {
        return match message.rsplit_once("expected ") {
            Some((_, quote @ ("`\"`" | "`'`"))) => format!("close the text with {quote}"),
            _ => "remove the control character".to_owned(),
        };
    }
    let known = SYNTAX_ADVICE.iter().find(|(begins, _)| message.starts_with(begins));
    known.map_or(A_VALUE, |(_, write)| write).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn faults(text: &str) -> (bool, Vec<String>) {
        let mut reported = Vec::new();
        let table = parse(text, |fault| reported.push(format!("{:?} {}", fault.place, fault.what)));
        (table.is_some(), reported)
    }

    #[test]
    fn parsing_continues_after_an_error_in_one_key() {
        for (text, expected) in [
            ("a = 1\na = 2\nb = 3", "6..7 `a` is defined twice"),
            ("[x]\na = 1\n[x]\nb = 2", "11..12 `x` is defined twice"),
            ("a = east", "4..8 a text needs quotes"),
            ("a = 1\n[a.b]\nc = 2", "7..8 `a` is both a value and a table"),
        ] {
            let (goes_on, all) = faults(text);
            assert!(goes_on, "{text}");
            assert_eq!(all[0], expected);
        }
    }

    #[test]
    fn unicode_space_is_reported() {
        for text in ["a\u{a0}= 1", "a =\u{a0}1", "a = \u{a0}east", "\u{2003}a = 1", "a =\u{200b} 1"]
        {
            let (_, all) = faults(text);
            assert!(all[0].contains("looks like a space"), "{text:?}: {all:?}");
        }
        assert_eq!(faults("a = \"1\u{a0}s\"  # b\u{a0}c"), (true, Vec::new()));
    }

    #[test]
    fn unrecoverable_syntax_error_is_reported_once() {
        for text in [
            "a = [1, 2\nb = 3\n[t]\nd = 1",
            "[timing\nb = 2",
            "a 1\nb = 2",
            "a = 1 b = 2",
            "a = \"x\nb = 1",
        ] {
            let (goes_on, all) = faults(text);
            assert!(!goes_on && all.len() == 1 && all[0].contains("not TOML"), "{text}: {all:?}");
        }
    }

    #[test]
    fn every_syntax_error_suggests_a_correction() {
        for (text, write) in [
            ("[services.web", "write [services.web]"),
            ("[[timing]\nb = 2", "write [[timing]]"),
            ("a = [1, 2\nb = 3", "put a `,` before it, or close what is open in the line above"),
            ("a 1\nb = 2", "write `key = value`"),
            ("a = 1 b = 2", "begin a new line here: each line holds one `key = value`"),
            ("a = \"x\nb = 1", "close the text with `\"`"),
            ("a = 'x\nb = 1", "close the text with `'`"),
            ("a = \"\u{1}\"", "remove the control character"),
            ("# \u{1}", "remove the control character"),
            ("a! = 1", "write a name of letters, digits, `-` and `_` here"),
            ("= 3", "write a name of letters, digits, `-` and `_` here"),
            ("a == 3", "remove it"),
            ("a = [,]", "remove it"),
            ("a = \"\\q\"", "write `\\\\` for a backslash, or put the text in single quotes"),
            ("]", "write the whole header: `[name]`"),
            ("{}", "write `key = value`, or `[name]` to begin a table"),
            ("a = tru", "write true or false, or put a text in quotes"),
            ("a = 1.5.5", A_VALUE),
            ("a = 2026-13-45", A_VALUE),
            ("a = 1\r", "remove the carriage return, or put a newline after it"),
        ] {
            let mut reported = Vec::new();
            parse(text, |fault| reported.push(fault.write));
            assert_eq!(reported, [write], "{text}");
        }
    }

    #[test]
    fn nesting_depth_is_bounded() {
        for text in
            [format!("a = {}", "[".repeat(100_000)), format!("[{}]", ["a"; 50_000].join("."))]
        {
            assert!(!faults(&text).0);
        }
    }
}
