//! Fencing devices: programs on this node that cut off a host and verify that it is cut off.
//!
//! A program gets the host, the fencing requests and its deadline in its environment. Exit status 0
//! means that the host was verified to be cut off; anything else means that its state is unknown.
//! The tail of the output is retained. At the deadline, the program's whole process group is
//! killed.

mod program;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::controller::FenceOrder;
use biplane_model::{DeviceName, HostName};

/// Limits of fencing devices.
pub mod limits {
    use std::time::Duration;

    /// Maximum bytes of a fencing program's output that are retained. The newest bytes are
    /// retained; the rest is read and dropped.
    pub const OUTPUT_BYTES: usize = 16 << 10;
    /// Maximum number of characters from the end of that output that are included in the result.
    pub const SAID_CHARS: usize = 400;
    /// Time to wait for a program's last output after it has ended.
    pub const OUTPUT_GRACE: Duration = Duration::from_millis(100);
}

/// The fencing programs of this node, each with its arguments.
#[derive(Clone, Debug, Default)]
pub struct Devices {
    programs: Arc<BTreeMap<DeviceName, Vec<String>>>,
}

/// The reason why a host is not known to be cut off.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DeviceError {
    #[error(
        "this controller has no program for it: write [devices.{0}] program = [\"/PATH\"] in its controller.toml"
    )]
    NoProgram(DeviceName),
    /// The program did not start, failed or timed out. The text ends with the tail of its output.
    #[error("{0}")]
    Failed(String),
}

impl Devices {
    /// Creates the set from the programs in this node's configuration file.
    pub fn new(programs: BTreeMap<DeviceName, Vec<String>>) -> Self {
        Self { programs: Arc::new(programs) }
    }

    /// Runs a device's program to cut off a host, and returns the tail of its output. Dropping the
    /// future kills the program.
    ///
    /// # Errors
    /// Fails if the host is not known to be cut off.
    pub async fn cut_off(
        &self,
        (device, host): (&DeviceName, &HostName),
        orders: &[FenceOrder],
        timeout: Duration,
    ) -> Result<String, DeviceError> {
        let Some(program) = self.programs.get(device).filter(|program| !program.is_empty()) else {
            return Err(DeviceError::NoProgram(device.clone()));
        };
        program::run(program, &environment(device, host, orders, timeout), timeout)
            .await
            .map_err(DeviceError::Failed)
    }
}

/// Returns the environment of a program. If one run serves several fencing requests, each variable
/// about a request lists the values of all of them, in the same order and separated by spaces.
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
