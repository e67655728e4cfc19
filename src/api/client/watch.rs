//! Watches the route table on any available controller.

use std::sync::Arc;
use std::time::Instant;

use biplane_kernel::controller::{NameTable, RouteTable};
use biplane_model::{Address, RouteEntry, ServiceName};
use tokio::sync::mpsc;
use tokio_util::task::AbortOnDropHandle;

use super::super::watch::{NAMES, ROUTE, RouteChange, TABLE};
use super::ApiClient;
use super::sse::SseEvent;
use super::stream::Stream;

/// Maximum number of watch events queued for their reader. When the queue is full, the controller
/// sends more slowly.
const EVENTS: usize = 256;

/// An item of a route watch.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "the variants are public, and few events are queued")]
pub enum WatchEvent {
    /// The whole table, sent first and after every reconnect. The new controller may lag behind the
    /// previous one, so compare epochs and never follow an older one.
    Table(RouteTable),
    /// One route changed.
    Route {
        name: ServiceName,
        /// The new state of the route.
        entry: RouteEntry,
        /// The table revision that includes this change.
        revision: u64,
    },
    /// The routes that DNS names follow: all of them after each `Table`, and then each change.
    Names(NameTable),
    /// The stream from this controller failed. Keep the current routes; the watch continues with
    /// another controller.
    Lost { controller: Address, why: String },
}

/// A route watch that reconnects until it is dropped.
#[derive(Debug)]
pub struct Watch {
    events: mpsc::Receiver<WatchEvent>,
    _task: AbortOnDropHandle<()>,
}

impl Watch {
    pub(super) fn start(client: Arc<ApiClient>) -> Self {
        let (sender, events) = mpsc::channel(EVENTS);
        let follower = Follower { client, sender, revision: None, failures: 0 };
        Self { events, _task: AbortOnDropHandle::new(tokio::spawn(follower.run())) }
    }

    /// Returns the next event. Cancel-safe. Returns `None` only when the runtime stops.
    pub async fn next(&mut self) -> Option<WatchEvent> {
        self.events.recv().await
    }
}

struct Follower {
    client: Arc<ApiClient>,
    sender: mpsc::Sender<WatchEvent>,
    /// The highest revision delivered so far.
    revision: Option<u64>,
    /// The number of consecutive streams that ended early.
    failures: u32,
}

/// The error for a dropped `Watch`.
struct ReaderDropped;

impl Follower {
    async fn run(mut self) {
        loop {
            for (index, controller) in self.client.in_turn() {
                let began = Instant::now();
                let why = match self.follow(&controller).await {
                    Ok(why) => why,
                    Err(ReaderDropped) => return,
                };
                // A stream that lasted a while resets the backoff. Continue with the next
                // controller.
                let held = began.elapsed() >= self.client.times.backoff_max;
                self.failures = if held { 1 } else { self.failures.saturating_add(1) };
                self.client.prefer_next(index);
                if self.send_to_reader(WatchEvent::Lost { controller, why }).await.is_err() {
                    return;
                }
                if held {
                    // The addresses may have changed meanwhile, so read their list again.
                    break;
                }
            }
            let count = u32::try_from(self.client.count()).unwrap_or(u32::MAX).max(1);
            if self.failures < count && self.client.count() > 0 {
                continue;
            }
            if self.ask_for_stale().await.is_err() {
                return;
            }
            tokio::time::sleep(self.client.times.pause_after(self.failures / count)).await;
        }
    }

    async fn send_to_reader(&mut self, event: WatchEvent) -> Result<(), ReaderDropped> {
        match &event {
            WatchEvent::Table(table) => self.note(table.revision),
            WatchEvent::Route { revision, .. } => self.note(*revision),
            WatchEvent::Names(_) | WatchEvent::Lost { .. } => {}
        }
        self.sender.send(event).await.map_err(|_| ReaderDropped)
    }

    fn note(&mut self, revision: u64) {
        self.revision = self.revision.max(Some(revision));
    }

    /// Falls back to a stale read when no controller serves a watch, since a node without a quorum
    /// still serves those. Delivers the table only if it is newer.
    async fn ask_for_stale(&mut self) -> Result<(), ReaderDropped> {
        let asked = tokio::select! {
            () = self.sender.closed() => return Err(ReaderDropped),
            asked = self.client.get_json::<RouteTable>("/v1/routes?stale=true") => asked,
        };
        match asked {
            Ok(table) if self.revision.is_none_or(|known| known < table.revision) => {
                self.send_to_reader(WatchEvent::Table(table)).await
            }
            _ => Ok(()),
        }
    }

    /// Follows one controller until its stream fails, and returns the reason.
    async fn follow(&mut self, controller: &Address) -> Result<String, ReaderDropped> {
        loop {
            if let Some(why) = self.follow_once(controller).await? {
                return Ok(why);
            }
        }
    }

