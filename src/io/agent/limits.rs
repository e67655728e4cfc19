//! Limits of an agent.

use std::time::Duration;

/// Maximum bytes of a hook's output that are retained. The newest bytes are retained; the rest is
/// read and dropped.
pub const HOOK_OUTPUT_BYTES: usize = 16 << 10;
/// Time to wait for a hook's last output after it has ended. A process that it left running may
/// write for ever.
pub const HOOK_GRACE: Duration = Duration::from_millis(100);
/// Time to wait until a killed hook of an earlier agent process is gone.
pub const LEFTOVER_HOOK_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval between two checks whether such a killed hook is gone.
pub const LEFTOVER_HOOK_POLL: Duration = Duration::from_millis(5);
/// Maximum number of concurrent connections from applications. Further connections are closed.
pub const APP_CONNECTIONS: usize = 64;
/// Maximum size of a request's head, in bytes.
pub const APP_REQUEST_BYTES: usize = 8 << 10;
/// Timeout for the head of an application's request. The request and its response together may take
/// twice as long.
pub const APP_REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum size of a message between the two agents of a database, in bytes.
pub const PEER_BODY_BYTES: usize = 16 << 10;
/// Timeout for a request to the other agent of a database, including the connection.
pub const PEER_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of recorded agent processes that used a directory and whose exit no controller
/// has confirmed yet. For further ones, the controllers wait until the leases expire.
pub const RUNS_KEPT: usize = 64;
/// Maximum size of each state file of an agent, in bytes. One file lists the epochs up to which the
/// agent may not hold a lease again, the other the running hooks.
pub const STATE_FILE_BYTES: u64 = 1 << 20;
/// Maximum number of responses of one gateway that wait for an agent's confirmation. Further ones queue at the gateway.
pub const CONFIRMATIONS: u32 = 10_000;
/// Time after which a response that waits for the standby becomes an error. A withdrawal of the guarantee takes a few
/// seconds, even if the controllers must first elect a leader.
pub const CONFIRM_WITHIN: Duration = Duration::from_secs(25);
/// Time for which a gateway repeats its question to an agent that it cannot reach. That outlasts the agent's restart.
pub const CONFIRM_RETRY_FOR: Duration = Duration::from_secs(5);
