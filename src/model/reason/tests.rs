//! Tests of the reason catalogue, rendering, comparison and serialisation.

use std::collections::BTreeSet;

use super::catalogue::{self as reasons, Entry, FILES, find};
use super::render::styled;
use super::{Form, Reason, Reasons};
use crate::read_json;

fn entries() -> impl Iterator<Item = &'static Entry> {
    FILES.iter().copied().flatten()
}

/// Returns the field names in a template. Panics if the template is malformed.
fn placeholders(template: &str) -> BTreeSet<&str> {
    let signs: String = template.chars().filter(|c| "{}[]".contains(*c)).collect();
    assert!(!signs.contains("[]"), "brackets without a field: {template}");
    assert_eq!(signs.replace("{}", "").replace("[]", ""), "", "{template}");
    let mut names = BTreeSet::new();
    for piece in template.split(['{', '}']).skip(1).step_by(2) {
        let (name, style) = piece.split_once(':').unwrap_or((piece, ""));
        assert!(
            matches!(style, "" | "clauses" | "ending") || styled(1, style).is_some(),
            "{template}"
        );
        names.insert(name);
    }
    names
}

#[test]
fn template_placeholders_match_declared_fields() {
    for entry in entries() {
        let fields: BTreeSet<&str> = entry.fields.iter().copied().collect();
        assert!(!fields.contains("kind"), "{}: say what it is the kind of", entry.kind);
        assert_eq!(placeholders(entry.legacy), fields, "{}", entry.kind);
        assert!(placeholders(entry.wording).is_subset(&fields), "{}", entry.kind);
    }
}

#[test]
fn kinds_are_unique_and_sorted() {
    let mut seen = BTreeSet::new();
    for Entry { kind, .. } in entries() {
        assert!(seen.insert(kind), "{kind} is declared twice");
        assert_eq!(find(kind).map(|it| it.kind), Some(*kind), "sort the file by kind");
    }
}

#[test]
fn names_fields_and_legacy_sentences_match_the_golden_file() {
    let line = |it: &Entry| format!("{}({}) {}", it.kind, it.fields.join(", "), it.legacy);
    let now: BTreeSet<String> = entries().map(line).collect();
    let frozen = include_str!("../../../tests/data/golden/ledger/reasons.txt");
    let frozen: BTreeSet<String> = frozen.lines().map(str::to_owned).collect();
    let differ: Vec<_> = now.difference(&frozen).chain(frozen.difference(&now)).collect();
    assert!(differ.is_empty(), "reword with `=>`; add a new kind to reasons.txt: {differ:#?}");
}

#[test]
fn renders_optional_parts_lists_and_styles_without_expanding_field_values() {
    assert_eq!(reasons::author(&"ann", &"").legacy(), "ann");
    assert_eq!(reasons::author(&"ann", &"[{by}]").legacy(), "ann: [{by}]");
    assert_eq!(reasons::first_names(&vec!["a", "b"], &2_u8).legacy(), "a, b and 2 more");
    let lags = vec![reasons::lag(&350_u64), reasons::lag(&2_000_u64)];
    assert_eq!(reasons::several(&lags).legacy(), "it is 350ms behind; it is 2s behind");
}

#[test]
fn unknown_kind_is_displayed_and_round_trips_unchanged() {
    let json = r#"{"kind":"disk_full","fields":{"hosts":["a","b"],"percent":99}}"#;
    let reason: Reason = read_json(json.as_bytes()).expect("a reason");
    assert_eq!(reason.to_string(), "disk full (hosts: a, b) (percent: 99)");
    assert_eq!(serde_json::to_string(&reason).expect("JSON"), json);
    for bad in ["{}", "null", "-1", r#"{"kind":1}"#, r#"{"kind":"a","fields":[]}"#] {
        assert!(read_json::<Reason>(bad.as_bytes()).is_err(), "{bad}");
    }
}

#[test]
fn comparisons_work_in_legacy_and_structured_form() {
    let cooldown = |ms: u64| reasons::hold_dwell(&ms);
    for form in [Form::Legacy, Form::Structured] {
        let stored = form.of(cooldown(900));
        assert!(stored.is(&cooldown(900)) && !stored.is(&cooldown(800)));
        assert!(stored.is_like(&cooldown(800)) && !stored.is_like(&reasons::lag(&900_u64)));
    }
    assert!(cooldown(60_000).is_like(&cooldown(900)), "the unit is wording");
}

#[test]
fn shortening_truncates_texts_and_lists_but_keeps_the_kind() {
    let long = reasons::author(&"ann", &"ä".repeat(11));
    assert_eq!(long.shortened(10), reasons::author(&"ann", &"ä".repeat(10)));
    let many = reasons::several(&vec!["shop"; 10_000]);
    assert_eq!(many.shortened(10), reasons::several(&vec!["shop"; 2]));
}

#[test]
fn api_reasons_omit_plain_text_fields() {
    let list = vec![Reason::from("old"), reasons::skipped_drain()];
    let shown = Reasons::of("cause", &"release").and("old", &vec!["a"]).and("skipped", &list);
    let json = r#"{"skipped":["old",{"kind":"skipped_drain","fields":{}}]}"#;
    assert_eq!(serde_json::to_string(&shown).expect("JSON"), json);
}

#[test]
fn ending_of_a_switchover_is_reworded_only_for_people() {
    for (state, shown) in [("undone", "cancelled"), ("overtaken", "cancelled"), ("done", "done")] {
        let reason = reasons::switchover_in_state(&"s1-0", &state);
        assert_eq!(reason.to_string(), format!("s1-0 is {shown}"));
        assert_eq!(reason.legacy(), format!("s1-0 is {state}"));
    }
}

#[test]
fn no_wording_uses_an_old_name_or_reads_as_a_failed_or_forbidden_move() {
    for Entry { kind, wording, .. } in entries() {
        let text: String = wording.split(['{', '}']).step_by(2).collect();
        for words in ["node", "member ", "overtaken", "could not fail over", "may not carry"] {
            assert!(!text.contains(words), "{kind}: {wording}");
        }
    }
}
