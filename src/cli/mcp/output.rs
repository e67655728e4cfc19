//! Makes output safe to pass to a language model as data: limited in size, and free of invisible
//! characters.
//!
//! The output is untrusted: reasons, probe responses and error texts come from other people and
//! programs.

use std::collections::BTreeMap;

use biplane_model::legible::steers;
use serde_json::{Map, Value};

use super::limits::{CUTS_NAMED, FIELDS_KEPT, JSON_BYTES, QUOTED_BYTES, STRING_BYTES, TEXT_BYTES};
use crate::exit::Failure;

/// Number of bytes of a tool result reserved for the line that reports a truncation.
const NOTE_ROOM: usize = 200;

/// The part of an oversized output to keep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Keep {
    /// Keep the beginning.
    First,
    /// Keep the end, which holds the newest lines of a log.
    Last,
}

/// Returns whether `c` is a control or format character, or another code point that Unicode tells
/// renderers to ignore, such as a filler or variation selector. These can carry text that a model
/// reads but a person cannot see.
fn is_hidden(c: char) -> bool {
    steers(c)
        || matches!(c,
            '\u{34f}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}' | '\u{180b}'..='\u{180f}' | '\u{3164}'
            | '\u{fe00}'..='\u{fe0f}' | '\u{ffa0}' | '\u{fff0}'..='\u{fff8}' | '\u{e0000}'..='\u{e0fff}')
}

/// Converts text to one line. Line breaks and tabs become spaces, and other hidden characters
/// become escapes such as `\u202e`.
fn visible(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\n' | '\r' | '\t' => shown.push(' '),
            c if is_hidden(c) => {
                shown.extend(
                    c.encode_utf16(&mut [0; 2]).iter().map(|unit| format!("\\u{unit:04x}")),
                );
            }
            c => shown.push(c),
        }
    }
    shown
}

fn visible_lines(text: &str) -> String {
    text.lines().map(|line| visible(line) + "\n").collect()
}

/// Truncates text to at most `bytes`, marking a cut with an ellipsis.
fn clipped(mut text: String, bytes: usize) -> String {
    if text.len() > bytes {
        let room = bytes - '…'.len_utf8();
        text.truncate((0..=room).rfind(|at| text.is_char_boundary(*at)).unwrap_or(0));
        text.push('…');
    }
    text
}

/// Sanitises and shortens client input for quoting in an error.
pub(super) fn short(text: &str) -> String {
    clipped(visible(text), QUOTED_BYTES)
}

/// Builds the text of a result: errors and warnings, then as many whole lines of the output as fit.
pub(super) fn text(notes: &str, output: &str, keep: Keep) -> String {
    let mut text = clipped(visible_lines(notes), STRING_BYTES);
    text.extend(text.ends_with('…').then_some('\n'));
    let output = visible_lines(output);
    if text.is_empty() && output.is_empty() {
        return "nothing to show\n".to_owned();
    }
    if text.len() + output.len() <= TEXT_BYTES {
        return text + &output;
    }
    let lines: Vec<&str> = output.split_inclusive('\n').collect();
    let mut size = text.len() + NOTE_ROOM;
    let fits = |line: &&&str| {
        size += line.len();
        size <= TEXT_BYTES
    };
    let (kept, which) = match keep {
        Keep::First => (&lines[..lines.iter().take_while(fits).count()], "first"),
        Keep::Last => (&lines[lines.len() - lines.iter().rev().take_while(fits).count()..], "last"),
    };
    format!(
        "{text}{}[truncated: these are the {which} {} of {} lines; narrow the request,\nor use the command line]\n",
        kept.concat(),
        kept.len(),
        lines.len()
    )
}

/// Builds the structured content of a result. If it is too large, whole items are dropped from its
/// lists, and the field `truncated` counts the omissions by field name.
pub(super) fn json(mut whole: Map<String, Value>, failure: Option<&Failure>, keep: Keep) -> Value {
    if let Some(Failure { what, next, .. }) = failure {
        whole.extend(
            [("error", what), ("next", next)]
                .map(|(key, text)| (key.to_owned(), text.as_str().into())),
        );
    }
    let with = |items: usize| {
        let value = Truncator { items, keep, missing: BTreeMap::new() }.apply(&whole);
        (value.to_string().len() <= JSON_BYTES).then_some(value)
    };
    if let Some(all) = with(usize::MAX) {
        return all;
    }
    // Binary search for the most items per list that fit. An item takes at least two bytes, so
    // `over` items never fit.
    let mut best = with(0);
    let mut fitting = 0;
    let mut over = JSON_BYTES / 2;
    while over - fitting > 1 {
        // Try small counts first, because a copy with few items is cheap however large the value
        // is.
        let items = usize::midpoint(fitting, over).min(2 * fitting + 1);
        match with(items) {
            Some(value) => (best, fitting) = (Some(value), items),
            None => over = items,
        }
    }
    best.unwrap_or_else(|| serde_json::json!({ "truncated": { "": whole.len() } }))
}

/// Copies a JSON value with sanitised strings and at most `items` items in each list.
struct Truncator {
    items: usize,
    keep: Keep,
    /// The number of omitted items, or bytes of a string, by field name.
    missing: BTreeMap<String, usize>,
}

impl Truncator {
    fn apply(mut self, whole: &Map<String, Value>) -> Value {
        let mut object = self.object("", whole, 0);
        if !self.missing.is_empty() {
            object.insert("truncated".to_owned(), self.missing.into_iter().collect());
        }
        object.into()
    }

    fn object(
        &mut self,
        field: &str,
        object: &Map<String, Value>,
        depth: usize,
    ) -> Map<String, Value> {
        let kept = object.len().min(self.items.max(FIELDS_KEPT));
        self.note(field, object.len() - kept);
        let copy = |(key, value): (&String, _)| (visible(key), self.value(key, value, depth + 1));
        object.iter().take(kept).map(copy).collect()
    }

