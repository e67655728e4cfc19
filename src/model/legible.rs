//! Makes untrusted text safe to display. Characters that would control a terminal or reverse a line
//! are escaped.

use std::borrow::Cow;
use std::fmt::Write as _;

/// Returns whether a character is invisible or affects the characters around it: controls, line and
/// paragraph separators, and all format characters (general categories Cc, Zl, Zp and Cf of Unicode
/// 16).
pub fn steers(c: char) -> bool {
    c.is_control()
        || matches!(c,
            '\u{ad}' | '\u{600}'..='\u{605}' | '\u{61c}' | '\u{6dd}' | '\u{70f}' | '\u{890}'..='\u{891}' | '\u{8e2}'
            | '\u{180e}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}'
            | '\u{fff9}'..='\u{fffb}' | '\u{110bd}' | '\u{110cd}' | '\u{13430}'..='\u{1343f}'
            | '\u{1bca0}'..='\u{1bca3}' | '\u{1d173}'..='\u{1d17a}' | '\u{e0001}' | '\u{e0020}'..='\u{e007f}')
}

/// Escapes the characters for which [`steers`] is true, except line feeds and tabs, in JSON's
/// notation: `\u202e`. This also works on JSON text without changing its meaning, since only its
/// strings can contain such characters.
pub fn lines(text: &str) -> Cow<'_, str> {
    let kept = |c: char| !steers(c) || matches!(c, '\n' | '\t');
    if text.chars().all(kept) {
        return Cow::Borrowed(text);
    }
    let mut shown = String::with_capacity(text.len() + 16);
    for c in text.chars() {
        if kept(c) { shown.push(c) } else { push_escaped(&mut shown, c) }
    }
    Cow::Owned(shown)
}

/// Like `lines`, but replaces line breaks and tabs with spaces.
pub fn one_line(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\n' | '\r' | '\t' => shown.push(' '),
            c if steers(c) => push_escaped(&mut shown, c),
            c => shown.push(c),
        }
    }
    shown
}

fn push_escaped(shown: &mut String, c: char) {
    for unit in c.encode_utf16(&mut [0; 2]) {
        // Writing to a `String` cannot fail.
        let _ = write!(shown, "\\u{unit:04x}");
    }
}

/// Returns at most `most` characters of `text`. A longer text ends with `…`, after a whole word
/// unless that would drop more than half of it.
pub fn shortened(text: &str, most: usize) -> String {
    if text.chars().nth(most).is_none() {
        return text.to_owned();
    }
    let mut short: String = text.chars().take(most).collect();
    match short.rfind(' ').filter(|space| *space >= short.len() / 2) {
        Some(space) => short.truncate(space),
        None => drop(short.pop()),
    }
    short + "…"
}

/// Wraps a sentence for a terminal of 80 columns. All lines but the first begin with `indent`.
pub fn wrapped(text: &str, indent: &str) -> String {
    let options = textwrap::Options::new(79)
        .subsequent_indent(indent)
        .break_words(false)
        .word_splitter(textwrap::WordSplitter::NoHyphenation);
    textwrap::fill(text.trim_start_matches(' '), options) + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped_and_others_unchanged() {
        let plain = "größer → \"a\\b\" 日本\n\tx";
        assert!(matches!(lines(plain), Cow::Borrowed(same) if same == plain));
        assert_eq!(one_line("a\r\n\tb"), "a   b");
        for (steering, shown) in [
            ("\u{1b}[31m", "\\u001b[31m"),
            ("\u{202e}", "\\u202e"),
            ("\u{9b}", "\\u009b"),
            ("\u{7f}\u{0}", "\\u007f\\u0000"),
            ("\u{2066}\u{2028}\u{feff}\u{200b}\u{ad}", "\\u2066\\u2028\\ufeff\\u200b\\u00ad"),
            ("\u{e0041}", "\\udb40\\udc41"),
        ] {
            assert_eq!(one_line(&format!("a{steering}b")), format!("a{shown}b"));
            assert_eq!(lines(&format!("a{steering}\nb")), format!("a{shown}\nb"));
        }
        assert_eq!(lines("a\rb"), "a\\u000db", "a line is not written over");
    }

    #[test]
    fn escaping_preserves_meaning_of_json() {
        let value = serde_json::json!({ "a\u{202e}": ["\u{7f}\u{e0041}\u{1b}", "x\ny"] });
        let text = serde_json::to_string_pretty(&value).expect("text keys");
        let shown = lines(&text);
        assert!(shown.chars().all(|c| c == '\n' || !steers(c)), "{shown}");
        assert_eq!(serde_json::from_str::<serde_json::Value>(&shown).expect("JSON"), value);
    }

    #[test]
    fn long_text_is_cut_after_a_word() {
        assert_eq!(shortened("check the key", 13), "check the key");
        assert_eq!(shortened("check the key", 12), "check the…");
        assert_eq!(shortened("a äöüäöüäöü", 6), "a äöü…");
    }
}
