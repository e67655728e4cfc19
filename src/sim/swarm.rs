//! Swarm testing (Groce et al., "Swarm testing", ISSTA 2012): each seed selects its own parameters
//! and kinds of fault. A run has two phases. First faults are injected. Then a quorum is healed,
//! the other controllers stay broken, and the cluster must come to rest: converge, and finish all
//! work in progress.

mod around;
mod carriers;
mod certificates;
mod created;
mod database;
mod devices;
mod fault;
mod lease;
mod lifecycle;
mod members;
mod paths;
mod program;
mod reactions;
mod receivers;
mod requests;
mod strike;
mod theme;
mod users;
mod wake;

use std::sync::Arc;
use std::time::Duration;

pub use fault::{FEWEST, Fault, Profile};
pub(crate) use users::run_with_users;

use std::collections::BTreeSet;

use biplane_kernel::ledger::{Budget, Cluster, FlapLimit, Mode, WhenBothDown};
use biplane_kernel::policy::{Demand, Rule};
use theme::Theme;

use super::action::{Action, ProcessSelector, Ways};
use super::client::ClientOperation;
use super::cluster::{OptionalPolicies, Shape, group};
use super::disk::DiskLatency;
use super::distance::Distance;
use super::network::NetworkConditions;
use super::plane::ServiceState;
use super::queue::{MS, Micros, SECOND};
use super::rng::{Rng, Stream};
use super::scenario::sense::keep_what_makes_sense;
use super::scenario::{Reaction, Scenario, Trigger};
use super::workload::UserPolicy;
use super::world::Params;

/// Start of the faults. By then the cluster has a leader and has checked both planes.
const FAULTS_FROM: Micros = 5 * SECOND;
/// The time at which a quorum is healed.
pub const HEALED_AT: Micros = 40 * SECOND;
/// The regular end of a run.
pub const END: Micros = 60 * SECOND;

/// A clock drift just below the bound in the lease settings, in parts per million.
const AT_BOUND: i64 = 19_900;

/// One generated run.
#[derive(Clone, Debug)]
pub struct Plan {
    pub params: Params,
    /// The cluster under test.
    pub cluster: Arc<Cluster>,
    /// The enabled kinds of fault.
    pub faults: BTreeSet<Fault>,
    /// Number of faults, counting both single injections and lasting conditions.
    pub struck: u64,
    /// The actions and their times.
    pub actions: Vec<(Micros, Action)>,
    /// The actions that run the first time that a given event (their trigger) occurs.
    pub triggers: Vec<(Trigger, Action)>,
    /// The actions whose trigger has a plane, a time or a delay.
    pub reactions: Vec<Reaction>,
    /// The nodes of the healed quorum.
    pub core: Vec<usize>,
    /// The plane that is dead at the end, if any.
    pub dead: Option<usize>,
}

