//! Deprecated methods of earlier versions.

use crate::mutants::Mutant;

impl Mutant {
    #[doc(hidden)]
    #[deprecated(note = "see `docs/mutants.md`")]
    pub const fn found_by_model(self) -> bool {
        matches!(self, Self::M41WaitFromAppend | Self::M42WayBackKeepsEpoch)
    }

    #[doc(hidden)]
    #[deprecated(note = "see `docs/mutants.md`")]
    pub const fn is_no_fault(self) -> bool {
        matches!(self, Self::M25FencesForgotten | Self::M50NobodyHasReturned)
    }

    #[doc(hidden)]
    #[deprecated(note = "see `docs/mutants.md`")]
    pub const fn found_by_scenario(self) -> Option<&'static str> {
        match self {
            Self::M20NoDriftInWait => Some("exclusive-clocks-at-their-bound"),
            Self::M50NobodyHasReturned => Some("exclusive-nobody-has-a-seat"),
            Self::M58AbortStaysAway => Some("drill-is-aborted"),
            _ => None,
        }
    }
}

/// Implements `From<ERROR> for String`. Earlier versions returned these errors as text, so callers
/// that pass them on with `?` keep compiling.
#[doc(hidden)]
#[macro_export]
macro_rules! errors_as_text {
    ($($error:ty),* $(,)?) => {$(
        impl From<$error> for String {
            fn from(error: $error) -> Self {
                error.to_string()
            }
        }
    )*};
}

errors_as_text!(crate::JsonError, crate::ProbeFault);
