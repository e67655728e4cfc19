//! Passes events from the kernel to the log, so that a slow log reader never blocks the kernel.

use std::io;
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};

use biplane_io::telemetry::names::QUEUE_DROPPED;
use biplane_io::telemetry::record_event;
use biplane_kernel::controller::Event;

use crate::limits::EVENTS;

/// The queue of events from the kernel's thread. It never blocks.
#[derive(Clone, Debug)]
pub struct Events {
    sender: SyncSender<Event>,
}

impl Events {
    /// Starts a thread that logs and counts events until every clone of this value is dropped.
    pub fn start() -> io::Result<Self> {
        let (events, receiver) = Self::channel();
        std::thread::Builder::new()
            .name("events".to_owned())
            .spawn(move || receiver.iter().for_each(|event| record_event(&event)))?;
        Ok(events)
    }

    /// Enqueues an event. If the queue is full, the event is dropped and counted.
    pub fn tell(&self, event: Event) {
        if let Err(TrySendError::Full(_)) = self.sender.try_send(event) {
            metrics::counter!(QUEUE_DROPPED, "queue" => "events").increment(1);
        }
    }

    fn channel() -> (Self, Receiver<Event>) {
        let (sender, receiver) = sync_channel(EVENTS);
        (Self { sender }, receiver)
    }
}

#[cfg(test)]
mod tests {
    use biplane_kernel::controller::Level;

    use super::*;

    #[test]
    fn full_event_queue_drops_events_without_blocking() {
        let (events, reported) = Events::channel();
        for _ in 0..2 * EVENTS {
            let text = "a change".to_owned();
            events.tell(Event { level: Level::Info, kind: "leader", text, group: None });
        }
        assert_eq!(reported.try_iter().count(), EVENTS);
    }
}