impl Plan {
    /// Generates the run for a seed. `redb` selects the production store. It uses the cluster
    /// `other` as it is, or else the built-in cluster with generated settings.
    pub fn draw(seed: u64, profile: Profile, redb: bool, other: Option<Arc<Cluster>>) -> Self {
        let mut rng = Rng::stream(seed, Stream::Swarm);
        let faults = fault::draw(&mut rng, profile);
        let has = |fault| faults.contains(&fault);
        let lossy = has(Fault::Loss);
        let replaying = has(Fault::Duplicates);
        let clogged = has(Fault::Clog);
        let lossy_probes = if has(Fault::ProbeLoss) { rng.between(5, 80) } else { 0 };
        let params = Params {
            shape: shape(&mut rng, has(Fault::Observer)),
            cluster: other,
            weather: NetworkConditions::draw(&mut rng, lossy, replaying, clogged),
            pace: DiskLatency::draw(&mut rng, has(Fault::DiskStall)),
            probe_loss: u32::try_from(lossy_probes).unwrap_or(0),
            drift_ppm: if has(Fault::ClockRate) { 4_000 } else { 100 },
            replay: rng.chance(250),
            log_entries: usize::try_from(rng.between(8, 400)).unwrap_or(400),
            gateways: if rng.chance(300) { 2 } else { 1 },
            redb,
            ..Params::fair(seed)
        };
        let mut themes = Rng::stream(seed, Stream::Themes);
        let mut databases = Rng::stream(seed, Stream::Databases);
        let themed = profile == Profile::Swarm && params.cluster.is_none();
        let has_database = themed && databases.chance(database::SHARE);
        let theme =
            if themed && !has_database { Theme::draw(seed, &mut themes) } else { Theme::Mixed };
        let mut devices = Rng::stream(seed, Stream::Devices);
        let mut params = params;
        let leases = profile == Profile::Leases || theme == Theme::Leases;
        if leases && params.shape.exclusive.is_none() {
            params.shape.exclusive = Some(lease(&mut devices));
        }
        Self::with_devices(&mut params.shape, &mut devices);
        let mut carriers = Rng::stream(seed, Stream::Carriers);
        Self::with_carriers(&mut params.shape, &mut carriers);
        params.shape.rule = rule(&mut Rng::stream(seed, Stream::Rules));
        theme.settle(&mut params, &mut themes);
        if has_database {
            database::settle(&mut params.shape, &mut databases);
        }
        if profile == Profile::Swarm && theme.is_wide() && params.cluster.is_none() {
            spread_sites(&mut params, &mut Rng::stream(seed, Stream::Distance));
        }
        if themed {
            draw_features(&mut params.shape, seed, theme);
        }
        // Leases must hold even at the maximum clock drift.
        let at_bound = params.shape.exclusive.is_some() && rng.chance(300);
        let drift_ppm = if at_bound { AT_BOUND } else { params.drift_ppm };
        let params = Params { drift_ppm, ..params };
        let mut plan = Self {
            cluster: params.cluster(),
            params,
            faults,
            struck: 0,
            actions: Vec::new(),
            triggers: Vec::new(),
            reactions: Vec::new(),
            core: Vec::new(),
            dead: None,
        };
        // A database needs quiet periods, or it never has the guarantee that a failover needs.
        let calm = !theme.is_wide() || (has_database && databases.chance(650));
        if !calm || themes.chance(500) {
            plan.draw_faults(&mut Rng::stream(seed, Stream::Faults), calm);
        }
        plan.draw_theme(theme, &mut themes);
        if !calm {
            plan.draw_agents(&mut Rng::stream(seed, Stream::Agents));
            plan.draw_programs(&mut Rng::stream(seed, Stream::Programs));
            plan.draw_devices(&mut devices);
            plan.draw_carriers(&mut carriers);
        }
        if has_database {
            plan.draw_database(&mut databases);
        }
        plan.draw_paths(profile, &mut Rng::stream(seed, Stream::Paths));
        let replaces = profile == Profile::Swarm && plan.draw_upkeep(seed);
        plan.draw_rest(&mut rng, replaces);
        let operator = rng.chance(600) && (!calm || themes.chance(200));
        plan.draw_requests(&mut Rng::stream(seed, Stream::Requests), operator);
        if themed && theme == Theme::Mixed {
            plan.draw_users(Rng::stream(seed, Stream::Users));
        }
        if themed {
            plan.draw_on_top(seed, theme);
        }
        plan
    }

    /// Adds what goes with any theme. The reactions need all other operations, and do not take the
    /// scaling down of a standby for one.
    fn draw_on_top(&mut self, seed: u64, theme: Theme) {
        let mut rng = Rng::stream(seed, Stream::Reactions);
        if theme == Theme::Operations || rng.chance(reactions::SHARE) {
            self.draw_reactions(&mut rng);
        }
        self.draw_wake(&mut Rng::stream(seed, Stream::Wakings));
        if self.params.shape.receivers > 1 {
            self.draw_receivers(&mut Rng::stream(seed, Stream::Receivers));
        }
    }

    /// A run may replace controllers, restore or upgrade the cluster, or rotate its certificates.
    /// Some runs do several of these. Returns whether it replaces controllers.
    fn draw_upkeep(&mut self, seed: u64) -> bool {
        let replaces = self.draw_controllers(&mut Rng::stream(seed, Stream::Members));
        if !replaces && self.params.shape.database.is_none() {
            self.draw_lifecycle(&mut Rng::stream(seed, Stream::Lifecycle));
        }
        self.combine_upkeep(&mut Rng::stream(seed, Stream::Upkeep), replaces);
        replaces
    }

    /// Generates the general faults. With `calm` there are only a few, in addition to those of the
    /// run's theme, the situation that it focuses on.
    fn draw_faults(&mut self, rng: &mut Rng, calm: bool) {
        let is_network_fault = |fault: &Fault| fault.is_network_fault();
        let (lasting, kinds): (Vec<Fault>, Vec<Fault>) =
            self.faults.iter().partition(|f| is_network_fault(f));
        self.struck = lasting.len() as u64;
        let pause = rng.between(400 * MS, 4 * SECOND) + if calm { 6 * SECOND } else { 0 };
        let mut at = FAULTS_FROM + rng.below(2 * SECOND);
        while at < HEALED_AT - SECOND {
            let kind = *rng.pick(&kinds);
            self.strike(rng, kind, at);
            self.struck += 1;
            at += pause / 4 + rng.below(2 * pause);
        }
    }

