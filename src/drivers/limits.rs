//! Limits of drivers.

use std::time::Duration;

/// Maximum size of a response from a target, in bytes. A longer HTTP response is a failure; of a
/// program's longer output, only the end is retained.
pub const ANSWER_BYTES: usize = 1 << 20;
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
/// Maximum number of symbolic links that lead to the file of a target.
pub const LINKS: usize = 8;
/// Time to wait for the other servers of a target after the first has answered.
pub const REPLICA_WAIT: Duration = Duration::from_secs(2);
/// Time to wait for the other servers of a target after a read has found one that needs a write.
pub const REPLICA_WAIT_BEFORE_WRITE: Duration = Duration::from_millis(50);
/// Maximum number of record sets in one listing of Route 53.
pub const RECORD_SETS: usize = 300;
/// Maximum number of records in one change batch of Route 53. More take several batches.
pub const BATCH_RECORDS: usize = 1_000;
/// Maximum number of characters in the values of one change batch of Route 53.
pub const BATCH_CHARS: usize = 32_000;
/// Time for which a request to Route 53 waits for the call of another target in its zone.
pub const BATCH_WINDOW: Duration = Duration::from_millis(25);
/// Average time between a driver's routine requests to one Route 53 account. Three drivers then use
/// at most 15 % of its 10 requests a second.
pub const ROUTINE_REQUEST_EVERY: Duration = Duration::from_secs(2);
/// Average time for each record change in a driver's permission checks. Three drivers then use at
/// most 15 % of a Route 53 account's 100 changes a second.
pub const ROUTINE_CHANGE_EVERY: Duration = Duration::from_millis(200);
/// Maximum time that a call waits for its account's request budget.
pub const BUDGET_WAIT: Duration = Duration::from_secs(900);
/// Minimum time between two requests for AWS credentials.
pub const CREDENTIALS_PAUSE: Duration = Duration::from_secs(1);
/// Pause before AWS credentials are renewed after a failed renewal, or after AWS has refused them.
pub const CREDENTIALS_RETRY: Duration = Duration::from_secs(5);
/// Interval at which AWS credentials without an expiry are requested again.
pub const CREDENTIALS_REREAD: Duration = Duration::from_secs(900);
