//! `/v1/overview` and its stream. One task renders the overview for all viewers, and sleeps while
//! there are none.
//!
//! The overview is the summary of the cluster that the web console shows. It is rendered from a
//! view, a snapshot of this controller's state. A viewer is one open console. A tick is a periodic
//! event that tells viewers that their overview is current.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use biplane_kernel::controller::{Action, GroupPage, Overview, Response as Reply, View};
use bytes::Bytes;
use futures_util::stream;
use serde::Serialize;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

use super::topology::Topology;
use crate::limits::{OVERVIEW_PAUSE, OVERVIEW_PAUSE_EACH, OVERVIEW_TICK};
use crate::listing::{COUNT, Listing, NAME, Parameter, Parameters};
use crate::problem::{Problem, ProblemKind};
use crate::summary::{Facts, Scope, Summary};
use crate::watch::event_stream;
use crate::{ApiState, Backend, Limits};

/// The gauge of open consoles.
const CONSOLES: &str = "biplane_consoles";

impl Parameters for GroupPage {
    const ALL: &[Parameter] = &[
        ("search", r#"{"type": "string"}"#, "Only groups whose name contains this text"),
        ("team", NAME, "Only the groups of this team, in all lists and totals"),
        ("skip", COUNT, "The number of groups to leave out at the start"),
        (
            "order",
            r#"{"type": "string", "enum": ["attention", "drill"]}"#,
            "Unhealthy groups first, or by the next drill",
        ),
    ];
}

/// The state of the cluster on one screen.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(rename = "Overview"))]
pub(crate) struct OverviewBody {
    #[serde(flatten)]
    overview: Overview,
    /// Where the routes lead, and what is broken on the way.
    topology: Topology,
    /// The problems, their impact and the next steps. Absent from a page with `skip`, `order` or
    /// `search`, unless `search` is the name of a group: then it covers that group.
    #[serde(skip_serializing_if = "Option::is_none")]
    summary: Option<Summary>,
}

impl OverviewBody {
    fn of(view: &View, page: &GroupPage) -> Self {
        let overview = view.overview(view.made, page);
        let topology = Topology::of(view, &overview.groups, page.team.as_ref());
        let summary = scope(&overview, page).map(|scope| {
            let mut facts = Facts::new(&overview, view.alarms(), scope);
            topology.complete(view, &mut facts);
            Summary::of(&facts)
        });
        Self { overview, topology, summary }
    }
}

/// Returns the part of the cluster whose most troubled groups are on this page, if there is one.
fn scope<'a>(overview: &'a Overview, page: &'a GroupPage) -> Option<Scope<'a>> {
    if let Some(row) = overview.groups.first().filter(|it| it.name.as_str() == page.search) {
        return Some(Scope::Group(&row.name));
    }
    let is_first = *page == GroupPage { team: page.team.clone(), ..GroupPage::default() };
    is_first.then(|| page.team.as_ref().map_or(Scope::Cluster, Scope::Team))
}

/// `GET /v1/overview`.
pub(crate) async fn read(Listing(page, seen): Listing<GroupPage>) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| Ok(OverviewBody::of(&view, &page))).await
}

/// The server-sent events that viewers receive.
#[derive(Clone, Default)]
struct Frame {
    /// Counts the changes of `overview`. It is 0 while there is no current overview.
    number: u64,
    overview: Bytes,
    tick: Bytes,
}

/// The handle through which viewers subscribe to the rendering task.
pub(super) struct Overviews {
    frames: watch::Sender<Frame>,
    wanted: Arc<Notify>,
    places: Arc<Semaphore>,
    end: CancellationToken,
}

impl Overviews {
    /// Starts the task. It runs until `end`.
    pub(super) fn start(backend: Arc<dyn Backend>, limits: Limits, end: CancellationToken) -> Self {
        let frames = watch::Sender::default();
        let wanted = Arc::new(Notify::new());
        metrics::gauge!(CONSOLES).increment(0.0);
        let renderer = Renderer { backend, limits, frames: frames.clone(), number: 0 };
        tokio::spawn(end.clone().run_until_cancelled_owned(renderer.run(Arc::clone(&wanted))));
        Self { frames, wanted, places: Arc::new(Semaphore::new(limits.consoles)), end }
    }
}

struct Renderer {
    backend: Arc<dyn Backend>,
    limits: Limits,
    frames: watch::Sender<Frame>,
    number: u64,
}