    fn nodes(&self) -> usize {
        self.cluster.members.len()
    }

    fn put(&mut self, at: Micros, action: Action) {
        self.actions.push((at, action));
    }

    /// Generates the second phase, which heals a quorum and may leave one controller broken. A
    /// replacement needs all controllers.
    fn draw_rest(&mut self, rng: &mut Rng, replaces: bool) {
        let outside = rng.chance(500).then(|| rng.place(self.nodes()));
        // A cluster of one must keep its only controller.
        let outside = outside.filter(|_| self.nodes() > 1 && !replaces);
        self.core = (0..self.nodes()).filter(|node| Some(*node) != outside).collect();
        self.dead = rng.chance(600).then(|| rng.place(2));
        let at = HEALED_AT;
        self.put(at, Action::Heal);
        self.put(at, Action::Calm);
        for which in 0..self.params.gateways {
            self.put(at, Action::Gateway { which, up: true });
        }
        self.draw_rest_of_observers(rng, at);
        for plane in 0..2 {
            let dead = self.dead == Some(plane);
            let state = if dead { ServiceState::Dead } else { ServiceState::Up };
            self.put(at, Action::Plane { plane, service: None, state });
            self.put(at, Action::Room { plane, groups: None });
        }
        if let Some(node) = outside {
            self.leave_broken(rng, at + MS, node);
        }
        for node in self.core.clone() {
            self.put(at, Action::Start(ProcessSelector::Node(node)));
        }
        // Lift all freezes and exclusions, so that they cannot block the cluster. Repeat the
        // requests, because an election may take a while.
        let core = self.core.clone();
        for (n, node) in (0..3).flat_map(|_| &core).enumerate() {
            let who = ProcessSelector::Node(*node);
            let at = at + 3 * SECOND + n as u64 * 2 * SECOND;
            let thaw = ClientOperation::Freeze { groups: Vec::new(), on: false };
            self.put(at, Action::Ask { who, wish: thaw });
            for plane in self.cluster.planes.clone() {
                let operation = ClientOperation::Drain { plane: plane.name, on: false };
                self.put(at, Action::Ask { who, wish: operation });
            }
        }
    }

    /// Leaves a node permanently dead, partitioned, slow, or restarted on a corrupted disk.
    fn leave_broken(&mut self, rng: &mut Rng, at: Micros, node: usize) {
        let who = ProcessSelector::Node(node);
        let action = match rng.below(10) {
            // The node restarts on a corrupted disk, where its store may refuse to open. Only the
            // production store can be corrupted. If this happens early, the others face all later
            // faults without the node.
            6.. if self.params.redb => {
                let early = FAULTS_FROM + rng.below(HEALED_AT - FAULTS_FROM);
                let at = if rng.chance(500) { early } else { at };
                self.put(at, Action::DiskRots(who));
                return self.put(at, Action::Crash { who, down: Some(MS) });
            }
            0 => Action::Crash { who, down: None },
            1 | 6 => Action::CutOff { who, ways: Ways::In, span: None },
            2 | 7 => Action::CutOff { who, ways: Ways::Out, span: None },
            3 => Action::CutOff { who, ways: Ways::Both, span: None },
            _ => return self.leave_slow(rng, at, node),
        };
        self.put(at, action);
    }

    /// Restarts the observers. Two controllers and one observer are a quorum, so the second of two
    /// observers may stay down.
    fn draw_rest_of_observers(&mut self, rng: &mut Rng, at: Micros) {
        let count = self.cluster.observers.len();
        let away = count == 2 && self.nodes() == 3 && rng.chance(300);
        for nth in 0..count {
            let who = ProcessSelector::Observer(nth);
            if away && nth == 1 {
                self.put(at, Action::Crash { who, down: None });
            } else {
                self.put(at, Action::Start(who));
            }
        }
    }

    /// Returns the scenario, which must come to rest without any violation.
    pub fn scenario(self) -> Scenario {
        let mut scenario = Scenario {
            params: self.params,
            length: END,
            actions: self.actions,
            triggers: self.triggers,
            reactions: self.reactions,
            rest: Some(self.core),
            ..Scenario::default()
        };
        // Drop requests for groups that no configuration of this run has.
        keep_what_makes_sense(&mut scenario);
        scenario
    }
}

