//! Limits of drivers.

use std::time::Duration;

/// Pause after the second consecutive failure. It doubles with each further failure; the first
/// failure is retried at once.
pub const BACKOFF_FIRST: Duration = Duration::from_millis(100);
/// Maximum pause between two attempts on a target that does not respond.
pub const BACKOFF_MAX: Duration = Duration::from_secs(2);
/// Maximum pause that a busy target can request.
pub const BUSY_MAX: Duration = Duration::from_secs(60);
/// Maximum size of a response from a target, in bytes. A longer HTTP response is a failure; of a
/// program's longer output, only the end is retained.
pub const ANSWER_BYTES: usize = 1 << 20;
/// Maximum number of characters of a target's own error text in a message.
pub const DETAIL_CHARS: usize = 300;
/// Time to wait for the rest of a program's output after it has exited.
pub const OUTPUT_GRACE: Duration = Duration::from_millis(100);
/// Interval at which the command `verify` runs after a reload, until it shows the new route.
pub const VERIFY_EVERY: Duration = Duration::from_millis(50);
/// Maximum size of a template, a key file or a credentials file, in bytes. A larger file is
/// refused.
pub const FILE_BYTES: usize = 256 << 10;
/// Maximum size of a rendered template, in bytes. A template that yields more is refused.
pub const RENDERED_BYTES: usize = 1 << 20;
/// Maximum nesting depth of sections in a template.
pub const TEMPLATE_DEPTH: usize = 3;
/// Maximum bytes of map entries in one command to HAProxy, whose buffer holds 16 KiB by default.
/// More entries take more commands.
pub const MAP_CHUNK_BYTES: usize = 8 << 10;
/// Maximum number of record sets read for one name in Route 53.
pub const RECORD_SETS: usize = 100;