impl Renderer {
    async fn run(mut self, wanted: Arc<Notify>) {
        let mut views = self.backend.view();
        let mut tick = Instant::now();
        loop {
            if self.frames.is_closed() {
                self.frames.send_replace(Frame::default());
                wanted.notified().await;
                tick = Instant::now();
            }
            let (view, ticks) = tokio::select! {
                biased;
                () = sleep_until(tick) => {
                    tick = Instant::now() + OVERVIEW_TICK;
                    views.mark_unchanged();
                    (self.fresh_view().await, true)
                }
                Ok(()) = views.changed() => (views.borrow_and_update().clone(), false),
            };
            let began = Instant::now();
            match view {
                Some(view) => self.render(view, ticks).await,
                // Without a view no tick is sent, which tells viewers that their data is old. Clear
                // the frame, so that new viewers do not get the old overview as current.
                None => drop(self.frames.send_replace(Frame::default())),
            }
            // However large and busy the cluster is, rendering takes at most a quarter of one core.
            let viewers = u32::try_from(self.frames.receiver_count()).unwrap_or(u32::MAX);
            sleep((OVERVIEW_PAUSE + OVERVIEW_PAUSE_EACH * viewers).max(began.elapsed() * 3)).await;
        }
    }

    /// Requests a fresh view from the kernel. Published views appear only on changes; a fresh one
    /// also shows which processes have gone silent, and proves that the kernel runs.
    async fn fresh_view(&self) -> Option<Arc<View>> {
        let asked = self.backend.ask(String::new(), Action::Look);
        let Ok(Reply::Read(view)) = timeout(self.limits.look, asked).await else { return None };
        Some(view)
    }

    async fn render(&mut self, view: Arc<View>, ticks: bool) {
        let cut_off = (!view.in_quorum).then(|| view.made.since(view.cut_off_since).as_millis());
        let tick =
            serde_json::json!({ "now": view.wall, "applied": view.applied, "cut_off_ms": cut_off });
        let json = move || serde_json::to_string(&OverviewBody::of(&view, &GroupPage::default()));
        let Ok(Ok(json)) = tokio::task::spawn_blocking(json).await else {
            return tracing::error!("the overview could not be rendered: this is a bug");
        };
        // Compact JSON has no line breaks, so one `data` line is enough.
        let overview = Bytes::from(format!("event: overview\ndata: {json}\n\n"));
        let changed = self.frames.borrow().overview != overview;
        self.number += u64::from(changed);
        if changed || ticks {
            let tick = Bytes::from(format!("event: tick\ndata: {tick}\n\n"));
            self.frames.send_replace(Frame { number: self.number, overview, tick });
        }
    }
}

/// One open console. A slow one skips overviews, and always gets the newest.
struct Viewer {
    frames: watch::Receiver<Frame>,
    /// The number of the last overview sent to this console.
    has: u64,
    /// The tick that follows the overview that was just sent.
    tick: Option<Bytes>,
    end: CancellationToken,
    _place: OwnedSemaphorePermit,
}

impl Viewer {
    async fn next(&mut self) -> Option<Bytes> {
        while self.tick.is_none() {
            self.end.run_until_cancelled(self.frames.changed()).await?.ok()?;
            let Frame { number, overview, tick } = self.frames.borrow_and_update().clone();
            if number == 0 {
                continue;
            }
            self.tick = Some(tick);
            if std::mem::replace(&mut self.has, number) != number {
                return Some(overview);
            }
        }
        self.tick.take()
    }
}

impl Drop for Viewer {
    fn drop(&mut self) {
        metrics::gauge!(CONSOLES).decrement(1.0);
    }
}

/// `GET /v1/overview/watch`.
pub(crate) async fn watch(State(state): State<Arc<ApiState>>) -> Result<Response, Problem> {
    let Overviews { frames, wanted, places, end } = &state.console.overviews;
    let place = Arc::clone(places).try_acquire_owned().map_err(|_| {
        let why = format!("this controller already serves {} consoles", state.limits.consoles);
        Problem::new(ProblemKind::Busy, why, "open the console of another controller")
    })?;
    let mut frames = frames.subscribe();
    frames.mark_changed();
    wanted.notify_one();
    metrics::gauge!(CONSOLES).increment(1.0);
    let viewer = Viewer { frames, has: 0, tick: None, end: end.clone(), _place: place };
    let events = stream::unfold(viewer, |mut it| async move { Some((it.next().await?, it)) });
    Ok(event_stream(Box::pin(events)))
}
