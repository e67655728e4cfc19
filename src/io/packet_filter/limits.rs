//! Limits of the packet-filter fence.

use std::time::Duration;

/// Maximum number of passes (ports under the packet-filter fence) of one process. A further one is
/// refused. The limit keeps the commands of a lease renewal short.
pub const PASSES: usize = 64;
/// Maximum number of networks in one pass's `allow_from`. More are refused. Each adds rules that
/// the port's packets are compared with.
pub const ALLOWED_SOURCES: usize = 32;
/// Number of slots that the packet-filter fence has for each group on a plane. A slot tracks one
/// lease renewal. One lets the packets of the current lease pass, and the others are for renewals
/// whose responses may still arrive.
pub const SLOTS: usize = 4;
/// Time by which an nftables set element expires before the lease. The Linux kernel counts in
/// jiffies of at most 10 ms. If the processor that counts them stops, another one takes over after
/// five jiffies (`tick_sched_timer`, since Linux 5.18). The sixth covers the jiffy that is under
/// way when the element is added.
pub const EXPIRY_MARGIN: Duration = Duration::from_millis(60);
/// Timeout for `nft`. After it, `nft` is killed and no renewal is sent.
pub const NFT_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum bytes of the output of `nft` that are kept. The rest is discarded.
pub const NFT_OUTPUT_BYTES: usize = 64 << 10;
/// Maximum number of queued requests to the packet-filter fence: renewals, grants and closes.
/// Further ones wait outside this queue.
pub const GATE_ORDERS: usize = 64;
