//! Watches events on any available controller, and delivers each event once.

use std::collections::VecDeque;
use std::sync::Arc;

use biplane_kernel::ledger::LoggedEvent;
use biplane_model::{Address, EventId};

use super::super::events::GAP;
use super::ApiClient;
use super::stream::{Stream, StreamFailure};

/// An item of an event watch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EventUpdate {
    Event(LoggedEvent),
    /// Some events after the last delivered one have been discarded.
    Gap,
    /// The stream from this controller failed. The watch continues with another one.
    Lost {
        controller: Address,
        why: String,
        /// Whether the controller rejected the client's credentials. The others will too, unless
        /// their state lags behind.
        turned_away: bool,
    },
}

/// A controller, and the reason why its stream failed.
type Lost = (Address, StreamFailure);

/// An event watch that reconnects indefinitely.
pub struct EventWatch {
    client: Arc<ApiClient>,
    last: Option<EventId>,
    open: Option<(Address, Stream)>,
    ready: VecDeque<EventUpdate>,
    /// The addresses that the current round of connection attempts has not tried yet.
    untried: VecDeque<(usize, Address)>,
    failures: u32,
}

impl std::fmt::Debug for EventWatch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("EventWatch").field("last", &self.last).finish_non_exhaustive()
    }
}

impl EventWatch {
    pub(super) const fn new(client: Arc<ApiClient>, last: Option<EventId>) -> Self {
        Self {
            client,
            last,
            open: None,
            ready: VecDeque::new(),
            untried: VecDeque::new(),
            failures: 0,
        }
    }

    /// Returns the id after which the watch resumes.
    pub const fn last(&self) -> Option<EventId> {
        self.last
    }

    /// Returns the next item. Cancel-safe: a cancelled connection attempt is repeated at the next
    /// controller.
    pub async fn next(&mut self) -> EventUpdate {
        loop {
            if let Some(news) = self.ready.pop_front() {
                if let EventUpdate::Event(event) = &news {
                    self.last = Some(event.id);
                    self.failures = 0;
                }
                return news;
            }
            if let Err((controller, StreamFailure { why, turned_away })) =
                self.receive_events().await
            {
                self.open = None;
                self.failures = self.failures.saturating_add(1);
                self.ready.push_back(EventUpdate::Lost { controller, why, turned_away });
            }
        }
    }

    async fn receive_events(&mut self) -> Result<(), Lost> {
        if self.open.is_none() {
            self.open = Some(self.connect().await?);
        }
        let Some((controller, stream)) = &mut self.open else { return Ok(()) };
        let lost = |why: String| (controller.clone(), why.into());
        for event in stream.read(&self.client).await.map_err(lost)? {
            if event.event == GAP {
                self.ready.push_back(EventUpdate::Gap);
                continue;
            }
            let event = serde_json::from_str(&event.data)
                .map_err(|error| lost(format!("event `{}`: {error}", event.event)))?;
            self.ready.push_back(EventUpdate::Event(event));
        }
        Ok(())
    }

    /// Connects to the next controller in turn. Pauses after each round in which all have failed.
    async fn connect(&mut self) -> Result<(Address, Stream), Lost> {
        let client = &self.client;
        let count = u32::try_from(client.count()).unwrap_or(u32::MAX).max(1);
        if self.failures > 0 && self.failures.is_multiple_of(count) {
            tokio::time::sleep(client.times.pause_after(self.failures / count)).await;
        }
        if self.untried.is_empty() {
            self.untried.extend(client.in_turn());
        }
        let Some((index, controller)) = self.untried.pop_front() else {
            let nowhere = Address::Socket(([0, 0, 0, 0], 0).into());
            tokio::time::sleep(client.times.backoff_max).await;
            return Err((nowhere, "no controller is configured".to_owned().into()));
        };
        // The next attempt goes to the next controller, even if this one succeeds.
        client.prefer_next(index);
        let after = self.last.map(|last| last.to_string());
        match Stream::open(client, &controller, "/v1/events/watch", after).await {
            Ok(stream) => {
                self.untried.clear();
                Ok((controller, stream))
            }
            Err(broken) => Err((controller, broken)),
        }
    }
}
