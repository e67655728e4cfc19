//! Reads the inputs of a what-if replay from a journal, in one pass.
//!
//! A what-if replay feeds the health checks of a controller's journal (the recording) to a
//! simulated cluster with another configuration (the policy).

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

use biplane_kernel::controller::{Controller, Input, Output};
use biplane_kernel::ledger::{Cluster, Ledger};
use biplane_model::{
    GroupName, Incarnation, MemberId, MemberName, Moment, ProbeId, ProbeResult, ProbeTarget,
    WallTime, whole_ms,
};
use biplane_storage::journal::Header;

use super::history::{History, ObservationTime};
use super::limits;
use super::operators::Operators;
use super::probes::{CheckKey, Probes};
use super::report::Error;
use super::reports::{Reports, note_reports};
use super::spans::Spans;
use crate::replay::replay_to;
use crate::report::{Outcome, Report};
use crate::run::Listener;

/// Milliseconds after a controller rejoins the quorum during which a what-if replay assumes that
/// new entries may describe earlier events.
const CATCHING_UP: u64 = 5_000;

/// A part of the journal without a long gap.
#[derive(Clone, Debug, Default)]
pub(super) struct Stretch {
    pub(super) from: u64,
    pub(super) to: u64,
    pub(super) probes: Probes,
    pub(super) reports: Reports,
    pub(super) history: History,
    pub(super) operators: Operators,
    /// The times at which the controller was stopped or had no quorum, so that its ledger was
    /// stale.
    pub(super) cut_off: Spans,
}

/// The recorded configuration, which is the baseline for the new policy.
#[derive(Clone, Debug)]
pub(super) struct Settings {
    pub(super) cluster: Arc<Cluster>,
    pub(super) version: u64,
    pub(super) text: Option<String>,
    /// When the configuration was read from the ledger.
    pub(super) at: u64,
    /// The last successful drill of each group at that time.
    pub(super) drilled: BTreeMap<GroupName, WallTime>,
}

impl Settings {
    fn of(ledger: &Ledger, cluster: &Arc<Cluster>, at: u64) -> Self {
        let version = ledger.config_version();
        let text = ledger.configs().get(&version).map(|kept| kept.text.clone());
        let drilled = ledger.groups().iter();
        let drilled = drilled.filter_map(|(name, state)| Some((name.clone(), state.drilled?)));
        let text = text.filter(|text| !text.is_empty());
        Self { cluster: Arc::clone(cluster), version, text, at, drilled: drilled.collect() }
    }
}

/// One controller's probe results, and the actions of its cluster.
#[derive(Clone, Debug)]
pub struct Recording {
    pub(super) controller: Option<MemberName>,
    /// The configuration at the first outage, or the last one if there was no outage.
    pub(super) settings: Settings,
    /// Whether the configuration changed during the journal.
    pub(super) reconfigured: bool,
    /// The parts of the journal between long gaps. Never empty.
    pub(super) stretches: Vec<Stretch>,
    /// One sentence for each part of the journal that is missing or cannot be replayed.
    pub(super) missing: Vec<String>,
}

impl Recording {
    /// Reads the journal in `dir`, which is a data directory or its journal directory. Truncated or
    /// damaged segments are used as far as they can be replayed, and the report has the result of
    /// each.
    ///
    /// # Errors
    /// Fails if the directory cannot be read. The inner result fails if the journal is too long or
    /// has no usable part.
    pub fn read(dir: &Path) -> io::Result<(Report, Result<Self, Error>)> {
        let mut recorder = Recorder::default();
        let report = replay_to(dir, &mut recorder)?;
        let recording = recorder.finish(missing(&report));
        Ok((report, recording))
    }

    /// Returns the configuration that was active at the first outage, or the last one if there was
    /// no outage.
    pub fn cluster(&self) -> &Cluster {
        &self.settings.cluster
    }

    /// Returns the cluster file of that configuration, if the ledger still stores it.
    pub fn cluster_file(&self) -> Option<&str> {
        self.settings.text.as_deref()
    }
}

