//! The constant part of a struct or an enum: its names, and what may be missing.

/// A struct, or the fields of a variant, as it is read.
#[derive(Debug)]
pub struct Record {
    /// For errors: `struct Route`.
    pub expected: &'static str,
    /// The names of the fields, in order.
    pub names: &'static [&'static str],
    /// One for each name.
    pub presence: &'static [Presence],
    /// Whether an unknown field is an error.
    pub closed: bool,
}

/// Whether the input must have a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// It must.
    Required,
    /// An `Option`: it may be missing where fields have names.
    Optional,
    /// It may be missing, and its slot holds the default.
    Defaulted,
    /// A struct whose fields stand among those of this one.
    Flattened,
}

/// The name of a struct or an enum, and those of its fields or variants.
#[derive(Debug)]
pub struct Names {
    /// Of the type.
    pub name: &'static str,
    /// In the order of declaration. A flattened field has an empty name.
    pub parts: &'static [&'static str],
}
