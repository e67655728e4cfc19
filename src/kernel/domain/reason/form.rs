//! The two forms in which reasons are stored, and comparisons that work across both.
//!
//! Sentences that were stored before the ruleset was raised stay in the state. They are compared
//! with a kind's legacy sentence, never with its current wording.

use super::value::Reason;

/// How a ruleset stores reasons.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// As legacy sentences, which older controllers also produce.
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

    /// Like [`Self::is`], but ignores numbers, so that a countdown remains the same reason as it
    /// runs.
    pub fn is_like(&self, other: &Self) -> bool {
        let Some(text) = self.as_text() else { return self.same_shape(other) };
        let kept = |c: &char| !c.is_ascii_digit();
        text.chars().filter(kept).eq(other.legacy().chars().filter(kept))
    }
}

/// Compares with the legacy sentence, so the result does not depend on the wording.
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