fn missing(report: &Report) -> Vec<String> {
    let mut missing = Vec::new();
    for segment in &report.segments {
        let name = segment.file.trim_end_matches(".journal");
        if let Some(gap) = &segment.gap {
            missing.push(format!(
                "{} inputs are missing before segment {name}: {}",
                gap.inputs, gap.why
            ));
        }
        if segment.outcome == Outcome::Differs {
            let why = segment.other_build.as_ref().map_or_else(
                || "it gives other outputs than it did".to_owned(),
                |build| format!("another build wrote it ({build})"),
            );
            missing.push(format!("segment {name} replays only up to {}: {why}", segment.to));
        } else if let Some(trouble) = &segment.trouble {
            missing.push(format!("segment {name} is incomplete: {trouble}"));
        }
    }
    missing
}

/// The process whose inputs are replayed.
#[derive(Debug, Default)]
struct Process {
    id: Option<(MemberId, Incarnation)>,
    /// A wall clock time and the matching monotonic time. Later jumps of the wall clock are
    /// ignored.
    anchor: Option<(u64, Moment)>,
    in_quorum: bool,
    /// The index of the last entry that was examined.
    index: u64,
    /// For each running probe, the health checks that use its result.
    in_flight: BTreeMap<ProbeId, Arc<[CheckKey]>>,
}

impl Process {
    fn time(&self, now: Moment) -> Option<u64> {
        self.anchor.map(|(at, moment)| at.saturating_add(whole_ms(now.since(moment))))
    }
}

#[derive(Debug, Default)]
struct Recorder {
    process: Process,
    now: u64,
    controller: Option<MemberName>,
    /// The active configuration's version, and for each of its probe targets the health checks that
    /// share that target.
    checks: (u64, BTreeMap<Arc<ProbeTarget>, Arc<[CheckKey]>>),
    settings: Option<Settings>,
    had_outage: bool,
    reconfigured: bool,
    ended: Vec<Stretch>,
    stretch: Option<Stretch>,
    samples: usize,
}

impl Recorder {
    /// Advances the recording's time to `now`. A jump of more than `limits::GAP` ends the current
    /// stretch.
    fn advance(&mut self, now: Moment) {
        let Some(at) = self.process.time(now) else { return };
        if at.saturating_sub(self.now) > whole_ms(limits::GAP) {
            self.end_stretch();
        }
        self.now = self.now.max(at);
    }

    fn end_stretch(&mut self) {
        if let Some(mut stretch) = self.stretch.take() {
            stretch.to = self.now;
            stretch.history.end(self.now);
            stretch.cut_off.set(self.now, false);
            self.ended.push(stretch);
        }
    }

    fn set_clock(&mut self, wall: WallTime, now: Moment) {
        if self.process.anchor.is_none() && wall != WallTime::default() {
            self.process.anchor = Some((wall.0.max(self.now), now));
        }
    }

    fn probed(&mut self, now: Moment, result: &ProbeResult) {
        let checks = self.process.in_flight.remove(&result.id);
        let (Some(checks), Some(stretch)) = (checks, &mut self.stretch) else { return };
        let began = self.now.saturating_sub(whole_ms(now.since(result.began)));
        for check in checks.iter().filter(|_| self.process.anchor.is_some()) {
            if self.samples <= limits::SAMPLES {
                let series = stretch.probes.entry(check.clone()).or_default();
                self.samples += usize::from(series.add(began, result));
            }
        }
    }

