//! Structured reasons. The replicated state stores a kind and its fields, and the text is rendered
//! only for display.

pub mod catalogue;
mod field;
mod form;
mod render;
mod shown;
mod value;
mod wire;

pub use field::Field;
pub(crate) use field::text_fields;
pub use form::Form;
pub use shown::Reasons;
pub use value::Reason;

#[cfg(test)]
mod tests;
