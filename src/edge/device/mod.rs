//! Fencing devices: a program of this node's that cuts a host off, and sees that it is.
//!
//! It is told whom to cut off, for which fences, and how long it has, in its environment. Exit status 0 says that the host was
//! seen to be cut off; anything else says that nobody knows. What it wrote is kept, the newest of it. At its deadline it is
//! killed with all that it started in its process group.

mod program;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::controller::FenceOrder;
use biplane_kernel::domain::{DeviceName, HostName};

/// Bounds of fencing devices.
pub mod limits {
    use std::time::Duration;

    /// Bytes of a program's output that are kept. The newest bytes are kept; the rest is read and dropped.
    pub const OUTPUT_BYTES: usize = 16 << 10;
    /// Characters of this output that an answer contains: the newest ones.
    pub const SAID_CHARS: usize = 400;
    /// Time to wait for a program's last output after it has ended.
    pub const OUTPUT_GRACE: Duration = Duration::from_millis(100);
}

/// The programs of this node: each with its arguments.
#[derive(Clone, Debug, Default)]
pub struct Devices {
    programs: Arc<BTreeMap<DeviceName, Vec<String>>>,
}

impl Devices {
    /// Those that this node's file names.
    pub fn new(programs: BTreeMap<DeviceName, Vec<String>>) -> Self {
        Self { programs: Arc::new(programs) }
    }

    /// Has a device cut off a host. Gives the newest of what its program wrote. Dropping the future kills it.
    ///
    /// # Errors
    /// In words, when nobody knows that the host is cut off.
    pub async fn cut_off(
        &self,
        (device, host): (&DeviceName, &HostName),
        orders: &[FenceOrder],
        timeout: Duration,
    ) -> Result<String, String> {
        let Some(program) = self.programs.get(device).filter(|program| !program.is_empty()) else {
            return Err(format!(
                "this node has no program for it: write [devices.{device}] program = [\"/PATH\"] in its node.toml"
            ));
        };
        program::run(program, &environment(device, host, orders, timeout), timeout).await
    }
}

/// What a program is told. Of several fences each variable names all, in one order, with a space between two.
fn environment(
    device: &DeviceName,
    host: &HostName,
    orders: &[FenceOrder],
    timeout: Duration,
) -> Vec<(&'static str, String)> {
    let all = |word: fn(&FenceOrder) -> String| {
        orders.iter().map(word).collect::<Vec<String>>().join(" ")
    };
    vec![
        ("BIPLANE_DEVICE", device.to_string()),
        ("BIPLANE_HOST", host.to_string()),
        ("BIPLANE_GROUP", all(|order| order.group.to_string())),
        ("BIPLANE_PLANE", all(|order| order.plane.to_string())),
        ("BIPLANE_EPOCH", all(|order| order.epoch.to_string())),
        ("BIPLANE_FENCE", all(|order| order.fence.to_string())),
        ("BIPLANE_DEADLINE_MS", timeout.as_millis().to_string()),
    ]
}
