//! The two forms in which reasons (the explanations in records, events, refusals and alarms) are
//! stored, and comparisons that work across both.
//!
//! Rulesets below 9 store a reason as a fixed text, its legacy sentence. Later ones store its kind
//! and fields. An upgrade does not convert stored texts, so the state can hold both forms. A stored
//! text is compared with the other reason's legacy sentence, because the displayed wording may
//! differ between versions.

use super::value::Reason;

/// How a ruleset stores reasons.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// As the fixed text that rulesets below 9 store, so that the state matches that of older
    /// controllers.
    Legacy,
    /// As kinds and fields.
    Structured,
}

impl Form {
    /// Returns `reason` converted to this form.
    pub fn of(self, mut reason: Reason) -> Reason {
        self.convert(&mut reason);
        reason
    }

    /// Converts `reason` to this form in place.
    pub fn convert(self, reason: &mut Reason) {
        if self == Self::Legacy && reason.as_text().is_none() {
            *reason = reason.legacy().into();
        }
    }
}

impl Reason {
    /// Returns whether this stored reason, in either form, equals `other`.
    pub fn is(&self, other: &Self) -> bool {
        self.as_text().map_or_else(|| self == other, |text| *other == text)
    }

    /// Like [`Self::is`], but ignores numbers. For example, two cooldown reasons match even if the
    /// time left differs.
    pub fn is_like(&self, other: &Self) -> bool {
        let Some(text) = self.as_text() else { return self.same_shape(other) };
        let kept = |c: &char| !c.is_ascii_digit();
        text.chars().filter(kept).eq(other.legacy().chars().filter(kept))
    }
}

/// Compares the string with the reason's legacy sentence, so that rewording the displayed text does
/// not change the result.
impl PartialEq<str> for Reason {
    fn eq(&self, other: &str) -> bool {
        self.as_text().map_or_else(|| self.legacy() == other, |text| text == other)
    }
}

impl PartialEq<&str> for Reason {
    fn eq(&self, other: &&str) -> bool {
        self == *other
    }
}

impl PartialEq<String> for Reason {
    fn eq(&self, other: &String) -> bool {
        self == other.as_str()
    }
}