    /// Like `follow`, on one connection. Returns `None` when the client gets other authorities or
    /// another token.
    async fn follow_once(&mut self, controller: &Address) -> Result<Option<String>, ReaderDropped> {
        let mut adopted = self.client.adopted.changes();
        let mut stream = match Stream::open(&self.client, controller, "/v1/watch", None).await {
            Ok(stream) => stream,
            Err(broken) => return Ok(Some(broken.why)),
        };
        loop {
            let events = tokio::select! {
                () = adopted.next() => return Ok(None),
                events = stream.read(&self.client) => match events {
                    Ok(events) => events,
                    Err(why) => return Ok(Some(why)),
                },
            };
            for event in events {
                match parse_event(&event) {
                    Ok(Some(event)) => self.send_to_reader(event).await?,
                    Ok(None) => {}
                    Err(why) => return Ok(Some(why)),
                }
            }
        }
    }
}

/// Parses an event. Unknown types are ignored, because later versions may add some.
fn parse_event(event: &SseEvent) -> Result<Option<WatchEvent>, String> {
    let wrong = |error: serde_json::Error| format!("event `{}`: {error}", event.event);
    match event.event.as_str() {
        TABLE => serde_json::from_str(&event.data).map(WatchEvent::Table).map(Some).map_err(wrong),
        ROUTE => {
            let change: RouteChange = serde_json::from_str(&event.data).map_err(wrong)?;
            let RouteChange { name, entry, revision } = change;
            Ok(Some(WatchEvent::Route { name, entry, revision }))
        }
        NAMES => serde_json::from_str(&event.data).map(WatchEvent::Names).map(Some).map_err(wrong),
        _ => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::atomic::{AtomicU64, Ordering};
    use std::time::Duration;

    use biplane_model::{Epoch, GroupName, OnSwitch, PlaneName};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpSocket;

    use super::*;
    use crate::watch::MEDIA_TYPE;

    /// Number of events that a test sends beyond the capacity of the queue. Each has a 64 KiB
    /// comment, so that no socket buffer holds them all.
    const BEYOND: u64 = 200;
    const PATIENCE: Duration = Duration::from_secs(20);

    fn event(revision: u64) -> String {
        let entry = RouteEntry {
            group: GroupName::new("shop").unwrap(),
            plane: PlaneName::new("east").unwrap(),
            epoch: Epoch { generation: 1, counter: revision },
            on_switch: OnSwitch::Cut,
            upstream: BTreeMap::new(),
            exclusive: false,
            share: 0,
            counted: false,
            relief: false,
            home: None,
            affinity: biplane_model::Affinity::default(),
            more_servers: BTreeMap::new(),
            down: Vec::new(),
            excluded: Vec::new(),
            max_errors: None,
            fault: None,
            isolation: None,
            proxy_protocol: None,
            former_groups: Vec::new(),
            hold: None,
            gateways: Vec::new(),
            no_fallback: false,
            both_planes_write: false,
            confirmers: BTreeMap::new(),
        };
        let change = RouteChange { name: ServiceName::new("web").unwrap(), entry, revision };
        let long = if revision > EVENTS as u64 { 64 * 1024 } else { 0 };
        let data = serde_json::to_string(&change).unwrap();
        let comment = "x".repeat(long);
        format!("event: {ROUTE}\ndata: {data}\n: {comment}\n\n")
    }

    /// Starts a fake controller that sends changes as fast as the client reads them, and counts
    /// them in `told`.
    fn telling(reported: Arc<AtomicU64>) -> std::net::SocketAddr {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_send_buffer_size(64 * 1024).unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let listener = socket.listen(1).unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut asked = Vec::new();
            while !asked.ends_with(b"\r\n\r\n") {
                asked.push(stream.read_u8().await.unwrap());
            }
            let head = format!("HTTP/1.1 200 OK\r\ncontent-type: {MEDIA_TYPE}\r\n\r\n");
            stream.write_all(head.as_bytes()).await.unwrap();
            for revision in 1..=EVENTS as u64 + BEYOND {
                stream.write_all(event(revision).as_bytes()).await.unwrap();
                reported.store(revision, Ordering::Relaxed);
            }
            // Wait until the client disconnects.
            let _ = stream.read(&mut [0]).await;
        });
        address
    }

    #[tokio::test]
    async fn full_queue_applies_backpressure_without_losing_events() {
        let reported = Arc::new(AtomicU64::new(0));
        let controller = telling(Arc::clone(&reported));
        let client = Arc::new(ApiClient::new(vec![controller], None, String::new()));
        let mut watch = client.watch();
        let full = async {
            while watch.events.len() < EVENTS {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(PATIENCE, full).await.expect("the queue fills");
        assert_eq!(watch.events.max_capacity(), EVENTS);
        let all = EVENTS as u64 + BEYOND;
        assert!(reported.load(Ordering::Relaxed) < all, "they were all taken though nobody reads");
        for expected in 1..=all {
            let next = tokio::time::timeout(PATIENCE, watch.next()).await.expect("in time");
            let Some(WatchEvent::Route { revision, .. }) = next else { panic!("{next:?}") };
            assert_eq!(revision, expected, "none is lost");
        }
    }
}
