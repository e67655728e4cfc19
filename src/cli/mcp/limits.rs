//! Limits of `biplane mcp`.

/// Maximum size of the text in a tool result, in bytes. The rest is cut off, and a final line says
/// so.
pub(super) const TEXT_BYTES: usize = 32 << 10;
/// Maximum size of the structured content in a tool result, in bytes. Lists are shortened until it
/// fits.
pub(super) const JSON_BYTES: usize = 32 << 10;
/// Maximum size, in bytes, of one string in structured content, and of a command's error and
/// warnings. The rest is cut off.
pub(super) const STRING_BYTES: usize = 4 << 10;
/// Number of fields up to which an object in structured content is never shortened. Larger objects
/// are treated as lists keyed by name.
pub(super) const FIELDS_KEPT: usize = 64;
/// Maximum number of shortened fields that structured content lists under `truncated`.
pub(super) const CUTS_NAMED: usize = 8;
/// Maximum number of bytes of client input that an error quotes.
pub(super) const QUOTED_BYTES: usize = 80;
/// Maximum size of a message from the client, in bytes. A longer request gets an error.
pub(super) const MESSAGE_BYTES: usize = 64 << 10;
/// Maximum number of concurrent tool calls. Further ones get an error.
pub(super) const CALLS: usize = 16;
/// Maximum number of messages in a batch. A larger batch gets an error.
pub(super) const BATCH_MESSAGES: usize = 32;
/// Maximum number of batches that wait for their responses. Further ones get an error.
pub(super) const BATCHES: usize = 16;
