//! The type of a catalogue entry, and the macro that declares entries.
//!
//! The catalogue has one entry for each kind.

use smol_str::SmolStr;

use crate::{Field, Reason};

/// The definition of one kind of reason.
#[derive(Debug)]
pub struct Entry {
    /// The name of the kind in the replicated state and the API.
    pub kind: &'static str,
    pub fields: &'static [&'static str],
    /// The template of the sentence that rulesets below 9 store. It must never change.
    pub legacy: &'static str,
    /// The template of the text that users see.
    pub wording: &'static str,
}

pub(super) fn build(kind: &'static str, fields: &[(&'static str, &dyn Field)]) -> Reason {
    let fields = fields.iter().map(|(name, value)| (SmolStr::new_static(name), value.reason()));
    Reason::of_kind(SmolStr::new_static(kind), fields.collect())
}

/// Declares kinds and a constructor for each, as `kind(fields) = "legacy sentence" => "wording";`.
/// The entries must be sorted by name. The wording defaults to the legacy sentence.
macro_rules! catalogue {
    (@wording $legacy:literal) => { $legacy };
    (@wording $legacy:literal $wording:literal) => { $wording };
    ($($kind:ident($($field:ident),*) = $legacy:literal $(=> $wording:literal)?;)*) => {
        pub(super) const ENTRIES: &[Entry] = &[$(Entry {
            kind: stringify!($kind),
            fields: &[$(stringify!($field)),*],
            legacy: $legacy,
            wording: catalogue!(@wording $legacy $($wording)?),
        }),*];

        $(
            #[doc = concat!("```text\n", catalogue!(@wording $legacy $($wording)?), "\n```")]
            #[allow(clippy::too_many_arguments, reason = "one argument for each field")]
            pub fn $kind($($field: &dyn $crate::Field),*) -> $crate::Reason {
                build(stringify!($kind), &[$((stringify!($field), $field)),*])
            }
        )*
    };
}
pub(super) use catalogue;