    fn see(&mut self, ledger: &Ledger, config: &Arc<Cluster>) {
        let at = self.now;
        let configured = self.checks.0 != ledger.config_version();
        if configured {
            self.reconfigured |= self.settings.is_some();
            self.checks = (ledger.config_version(), checks_by_target(config));
        }
        if !self.had_outage {
            self.had_outage = ledger.groups().values().any(|state| state.out_since.is_some());
            if configured || self.had_outage {
                self.settings = Some(Settings::of(ledger, config, at));
                self.controller = self.process.id.and_then(|(id, _)| config.name_of(id).cloned());
            }
        }
        let stretch =
            self.stretch.get_or_insert_with(|| Stretch { from: at, ..Stretch::default() });
        stretch.cut_off.set(at, false);
        let stale = stretch.cut_off.last().filter(|(_, to)| at - to <= CATCHING_UP);
        let seen = ObservationTime { at, after: stale.map_or(at, |(from, _)| from) };
        let routed = stretch.history.see(seen, ledger);
        stretch.operators.see(seen, ledger, &routed);
        note_reports(&mut stretch.reports, at, ledger, config);
    }

    fn set_in_quorum(&mut self, in_quorum: bool) {
        if self.process.in_quorum != in_quorum {
            // Examine the ledger again, even if it has not changed.
            self.process.index = 0;
        }
        self.process.in_quorum = in_quorum;
        if let Some(stretch) = self.stretch.as_mut().filter(|_| !in_quorum) {
            stretch.cut_off.set(self.now, true);
        }
    }

    fn finish(mut self, missing: Vec<String>) -> Result<Recording, Error> {
        self.end_stretch();
        if self.samples > limits::SAMPLES {
            return Err(Error::TooLong);
        }
        let Self { controller, settings, reconfigured, ended: stretches, .. } = self;
        let Some(settings) = settings else { return Err(Error::Unusable(missing)) };
        Ok(Recording { controller, settings, reconfigured, stretches, missing })
    }
}

impl Listener for Recorder {
    fn begins(&mut self, header: &Header, kernel: &Controller) {
        let id = Some((header.member, header.incarnation));
        if self.process.id != id {
            self.process = Process { id, ..Process::default() };
            self.set_in_quorum(false);
        }
        self.set_clock(header.wall, header.begins);
        // If this segment begins over a second after the last input, inputs or whole segments may
        // be missing. Treat that time as if the controller had no quorum.
        if self.process.time(header.begins).is_some_and(|at| at > self.now + 1_000) {
            self.set_in_quorum(false);
        }
        self.advance(header.begins);
        self.set_in_quorum(kernel.view().in_quorum);
        self.turned(kernel);
    }

    fn takes(&mut self, now: Moment, input: &Input) {
        if let Input::WallClock(wall) = input {
            self.set_clock(*wall, now);
        }
        self.advance(now);
        for result in input.probe_results() {
            self.probed(now, result);
        }
    }

    fn gives(&mut self, output: &Output) {
        match output {
            Output::Probe(order) => {
                if let Some(checks) = self.checks.1.get(&order.target) {
                    self.process.in_flight.insert(order.id, Arc::clone(checks));
                }
            }
            Output::Publish(view) => self.set_in_quorum(view.in_quorum),
            _ => {}
        }
    }

    fn turned(&mut self, kernel: &Controller) {
        let ledger = kernel.ledger();
        let current = self.process.in_quorum && self.process.anchor.is_some();
        let news = self.process.index != ledger.index() || self.stretch.is_none();
        if let Some(config) = ledger.config().filter(|_| current && news) {
            self.process.index = ledger.index();
            self.see(ledger, config);
        }
    }
}

/// Groups the checks by probe target, because equal checks of several services are probed once.
fn checks_by_target(config: &Cluster) -> BTreeMap<Arc<ProbeTarget>, Arc<[CheckKey]>> {
    let mut checks: BTreeMap<Arc<ProbeTarget>, Vec<CheckKey>> = BTreeMap::new();
    for (service, settings) in &config.services {
        for (name, check) in &settings.checks {
            for (plane, target) in &check.targets {
                let key = (service.clone(), name.clone(), plane.clone());
                checks.entry(Arc::clone(target)).or_default().push(key);
            }
        }
    }
    checks.into_iter().map(|(target, checks)| (target, checks.into())).collect()
}
