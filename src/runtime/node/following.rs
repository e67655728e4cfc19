//! The I/O around [`Following`], which keeps a controller's DNS answers current while the
//! controller may be behind. It watches the other controllers' routes, queries their DNS servers
//! for serials, and publishes the resulting zones to the local DNS server.
//!
//! For a withheld zone the server answers SERVFAIL, so that resolvers ask another controller.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use arc_swap::{ArcSwap, ArcSwapOption};
use biplane_api::client::{ApiClient, ClientTimes, WatchEvent};
use biplane_io::dns::{Published, Pulse, Withheld, ask_serial};
use biplane_kernel::controller::{Following, NameTable, Offer, SerialQuestion, ServedZones, View};
use biplane_model::{Address, MemberId, Moment};
use biplane_net::identity::Current;
use biplane_net::names::Names;
use futures_util::future::join_all;
use tokio::sync::{Notify, mpsc};
use tokio::time::{MissedTickBehavior, interval};
use tokio_util::task::AbortOnDropHandle;

use crate::clock::Clock;
use crate::limits::{
    FOLLOW_ASK_EVERY, FOLLOW_MESSAGES, FOLLOW_POLL_EVERY, KERNEL_STUCK, REPORT_CONNECT,
    SERIAL_QUERY_TIMEOUT, SUSPEND_THRESHOLD, WATCH_SILENCE,
};
use crate::node::inbox::Inbox;

/// The zones that the DNS server answers from, and the state machine that selects them.
#[derive(Debug)]
pub struct ZonePublisher {
    following: Mutex<Following>,
    /// The latest view that the kernel's thread could not apply because the lock was held.
    missed: ArcSwapOption<View>,
    published: Arc<ArcSwap<Published>>,
    pulse: Arc<Pulse>,
    /// Wakes the task when the controller begins to suspect that its routes are stale.
    wake_task: Notify,
}

impl ZonePublisher {
    /// Creates the state for a process that has just started.
    pub fn new(me: MemberId, published: Arc<ArcSwap<Published>>) -> Self {
        Self {
            following: Mutex::new(Following::new(me)),
            missed: ArcSwapOption::empty(),
            published,
            pulse: Arc::new(Pulse::new(Instant::now())),
            wake_task: Notify::new(),
        }
    }

    /// Applies a new view. The kernel's thread calls this and must not block, so if the lock is
    /// held, the task applies the view shortly afterwards.
    pub fn show(&self, view: &Arc<View>) {
        let Ok(mut following) = self.following.try_lock() else {
            self.missed.store(Some(Arc::clone(view)));
            return self.wake_task.notify_one();
        };
        self.missed.store(None);
        let doubted = following.doubts();
        following.shown(Clock.now(), view);
        self.publish(&following);
        if following.doubts() && !doubted {
            self.wake_task.notify_one();
        }
    }

    /// Handles a gateway's report of the name table that it follows (the routes behind all DNS
    /// names), or of only that table's revision.
    pub fn relayed(&self, revision: u64, table: Option<&NameTable>) -> Offer {
        let now = Clock.now();
        self.change(|following| {
            if let Some(table) = table {
                following.relayed(now, table);
            }
            following.offered(now, revision)
        })
    }

    fn lock(&self) -> MutexGuard<'_, Following> {
        self.following.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn change<T>(&self, change: impl FnOnce(&mut Following) -> T) -> T {
        let mut following = self.lock();
        if let Some(view) = self.missed.swap(None) {
            following.shown(Clock.now(), &view);
        }
        let changed = change(&mut following);
        self.publish(&following);
        changed
    }

    /// Publishes the zones. The caller holds the lock, so older zones never overwrite newer ones.
    fn publish(&self, following: &Following) {
        let ServedZones { zones, withheld } = following.served();
        let since = self.published.load().cut_off_since;
        let current = following.is_current(Clock.now());
        let cut_off_since = (!current).then(|| since.unwrap_or_else(Instant::now));
        let pulse = following.has_others().then(|| Arc::clone(&self.pulse));
        let withheld = Withheld { zones: withheld, pulse };
        let awaited = if following.knows_settings() {
            Arc::default()
        } else {
            Arc::clone(&self.published.load().awaited)
        };
        self.published.store(Arc::new(Published { zones, awaited, cut_off_since, withheld }));
    }
}

/// A message to the task.
#[expect(clippy::large_enum_variant, reason = "nearly all messages are events")]
enum FollowerMessage {
    /// An event from a watched controller.
    ControllerEvent(MemberId, WatchEvent),
    /// The start time and the results of a round of serial queries.
    Serials(Moment, Vec<(String, u32)>),
}

/// The task that keeps the DNS zones current.
pub struct Follower {
    /// The state that the task updates.
    pub desk: Arc<ZonePublisher>,
    /// Resolves the host names of other controllers.
    pub names: Names,
    /// Used to detect a stuck kernel.
    pub inbox: Inbox,
    /// The client TLS settings, with this controller's certificate.
    pub tls: Current<Arc<rustls::ClientConfig>>,
}

impl std::fmt::Debug for Follower {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Follower").field("desk", &self.desk).finish_non_exhaustive()
    }
}

