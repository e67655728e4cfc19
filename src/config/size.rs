//! Measures a TOML text before it is parsed. The parser needs over a kilobyte for each table, however short its name.

use std::collections::BTreeSet;

use toml_parser::Source;
use toml_parser::lexer::TokenKind;

use super::fault::Fault;

/// Maximum number of keys, values and signs in a file.
const TOKENS: usize = 2_000_000;
/// Maximum number of tables in a file. A list within a list counts as one.
const TABLES: usize = 150_000;
/// A file may have this many tables, and one more for each `BYTES_PER_TABLE`.
const FREE_TABLES: usize = 2_000;
const BYTES_PER_TABLE: usize = 16;
/// Maximum number of parts of a dotted key, and of lists and tables within each other.
const DEPTH: usize = 16;
/// Maximum length of a key or header, in bytes. Each error below it repeats it.
const KEY_BYTES: usize = 2_000;

/// Counts the tables that the parser would create.
#[derive(Default)]
struct Tables<'a> {
    /// The beginnings of dotted keys and headers, each with the start of the table or list that it is in.
    named: BTreeSet<(usize, &'a str)>,
    unnamed: usize,
}

/// Fails with the place at which the text passes a limit.
pub(super) fn measure(text: &str) -> Result<(), Fault> {
    let most_tables = TABLES.min(FREE_TABLES + text.len() / BYTES_PER_TABLE);
    let (mut tables, mut tokens) = (Tables::default(), 0);
    // The starts of the open brackets, of the last header, and of the last one of a list of tables.
    let (mut open, mut header, mut list) = (Vec::new(), 0, 0);
    let (mut key, mut dots, mut is_value) = (0, 0, false);
    for token in Source::new(text).lex() {
        let (kind, place) = (token.kind(), token.span().start()..token.span().end());
        let is_header = !is_value && !open.is_empty();
        let ends_key =
            kind == TokenKind::Equals || (is_header && kind == TokenKind::RightSquareBracket);
        let is_long = ends_key && place.start - key > KEY_BYTES;
        match kind {
            TokenKind::Dot | TokenKind::RightSquareBracket if is_header => {
                tables.named.insert((list, &text[key..place.start]));
            }
            TokenKind::Dot => {
                tables
                    .named
                    .insert((open.last().copied().unwrap_or(header), &text[key..place.start]));
            }
            TokenKind::LeftSquareBracket if is_header => list = place.start,
            TokenKind::LeftSquareBracket if !is_value => header = place.end,
            TokenKind::LeftSquareBracket
                if open.last().is_some_and(|it| text[*it..].starts_with('[')) =>
            {
                tables.unnamed += 1
            }
            TokenKind::LeftCurlyBracket => tables.unnamed += 1,
            _ => {}
        }
        match kind {
            TokenKind::LeftSquareBracket | TokenKind::LeftCurlyBracket => open.push(place.start),
            TokenKind::RightSquareBracket | TokenKind::RightCurlyBracket => _ = open.pop(),
            TokenKind::Equals => is_value = true,
            TokenKind::Newline if open.is_empty() || !is_value => {
                (is_value, open) = (false, Vec::new())
            }
            _ => {}
        }
        match kind {
            TokenKind::Dot => dots += 1,
            TokenKind::Atom
            | TokenKind::Whitespace
            | TokenKind::BasicString
            | TokenKind::LiteralString => {}
            _ => (key, dots) = (place.end, 0),
        }
        tokens += 1;
        let what = if dots >= DEPTH || open.len() > DEPTH {
            format!("this is nested more than {DEPTH} deep")
        } else if is_long {
            format!("this name has more than {KEY_BYTES} bytes")
        } else if tables.named.len() + tables.unnamed > most_tables {
            format!("the file has more than {most_tables} tables, which is the limit for its size")
        } else if tokens > TOKENS {
            format!("the file has more than {TOKENS} keys, values and signs")
        } else {
            continue;
        };
        let write =
            "check that this is the right file, and that no program has garbled it".to_owned();
        return Err(Fault { place, path: String::new(), what, write });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn repeated(count: usize, line: impl Fn(usize) -> String) -> String {
        (0..count).map(line).collect()
    }

    #[test]
    fn text_that_would_need_far_more_memory_than_its_size_is_refused() {
        for (text, limit) in [
            (format!("k{} = 1", ".a".repeat(60)), "nested"),
            (format!("[k.{}]", "a".repeat(3_000)), "name"),
            (format!("k = {{ '{}' = 1 }}", "a".repeat(3_000)), "name"),
            (format!("k = {}", "[".repeat(60)), "nested"),
            (repeated(9_000, |n| format!("k{n}.a.a.a.a.a=1\n")), "tables"),
            (repeated(9_000, |n| format!("[k{n}.a.a.a.a.a]\n")), "tables"),
            (repeated(9_000, |n| format!("[k{n}]\na.a.a.a.a=1\n")), "tables"),
            (repeated(9_000, |_| "[[k]]\n[k.a.a.a.a]\n".to_owned()), "tables"),
            (format!("k=[{}]", "{a=1},".repeat(9_000)), "tables"),
            (format!("k=[{}]", "[1],".repeat(9_000)), "tables"),
            (format!("k=[{}]", "1,".repeat(TOKENS)), "signs"),
        ] {
            let refusal = measure(&text).unwrap_err().what;
            assert!(refusal.contains(limit), "{:.40}: {refusal}", text);
        }
    }

    #[test]
    fn largest_cluster_in_the_shortest_words_fits() {
        let text = repeated(10_000, |n| {
            format!(
                "[services.s{n}]\nendpoints={{a=\"a:1\",b=\"b:1\"}}\nchecks.a.kind=\"tcp\"\n\
                 [services.s{n}.checks.b]\nkind=\"tcp\"\n[groups.g{n}]\nservices=[\"s{n}\"]\n"
            )
        });
        assert!(measure(&text).is_ok());
    }
}
