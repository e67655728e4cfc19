//! Structured reasons: the explanations in records, events, refusals and alarms.
//!
//! The replicated state stores a reason as a kind, such as `hold_dwell`, and named fields, such as
//! the time left. The text is rendered only for display, so versions with different wording still
//! have identical state. Rulesets below 9 store a fixed English sentence instead, which is called
//! the kind's legacy sentence.

pub mod catalogue;
mod field;
mod form;
mod kind;
mod older;
mod render;
mod shown;
mod value;
mod wire;

pub use field::Field;
pub use form::Form;
pub use kind::ReasonKind;
pub use shown::Reasons;
pub use value::Reason;

#[cfg(test)]
mod tests;
