//! The two forms in which reasons are stored, and comparisons that hold across them.
//!
//! The state keeps its old sentences when the ruleset is raised. These are compared with legacy sentences, never with the wording.

use super::value::Reason;

/// How a ruleset stores reasons.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// As legacy sentences, which older members compute too.
    Legacy,
    /// As kinds and fields.
    Structured,
}

impl Form {
    /// `reason` in this form.
    pub fn of(self, mut reason: Reason) -> Reason {
        self.convert(&mut reason);
        reason
    }

    /// Brings `reason` into this form.
    pub fn convert(self, reason: &mut Reason) {
        if self == Self::Legacy && reason.as_text().is_none() {
            *reason = reason.legacy().into();
        }
    }
}

impl Reason {
    /// Whether this stored reason is `other`, in either form.
    pub fn is(&self, other: &Self) -> bool {
        self.as_text().map_or_else(|| self == other, |text| *other == text)
    }

    /// Like [`Self::is`], but numbers may differ: a wait that counts down is still the same wait.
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