/// Adds distance between the sites in some runs. Their election timeouts and leases are then at
/// least the defaults.
fn spread_sites(params: &mut Params, rng: &mut Rng) {
    if !rng.chance(250) {
        return;
    }
    let sites: Vec<_> = params.cluster().members.values().map(|it| it.site.clone()).collect();
    params.distance = Distance::draw(rng, &sites);
    let shape = &mut params.shape;
    shape.election_max = shape.election_max.max(Duration::from_secs(1));
    shape.exclusive = shape.exclusive.map(|lease| lease.max(Duration::from_secs(5)));
}

/// Adds the settings that go with any theme.
fn draw_features(shape: &mut Shape, seed: u64, theme: Theme) {
    draw_split(shape, &mut Rng::stream(seed, Stream::Splits));
    let mut rng = Rng::stream(seed, Stream::Features);
    wake::settle(shape, if theme == Theme::Operations { 400 } else { 60 }, &mut rng);
    shape.receivers = if rng.chance(receivers::SHARE) { 2 } else { 1 };
}

/// Gives the first group a standing split in some runs. It returns soon enough to be seen again.
fn draw_split(shape: &mut Shape, rng: &mut Rng) {
    if shape.allows_split() && rng.chance(200) {
        shape.split = Some(*rng.pick(&[10, 30, 50, 80]));
        shape.failback = Some(Duration::from_millis(rng.between(1_000, 6_000)));
    }
}

/// Returns a random lease duration.
fn lease(rng: &mut Rng) -> Duration {
    Duration::from_millis(*rng.pick(&[1_000, 2_000, 4_000, 10_000]))
}

fn shape(rng: &mut Rng, observers: bool) -> Shape {
    let ms = Duration::from_millis;
    let budget = Budget::written(
        u32::try_from(rng.between(1, 3)).unwrap_or(1),
        Duration::from_secs(rng.between(5, 60)),
    );
    let flaps = FlapLimit {
        downs: u32::try_from(rng.between(2, 4)).unwrap_or(2),
        window: Duration::from_secs(rng.between(5, 30)),
    };
    let thresholds = u32::try_from(rng.between(1, 3)).unwrap_or(2);
    Shape {
        mode: if rng.chance(900) {
            Mode::Auto
        } else {
            *rng.pick(&[Mode::Ask, Mode::Ask, Mode::Observe])
        },
        dwell: ms(rng.between(0, 6_000)),
        budget: rng.chance(250).then_some(budget),
        flap_limit: rng.chance(250).then_some(flaps),
        interval: ms(*rng.pick(&[200, 500, 1_000])),
        fall_rise: (thresholds, thresholds),
        election_max: ms(*rng.pick(&[600, 1_000, 2_000])),
        two_groups: rng.chance(400),
        when_both_down: if rng.chance(150) { WhenBothDown::Refuse } else { WhenBothDown::Keep },
        observers: if observers { 1 + rng.place(2) } else { 0 },
        exclusive: rng.chance(300).then(|| lease(rng)),
        hooks: rng.chance(200),
        wake: None,
        keep: false,
        devices: false,
        carriers: false,
        failback: rng.chance(250).then(|| ms(rng.between(1_000, 12_000))),
        split: None,
        rule: None,
        arranged: arranged(rng),
        users: UserPolicy::default(),
        references: rng.chance(300),
        twins: false,
        database: None,
        receivers: 1,
        follower: false,
        many_groups: false,
        ways_in: false,
        all_gateways: false,
        journey: false,
    }
}

/// Enables optional policies in some runs.
fn arranged(rng: &mut Rng) -> OptionalPolicies {
    let ms = Duration::from_millis;
    OptionalPolicies {
        two_persons: rng.chance(60),
        license: rng.chance(40).then(|| ms(rng.between(5_000, 40_000))),
        abort: rng.chance(200).then(|| ms(rng.between(500, 5_000))),
        shared: rng.chance(150),
        drills: false,
        freezes: None,
    }
}

/// Returns a safety rule in some runs. It constrains where groups may be and how they move.
fn rule(rng: &mut Rng) -> Option<Rule> {
    let names = [["mail", "shop"], ["shop", "mail"]];
    let [one, other] = rng.pick(&names).map(|name| BTreeSet::from([group(name)]));
    let both = one.iter().chain(&other).cloned().collect();
    let (demand, of) = match rng.below(6) {
        0 => (Demand::AtLeast { count: 1 }, both),
        1 => (Demand::AtMost { count: 1, yields: one }, both),
        2 => (Demand::Gate { groups: one }, other),
        _ => return None,
    };
    Some(Rule { demand, of, on: None })
}
