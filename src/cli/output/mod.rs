//! Formatting of text and HTML output.

pub(crate) mod capture;
pub(crate) mod page;
pub(crate) mod render;
pub(crate) mod show;
pub(crate) mod table;
pub(crate) mod terminal;
