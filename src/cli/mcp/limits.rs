//! Limits of `biplane mcp`.

/// Most bytes of text in the result of a tool. The rest is cut off, and a last line says so.
pub(super) const TEXT_BYTES: usize = 32 << 10;
/// Most bytes of structured content in the result of a tool. Lists are shortened until it fits.
pub(super) const JSON_BYTES: usize = 32 << 10;
/// Most bytes of one string in structured content, of an error and of the warnings of a command. The rest is cut off.
pub(super) const STRING_BYTES: usize = 4 << 10;
/// An object in structured content with at most this many fields is never shortened. Larger ones are lists by name.
pub(super) const FIELDS_KEPT: usize = 64;
/// Most shortened fields that structured content names.
pub(super) const CUTS_NAMED: usize = 8;
/// Most bytes of a word of the client that an error repeats.
pub(super) const QUOTED_BYTES: usize = 80;
/// Most bytes of one message from the client. A longer request gets an error.
pub(super) const MESSAGE_BYTES: usize = 64 << 10;
/// Most tool calls that run at once. Further ones get an error.
pub(super) const CALLS: usize = 16;
