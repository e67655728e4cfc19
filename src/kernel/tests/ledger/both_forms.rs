//! Checks that the way in which reasons are stored affects no decision. Ruleset 8 stores the reason
//! for an event or a refusal as plain text, and ruleset 9 as structured data. The log of every
//! ledger test is also applied under both rulesets, and the states are compared after each entry.

use biplane_model::{Form, Reason, read_json};
use serde_json::Value;

use super::*;

/// Two ledgers that apply the same log. `legacy` stores reasons as plain text, and `structured` as
/// structured data.
#[derive(Clone, Debug, Default)]
pub(super) struct BothForms {
    pub(super) legacy: Ledger,
    pub(super) structured: Ledger,
    /// Every string that has occurred in a command so far.
    given: BTreeSet<String>,
    stopped: bool,
}

impl BothForms {
    /// The comparison costs more than the tests themselves, so the quick run leaves it out.
    pub(super) fn new() -> Self {
        Self { stopped: std::env::var_os("BIPLANE_QUICK").is_some(), ..Self::default() }
    }

    /// Stops comparing, to save time.
    pub(super) const fn stop(&mut self) {
        self.stopped = true;
    }

    /// Applies entry `index` to both ledgers and compares them. The comparison stops after 80
    /// entries, at an entry of more than 8,000 bytes, or when the index or term does not follow on
    /// from the previous entry.
    pub(super) fn apply(&mut self, index: u64, term: u64, bytes: &[u8]) {
        if self.stopped
            || index != self.legacy.index() + 1
            || term < self.legacy.term()
            || index > 80
            || bytes.len() > 8_000
        {
            return;
        }
        let entry = String::from_utf8_lossy(bytes);
        let entry = (9..=RULESET).fold(entry.into_owned(), |entry, newer| {
            entry.replace(&format!(r#""ruleset":{newer}"#), r#""ruleset":8"#)
        });
        let commands = read_json(entry.as_bytes()).unwrap_or_default();
        strings(&commands, &mut |text| _ = self.given.insert(text.to_owned()));
        let mut just_raised = testing::copy_under(&self.legacy, 9);
        self.legacy = testing::copy_under(&self.legacy, 8);
        self.structured = testing::copy_under(&self.structured, 9);
        let [legacy, structured, just_raised] =
            [&mut self.legacy, &mut self.structured, &mut just_raised].map(|ledger| {
                let changes = ledger.apply(index, term, entry.as_bytes()).len();
                (changes, read_json::<Value>(&ledger.to_bytes()).expect("JSON"))
            });
        for other in [&structured, &just_raised] {
            assert_eq!(legacy.0, other.0);
            assert_same(&legacy.1, &other.1);
        }
        strings(&structured.1, &mut |text| {
            let given = || self.given.iter().any(|given| given.starts_with(text));
            assert!(!text.contains(' ') || given(), "the state holds a composed sentence: {text}");
        });
        assert_eq!(
            Ledger::from_bytes(&self.structured.to_bytes()).expect("a snapshot").switchovers(),
            self.structured.switchovers()
        );
        self.assert_shown_as_text();
    }

    /// Asserts that the API shows every structured reason in a record as plain text, as it does
    /// under ruleset 8.
    fn assert_shown_as_text(&self) {
        let ledger = &self.structured;
        assert_text_only(&serde_json::json!([
            Vec::from_iter(ledger.drills().kept.values().map(|it| it.shown())),
            Vec::from_iter(ledger.shifts().kept.values().map(|it| it.shown())),
            Vec::from_iter(ledger.evacuations().values().map(|it| it.shown())),
            ledger.events().kept.back().map(|it| it.shown()),
        ]));
    }
}

fn assert_text_only(shown: &Value) {
    assert!(shown.get("fields").is_none(), "not rendered: {shown}");
    let fields = shown.as_object().into_iter().flatten().filter(|(key, _)| *key != "reasons");
    fields
        .map(|(_, it)| it)
        .chain(shown.as_array().into_iter().flatten())
        .for_each(assert_text_only);
}

/// Visits every string in `value`, except the fields `subject` and `way`, which are identifiers and
/// not reasons.
fn strings(value: &Value, each: &mut dyn FnMut(&str)) {
    match value {
        Value::String(text) => each(text),
        Value::Array(items) => items.iter().for_each(|it| strings(it, each)),
        Value::Object(fields) => {
            let texts = fields.iter().filter(|(key, _)| !matches!(key.as_str(), "subject" | "way"));
            texts.for_each(|(_, it)| strings(it, each));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Asserts that two states differ only in the form of reasons, so routes, epochs and decisions are
/// equal.
fn assert_same(legacy: &Value, other: &Value) {
    match (legacy, other) {
        (Value::String(text), Value::Object(_)) => {
            let reason: Reason = read_json(other.to_string().as_bytes()).expect("a reason");
            let cut = |it| Form::Legacy.of(it).shortened(limits::REASON_MAX);
            assert_eq!(cut(text.as_str().into()), cut(reason));
        }
        (Value::Array(one), Value::Array(two)) if one.len() == two.len() => {
            one.iter().zip(two).for_each(|(one, two)| assert_same(one, two));
        }
        (Value::Object(one), Value::Object(two)) if one.keys().eq(two.keys()) => {
            assert!(!one.contains_key("fields"), "structured under ruleset 8: {legacy}");
            for (key, value) in one.iter().filter(|(key, _)| *key != "ruleset") {
                assert_same(value, &two[key]);
            }
        }
        _ => assert_eq!(legacy, other),
    }
}

#[test]
fn test_log_is_applied_with_both_forms_of_reasons() {
    let (mut book, round) = TestLedger::ready();
    book.decide(round, "shop", "west");
    let id = book.last("shop").expect("a switchover");
    let BothForms { legacy, structured, .. } = &book.forms;
    assert_eq!(
        legacy.switchovers()[&id].cause.as_text(),
        Some("0 of 1 critical services up; web down on east")
    );
    assert_eq!(structured.switchovers()[&id].cause.kind(), Some("plane_health"));
}
