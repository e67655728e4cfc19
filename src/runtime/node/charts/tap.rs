//! Copies the gateways' reports and the results of health checks on their way into the kernel.
//! This runs on the kernel's thread, so it never blocks, and it leaves all sums to the recorder.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::time::Duration;

use arc_swap::ArcSwap;
use biplane_kernel::controller::{Controller, Input, Output, RelayedReportPart};
use biplane_model::{MemberId, Moment, ProbeFault, ProbeId, ProbeOrder, ProbeResult};
use bytes::Bytes;

use super::checks::{ChartedChecks, CheckedPlane};
use super::gateways::{GroupCounts, Process};
use super::limits::PROBES_AWAITED;
use crate::node::kernel_thread::Machine;

/// A measurement on its way to the history.
#[derive(Debug)]
pub(super) enum Sample {
    /// A report that a gateway has sent to this controller.
    Report { at: Moment, process: Process, counts: GroupCounts },
    /// A part of a report that another controller has passed on.
    Relayed { at: Moment, from: MemberId, frame: Bytes },
    /// The result of a health check. `took` is `None` if the check failed.
    Probed { planes: Arc<[CheckedPlane]>, took: Option<Duration> },
}

/// A state machine whose measurements are copied.
pub(in crate::node) struct Tap<M> {
    machine: M,
    samples: SyncSender<Sample>,
    checks: Arc<ArcSwap<ChartedChecks>>,
    /// The running probes of charted checks. A result names only its id.
    awaited: BTreeMap<ProbeId, Arc<[CheckedPlane]>>,
}

impl<M> Tap<M> {
    pub(super) const fn new(
        machine: M,
        samples: SyncSender<Sample>,
        checks: Arc<ArcSwap<ChartedChecks>>,
    ) -> Self {
        Self { machine, samples, checks, awaited: BTreeMap::new() }
    }

    fn send(&self, sample: Sample) {
        // A full queue loses little: the next report of a gateway includes the counts of this one.
        let _ = self.samples.try_send(sample);
    }

    fn on_order(&mut self, order: &ProbeOrder) {
        if let Some(planes) = self.checks.load().planes_of(&order.target) {
            if self.awaited.len() == PROBES_AWAITED {
                self.awaited.pop_first();
            }
            self.awaited.insert(order.id, Arc::clone(planes));
        }
    }

    fn on_result(&mut self, result: &ProbeResult) {
        let Some(planes) = self.awaited.remove(&result.id) else { return };
        let took = match result.outcome {
            Ok(()) => Some(result.timings.total),
            Err(ProbeFault::NotProbed(_)) => return,
            Err(_) => None,
        };
        self.send(Sample::Probed { planes, took });
    }
}

impl<M: Machine> Machine for Tap<M> {
    fn handle(&mut self, now: Moment, input: Input) {
        match &input {
            Input::Gateway(report) | Input::GatewayWithUsers(report) => {
                let process =
                    Process { gateway: report.gateway.clone(), incarnation: report.incarnation };
                self.send(Sample::Report { at: now, process, counts: report.traffic.clone() });
            }
            Input::Peer { from, frame } if RelayedReportPart::is_in(frame) => {
                self.send(Sample::Relayed { at: now, from: *from, frame: frame.clone() });
            }
            Input::Probed(result) => self.on_result(result),
            Input::ProbedMany(results) => results.iter().for_each(|result| self.on_result(result)),
            _ => {}
        }
        self.machine.handle(now, input);
    }

    fn poll(&mut self) -> Option<Output> {
        let output = self.machine.poll();
        if let Some(Output::Probe(order)) = &output {
            self.on_order(order);
        }
        output
    }

    fn copy(&self) -> Option<Controller> {
        self.machine.copy()
    }
}
