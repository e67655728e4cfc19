//! Dispatches the kernel's outputs. This runs on the kernel's thread, so nothing here blocks.

use std::sync::Arc;

use biplane_io::telemetry::names::{APPLY_SECONDS, COMMIT_SECONDS, STEP_SECONDS};
use biplane_io::transport::Transport;
use biplane_kernel::controller::{Measure, Output, View};
use biplane_model::ProbeOrder;
use tokio::sync::watch;

use crate::node::audit_thread::AuditQueue;
use crate::node::effects::Effects;
use crate::node::events::Events;
use crate::node::kernel_thread::OutputHandler;
use crate::node::persist_thread::PersistQueue;
use crate::node::replies::Replies;

/// Passes a published view synchronously to the servers that use it. Must not block.
pub type Publish = Box<dyn FnMut(&Arc<View>) + Send>;

/// Starts a health check, whose result arrives on the prober's channel. Must not block.
pub type Prober = Box<dyn Fn(ProbeOrder) + Send>;

/// The destinations of a controller's outputs.
pub struct NodeOutputs {
    /// The queue of disk writes.
    pub persist: PersistQueue,
    /// The links to the other controllers.
    pub transport: Arc<Transport>,
    pub prober: Prober,
    pub effects: Effects,
    /// The clients that await replies.
    pub replies: Replies,
    /// Publishes views to the API and the gauges.
    pub view: watch::Sender<Option<Arc<View>>>,
    /// Publishes views to the DNS server.
    pub publish: Publish,
    /// The queue of the audit log, if it is enabled.
    pub audit: Option<AuditQueue>,
    /// The queue of events to log.
    pub events: Events,
}

impl std::fmt::Debug for NodeOutputs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NodeOutputs").finish_non_exhaustive()
    }
}

impl OutputHandler for NodeOutputs {
    fn carry_out(&mut self, output: Output) {
        match output {
            Output::Persist(batch) => self.persist.push(batch),
            Output::Send { to, frame, traffic } => self.transport.send(to, frame, traffic),
            Output::Probe(order) => (self.prober)(order),
            Output::Perform(order) => self.effects.perform(order),
            Output::Reply { id, response } => self.replies.reply(id, response),
            Output::Publish(view) => {
                (self.publish)(&view);
                self.view.send_replace(Some(view));
            }
            Output::Audit(record) => {
                if let Some(audit) = &self.audit {
                    audit.push(record);
                }
            }
            Output::Event(event) => self.events.tell(event),
            Output::Measured { what: Measure::Commit, took } => {
                metrics::histogram!(COMMIT_SECONDS).record(took);
            }
            Output::Measured { what: Measure::Apply, took } => {
                metrics::histogram!(APPLY_SECONDS).record(took);
            }
            Output::Measured { what: Measure::Step(step), took } => {
                metrics::histogram!(STEP_SECONDS, "step" => step).record(took);
            }
            // The kernel's thread handles this itself.
            Output::WaitUntil(..) => {}
        }
    }
}