    fn value(&mut self, field: &str, value: &Value, depth: usize) -> Value {
        match value {
            Value::Object(object) => self.object(field, object, depth).into(),
            Value::Array(all) => {
                let missing = all.len().saturating_sub(self.items);
                self.note(field, missing);
                let first = if self.keep == Keep::Last && depth == 1 { missing } else { 0 };
                all[first..]
                    .iter()
                    .take(self.items)
                    .map(|item| self.value(field, item, depth + 1))
                    .collect()
            }
            Value::String(text) => {
                let text = visible(text);
                self.note(field, text.len().saturating_sub(STRING_BYTES));
                clipped(text, STRING_BYTES).into()
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => value.clone(),
        }
    }

    fn note(&mut self, field: &str, missing: usize) {
        if missing == 0 {
            return;
        }
        let field = short(field);
        if self.missing.len() < CUTS_NAMED || self.missing.contains_key(&field) {
            *self.missing.entry(field).or_default() += missing;
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use serde_json::json;

    use super::*;

    fn limited(value: &Value, keep: Keep) -> Value {
        json(value.as_object().unwrap().clone(), None, keep)
    }

    #[test]
    fn empty_result_gets_a_placeholder_text() {
        assert_eq!(text("", "", Keep::Last), "nothing to show\n");
        assert_eq!(text("no quorum", "", Keep::Last), "no quorum\n");
    }

    #[test]
    fn hidden_characters_become_visible_in_text_keys_values_and_errors() {
        let raw = "a\u{1b}[2J\u{202e}\u{200b}\u{fe0f}\u{e0041}\tü";
        let shown = "a\\u001b[2J\\u202e\\u200b\\ufe0f\\udb40\\udc41 ü";
        assert_eq!(text(raw, raw, Keep::First), format!("{shown}\n{shown}\n"));
        assert_eq!(
            limited(&json!({ raw: [raw, "x\ny"] }), Keep::First),
            json!({ shown: [shown, "x y"] })
        );
        let failed = json(Map::new(), Some(&Failure::failed(raw, raw)), Keep::First);
        assert_eq!(failed, json!({ "error": shown, "next": shown }));
    }

    #[test]
    fn truncated_text_keeps_the_error_and_whole_lines() {
        let long: String = (0..10_000).map(|n| format!("line {n} ü\n")).collect();
        for (keep, kept, gone) in
            [(Keep::First, "line 0 ü", "line 9999 ü"), (Keep::Last, "line 9999 ü", "line 0 ü")]
        {
            let cut = text("no quorum", &long, keep);
            assert!((TEXT_BYTES - NOTE_ROOM..=TEXT_BYTES).contains(&cut.len()), "{}", cut.len());
            assert!(
                cut.starts_with("no quorum\nline ") && cut.contains(kept) && !cut.contains(gone)
            );
            let lines = cut.lines().filter(|line| line.ends_with('ü')).count();
            assert!(cut.contains(&format!(" {lines} of 10000 lines")), "{lines}");
        }
    }

    #[test]
    fn long_lists_are_shortened_and_counted_and_short_ones_stay() {
        let groups: Vec<Value> = (0..10_000).map(|n| json!({ "n": n, "planes": [1, 2] })).collect();
        let whole = json!({ "groups": groups, "members": ["a", "b", "c"], "quorum": true });
        for keep in [Keep::First, Keep::Last] {
            let cut = limited(&whole, keep);
            assert!((JSON_BYTES - 100..=JSON_BYTES).contains(&cut.to_string().len()));
            let kept = cut["groups"].as_array().unwrap();
            assert!(if keep == Keep::First {
                groups.starts_with(kept)
            } else {
                groups.ends_with(kept)
            });
            assert_eq!(cut["truncated"], json!({ "groups": 10_000 - kept.len() }));
            assert_eq!((&cut["members"], &cut["quorum"]), (&whole["members"], &whole["quorum"]));
        }
    }

    #[test]
    fn large_maps_and_strings_are_cut_too() {
        let by_name: Value = (0..10_000).map(|n| (format!("service-{n}"), n)).collect();
        let cut = limited(&json!({ "services": by_name, "why": "ü".repeat(50_000) }), Keep::First);
        assert!(
            cut.to_string().len() <= JSON_BYTES && cut["why"].as_str().unwrap().ends_with("ü…")
        );
        let kept = cut["services"].as_object().unwrap().len();
        assert_eq!(
            cut["truncated"],
            json!({ "services": 10_000 - kept, "why": 100_000 - STRING_BYTES })
        );
        let wide: Value = (0..20).map(|n| (n.to_string(), "x".repeat(STRING_BYTES))).collect();
        assert_eq!(limited(&wide, Keep::First), json!({ "truncated": { "": 20 } }));
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 24, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_output_is_bounded_and_free_of_hidden_characters(
            chars in prop::collection::vec(any::<char>(), 0..40),
            length in 1..200_usize,
            count in 0..40_usize,
        ) {
            let piece = String::from_iter(chars).repeat(length);
            let text = text(&piece, &format!("{piece}\n").repeat(count), Keep::Last);
            prop_assert!(text.len() <= TEXT_BYTES && text.chars().all(|c| c == '\n' || !is_hidden(c)));
            let cut = limited(&json!({ "all": vec![&piece; count] }), Keep::First);
            let all = cut["all"].as_array().unwrap();
            prop_assert!(cut.to_string().len() <= JSON_BYTES);
            prop_assert!(all.iter().all(|it| !it.as_str().unwrap().contains(is_hidden)));
            prop_assert!(all.len() == count || cut["truncated"]["all"].is_u64());
        }
    }
}
