//! Runtime helpers for a holder's packet-filter fence (kernel gate).

use biplane_io::packet_filter::{GateError, GateSettings, KernelGate};
use biplane_io::telemetry::names::{KERNEL_GATE_FAILURES, KERNEL_GATE_OPEN};
use biplane_kernel::lease::Holder;

use crate::clock::Clock;
use crate::limits::GATE_TRIES;

/// Creates and installs a closed fence, if one is configured.
pub(super) async fn start_closed(
    settings: Option<&GateSettings>,
    holder: &Holder,
) -> Result<Option<KernelGate>, GateError> {
    let Some(settings) = settings else { return Ok(None) };
    let gate = new_gate(settings, holder);
    install_with_retries(&gate).await?;
    Ok(Some(gate))
}

/// Installs the fence, so that the traffic it names is dropped. It tries several times, because a
/// booting host may be busy.
pub(super) async fn install_with_retries(gate: &KernelGate) -> Result<(), GateError> {
    for _ in 1..GATE_TRIES {
        if gate.make().await.is_ok() {
            return Ok(());
        }
    }
    gate.make().await
}

/// Creates a fence that is not installed yet.
pub(super) fn new_gate(settings: &GateSettings, holder: &Holder) -> KernelGate {
    KernelGate::start(settings, holder, || Clock.now())
}

/// Exports the fence's metrics.
pub(super) fn observe(gate: &KernelGate) {
    for ((group, plane), open) in gate.ways() {
        let group = group.to_string();
        let plane = plane.to_string();
        metrics::gauge!(KERNEL_GATE_OPEN, "group" => group, "plane" => plane)
            .set(f64::from(u8::from(open)));
    }
    metrics::counter!(KERNEL_GATE_FAILURES).absolute(gate.failures());
}