impl Follower {
    /// Runs until the future is dropped.
    pub async fn run(self) {
        let (sender, mut news) = mpsc::channel(FOLLOW_MESSAGES);
        let mut turn = interval(FOLLOW_POLL_EVERY);
        turn.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut looked, mut ask_at) = (Clock.now(), Clock.now());
        let mut has_logged = false;
        let mut asking: Option<AbortOnDropHandle<()>> = None;
        let mut followed: Vec<((MemberId, Address), AbortOnDropHandle<()>)> = Vec::new();
        let mut reloads = self.tls.changes();
        loop {
            tokio::select! {
                _ = turn.tick() => {}
                _ = reloads.next() => {
                    for ((controller, _), _) in followed.drain(..) {
                        self.desk.lock().lost(controller);
                    }
                }
                () = self.desk.wake_task.notified() => {}
                message = news.recv() => match message {
                    Some(message) => self.handle_message(message),
                    None => return,
                }
            }
            let now = Clock.now();
            self.look(now, now.since(looked));
            looked = now;
            self.log_withheld_zones(&mut has_logged);
            let (followees, questions) = {
                let following = self.desk.lock();
                (following.followees(), following.questions())
            };
            followed.retain(|(who, _)| {
                let stays = followees.contains(who);
                if !stays {
                    self.desk.lock().lost(who.0);
                }
                stays
            });
            for who in followees {
                if !followed.iter().any(|(known, _)| *known == who) {
                    followed.push((who.clone(), self.follow(who, sender.clone())));
                }
            }
            let idle = asking.as_ref().is_none_or(AbortOnDropHandle::is_finished);
            if idle && now >= ask_at && !questions.is_empty() {
                ask_at = now + FOLLOW_ASK_EVERY;
                let asked = query_serials(now, self.names.clone(), questions, sender.clone());
                asking = Some(AbortOnDropHandle::new(tokio::spawn(asked)));
            }
        }
    }

    fn look(&self, now: Moment, since: Duration) {
        self.desk.pulse.beat(Instant::now());
        let stuck = self.inbox.stuck_for() > KERNEL_STUCK;
        self.desk.change(|following| {
            if since > SUSPEND_THRESHOLD {
                following.woke(now);
            }
            following.stuck(now, stuck);
            // With no other controller to query, the local state is all there is.
            if following.doubts() && following.is_alone() {
                following.answered(now, now, []);
            }
        });
    }

    /// Logs once when zones are withheld, and once when they are served again. Withholding right
    /// after startup is not logged.
    fn log_withheld_zones(&self, has_logged: &mut bool) {
        let withheld = Arc::clone(&self.desk.published.load().withheld.zones);
        let late = !withheld.is_empty() && !self.desk.lock().is_blank();
        if late && !*has_logged {
            let zones = withheld.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
            tracing::warn!(
                zones,
                "DNS: this controller may have old routes and answers SERVFAIL for now; resolvers ask the other controllers"
            );
        } else if *has_logged && withheld.is_empty() {
            tracing::info!("DNS: this controller answers for all zones again");
        }
        *has_logged = late || (*has_logged && !withheld.is_empty());
    }

    fn handle_message(&self, news: FollowerMessage) {
        let now = Clock.now();
        match news {
            FollowerMessage::ControllerEvent(member, WatchEvent::Names(names)) => {
                self.desk.change(|following| following.told(member, &names));
            }
            FollowerMessage::ControllerEvent(member, WatchEvent::Lost { controller, why }) => {
                tracing::debug!(%member, %controller, "DNS cannot get routes from this controller: {why}");
                self.desk.change(|following| following.lost(member));
            }
            FollowerMessage::ControllerEvent(
                _,
                WatchEvent::Table(_) | WatchEvent::Route { .. },
            ) => {}
            FollowerMessage::Serials(began, serials) => {
                self.desk.change(|following| following.answered(now, began, serials));
            }
        }
    }

    /// Watches one controller until the handle is dropped. Each controller has its own watch, so a
    /// silent one delays no other.
    fn follow(
        &self,
        (controller, api): (MemberId, Address),
        news: mpsc::Sender<FollowerMessage>,
    ) -> AbortOnDropHandle<()> {
        let times = ClientTimes {
            connect: REPORT_CONNECT,
            silence: WATCH_SILENCE,
            backoff_max: REPORT_CONNECT,
            ..ClientTimes::default()
        };
        let client = ApiClient::new(vec![api], Some(self.tls.get()), String::new());
        let client = Arc::new(client.with_times(times));
        AbortOnDropHandle::new(tokio::spawn(async move {
            let mut watch = client.watch();
            while let Some(event) = watch.next().await {
                if news.send(FollowerMessage::ControllerEvent(controller, event)).await.is_err() {
                    return;
                }
            }
        }))
    }
}

/// Queries all servers for their serials concurrently. A server that does not respond in time is
/// left out.
async fn query_serials(
    began: Moment,
    names: Names,
    questions: Vec<SerialQuestion>,
    news: mpsc::Sender<FollowerMessage>,
) {
    let names = &names;
    let asked = questions.into_iter().map(|SerialQuestion { server, origin, .. }| async move {
        let server =
            names.socket(&server, tokio::time::Instant::now() + SERIAL_QUERY_TIMEOUT).await.ok()?;
        let serial = ask_serial(server, &origin, SERIAL_QUERY_TIMEOUT).await.ok()?;
        Some((origin, serial))
    });
    let serials = join_all(asked).await.into_iter().flatten().collect();
    // The receiver is gone if the controller is shutting down.
    let _ = news.send(FollowerMessage::Serials(began, serials)).await;
}
