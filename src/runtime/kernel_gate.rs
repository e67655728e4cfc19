//! The kernel gate of a holder, as its shell has it.

use biplane_edge::kernel_gate::{GateError, GateSettings, KernelGate};
use biplane_edge::telemetry::names::{KERNEL_GATE_FAILURES, KERNEL_GATE_OPEN};
use biplane_kernel::lease::Holder;

use super::clock::Clock;
use super::limits::GATE_TRIES;

/// A gate that is shut, where the file names one. A host that starts has much to do: it is tried a few times.
pub(super) async fn shut(
    settings: Option<&GateSettings>,
    holder: &Holder,
) -> Result<Option<KernelGate>, GateError> {
    let Some(settings) = settings else { return Ok(None) };
    let gate = of(settings, holder);
    is_made(&gate).await?;
    Ok(Some(gate))
}

/// The kernel drops what the file names.
pub(super) async fn is_made(gate: &KernelGate) -> Result<(), GateError> {
    for _ in 1..GATE_TRIES {
        if gate.make().await.is_ok() {
            return Ok(());
        }
    }
    gate.make().await
}

/// A gate of which the kernel knows nothing yet.
pub(super) fn of(settings: &GateSettings, holder: &Holder) -> KernelGate {
    KernelGate::start(settings, holder, || Clock.now())
}

/// Writes its metrics.
pub(super) fn observe(gate: &KernelGate) {
    for ((group, plane), open) in gate.ways() {
        let (group, plane) = (group.to_string(), plane.to_string());
        metrics::gauge!(KERNEL_GATE_OPEN, "group" => group, "plane" => plane)
            .set(f64::from(u8::from(open)));
    }
    metrics::counter!(KERNEL_GATE_FAILURES).absolute(gate.failures());
}
