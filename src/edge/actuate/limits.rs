//! Limits of drivers.

use std::time::Duration;

/// The pause after the second failure in a row. It doubles with each further failure; the first one is retried at once.
pub const BACKOFF_FIRST: Duration = Duration::from_millis(100);
/// The longest pause between two attempts on a target that does not answer.
pub const BACKOFF_MAX: Duration = Duration::from_secs(2);
/// The longest pause that a busy target can ask for.
pub const BUSY_MAX: Duration = Duration::from_secs(60);
/// Bytes of one answer of a target or a program. A longer answer is a failure.
pub const ANSWER_BYTES: usize = 1 << 20;
/// Characters of a target's own error text in a message.
pub const DETAIL_CHARS: usize = 300;
/// Time to wait for the rest of a program's output after it has exited.
pub const OUTPUT_GRACE: Duration = Duration::from_millis(100);
/// Interval at which the command `verify` runs after a reload, until it shows the new route.
pub const VERIFY_EVERY: Duration = Duration::from_millis(50);
/// Bytes of a template, a key file or a credentials file. A larger file is refused.
pub const FILE_BYTES: usize = 256 << 10;
/// Bytes of a rendered template. A template that yields more is refused.
pub const RENDERED_BYTES: usize = 1 << 20;
/// Sections of a template that may be open at once.
pub const TEMPLATE_DEPTH: usize = 3;
/// Bytes of map entries in one command to HAProxy, whose buffer holds 16 KiB by default. More entries take more commands.
pub const MAP_CHUNK_BYTES: usize = 8 << 10;
/// Record sets that are read at one name in Route 53.
pub const RECORD_SETS: usize = 100;
