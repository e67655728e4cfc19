//! The abstract state of a moment: a set of facts, such as `switchover fencing` or `standby dead`.
//! It has no times, counters or ids, and names a plane only as the active one or the standby.

use std::collections::BTreeMap;

use biplane_kernel::ledger::{AskState, Evidence, FAILBACK, GroupState, Ledger, RULESET};
use biplane_kernel::switchover::State;
use biplane_model::{GroupName, labelled};

use crate::action::{Action, ProcessSelector};
use crate::cluster::{PLANES, group};
use crate::plane::ServiceState;
use crate::scenario::verb;
use crate::swarm::Disturbance;
use crate::workload::GROUP;
use crate::world::World;

labelled! {
    /// The subject of a fact.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Topic {
        /// A feature that the cluster uses, or an event in its past.
        Feature = "feature",
        Switchover = "switchover",
        Drill = "drill",
        SiteDrill = "site drill",
        Shift = "shift",
        Evacuation = "evacuation",
        Approval = "approval",
        Replacement = "replacement",
        Wait = "wait for",
        Claim = "test of",
        /// The kind of the running operation.
        Kind = "kind",
        /// The kind of reason with which the last operation ended.
        Outcome = "outcome",
        Lease = "lease",
        ActiveServer = "active server",
        StandbyServer = "standby server",
        Hold = "hold",
        Alarm = "alarm",
        Fault = "fault",
        ActiveFault = "active plane",
        StandbyFault = "standby plane",
        /// Not part of a state: the action with which the search went on from it.
        Action = "action",
    }
}

impl Topic {
    /// Returns whether the facts of this topic are steps of operations.
    pub(super) fn is_step(self) -> bool {
        (Self::Switchover..=Self::Claim).contains(&self)
    }

    /// Returns whether its facts decide what Biplane must do next.
    pub(super) fn is_situation(self) -> bool {
        self.is_inner() && self != Self::Outcome
    }

    /// Returns whether its facts are about Biplane's own state, and not about its surroundings.
    pub(super) fn is_inner(self) -> bool {
        (Self::Switchover..=Self::Hold).contains(&self)
    }
}

/// The wait for a confirmation round, which repeats while a failover is held.
const VOTES: &str = "votes";

/// The number of a fact, in the order in which a search has met them.
pub(super) type FactId = usize;

/// The facts that a search has met.
#[derive(Debug, Default)]
pub(super) struct Facts {
    ids: [BTreeMap<String, FactId>; Topic::ALL.len()],
    pub(super) all: Vec<(Topic, String)>,
}

impl Facts {
    pub(super) fn id(&mut self, topic: Topic, value: &str) -> FactId {
        let ids = &mut self.ids[topic as usize];
        if let Some(id) = ids.get(value) {
            return *id;
        }
        ids.insert(value.to_owned(), self.all.len());
        self.all.push((topic, value.to_owned()));
        self.all.len() - 1
    }

    pub(super) fn topic(&self, id: FactId) -> Topic {
        self.all[id].0
    }

    /// Returns whether a fact comes and goes by itself while nothing else changes.
    pub(super) fn is_transient(&self, id: FactId) -> bool {
        let (topic, value) = &self.all[id];
        *topic == Topic::Alarm || value == VOTES
    }

    /// Returns the state of the world, in ascending order.
    pub(super) fn state_of(&mut self, world: &World) -> Vec<FactId> {
        let (ledger, name) = (world.ledger(), group(GROUP));
        let Some((state, route)) = ledger.groups().get(&name).zip(ledger.routes().get(&name))
        else {
            return Vec::new();
        };
        let active = world.cluster().plane_index(&route.plane).unwrap_or(0);
        let mut reader = Reader {
            facts: self,
            found: Vec::new(),
            world,
            ledger: &ledger,
            name: &name,
            state,
            active,
        };
        reader.features();
        reader.operations();
        reader.roles();
        reader.holds();
        reader.surroundings();
        let mut found = reader.found;
        found.sort_unstable();
        found.dedup();
        found
    }
}

/// Collects the facts about the first group, which is the one that has all features.
struct Reader<'a> {
    facts: &'a mut Facts,
    found: Vec<FactId>,
    world: &'a World,
    ledger: &'a Ledger,
    name: &'a GroupName,
    state: &'a GroupState,
    active: usize,
}

impl Reader<'_> {
    fn add<'a>(&mut self, topic: Topic, values: impl IntoIterator<Item = &'a str>) {
        self.found.extend(values.into_iter().map(|value| self.facts.id(topic, value)));
    }

    fn add_marked(&mut self, topic: Topic, values: &[(&str, bool)]) {
        self.add(topic, values.iter().filter(|(_, is)| *is).map(|(value, _)| *value));
    }

    fn features(&mut self) {
        let (ledger, params) = (self.ledger, self.world.params());
        let Some((config, settings)) =
            ledger.config().and_then(|it| Some((it, it.groups.get(self.name)?)))
        else {
            return;
        };
        let policy = &settings.policy;
        let is_upgraded = params.old_version && ledger.ruleset() == RULESET;
        self.add_marked(
            Topic::Feature,
            &[
                ("exclusive", settings.exclusive.is_some()),
                ("database", settings.database.is_some()),
                ("devices", params.shape.devices),
                ("carriers", params.shape.carriers),
                ("keep", params.shape.keep),
                ("twins", params.shape.twins),
                ("hooks", params.shape.hooks),
                ("wake", settings.hooks.wake.is_some()),
                ("split", !settings.split.is_empty()),
                ("failback", policy.failback.is_some()),
                ("max_errors", policy.max_errors.is_some()),
                ("when_slow", policy.when_slow.is_some()),
                ("two_persons", settings.two_persons),
                ("license", policy.license.is_some()),
                ("budget", policy.budget.is_some()),
                ("flap_limit", policy.flap_limit.is_some()),
                ("rules", !config.rules.is_empty()),
                ("schedules", settings.drill.is_some() || !config.freezes.is_empty()),
                ("observers", !config.observers.is_empty()),
                ("reconfigured", ledger.config_version() > 1),
                ("restored", ledger.generation() > 1),
                ("old version", params.old_version && !is_upgraded),
                ("upgraded", is_upgraded),
            ],
        );
    }

    fn operations(&mut self) {
        let (ledger, state) = (self.ledger, self.state);
        let last = state.switchover.and_then(|id| ledger.switchovers().get(&id));
        let lacks_data =
            last.is_some_and(|it| it.state == State::Fencing && ledger.caught_up(it).is_err());
        if let Some(last) = last {
            self.add(Topic::Switchover, [last.state.as_str()]);
            self.add(
                Topic::Kind,
                [if last.by == FAILBACK { FAILBACK } else { last.kind.as_str() }],
            );
            self.add(Topic::Outcome, last.outcome.kind());
        }
        if let Some(drill) = ledger.drills().running_for(self.name) {
            self.add(Topic::Drill, [drill.state.as_str()]);
            self.add(Topic::Kind, [drill.kind.as_str()]);
        }
        if let Some(shift) = ledger.shifts().running_for(self.name) {
            self.add(Topic::Shift, [shift.state.as_str()]);
            self.add_marked(
                Topic::Kind,
                &[
                    ("trial", shift.relief.is_some()),
                    ("to split", shift.to_split),
                    ("half moved", shift.share() >= 50),
                    ("most moved", shift.share() > 80),
                ],
            );
        }
        self.add(Topic::SiteDrill, ledger.site_drill().map(|it| it.state.as_str()));
        self.add(Topic::Evacuation, ledger.evacuating().map(|_| "running"));
        self.add(Topic::Replacement, ledger.members().change.as_ref().map(|it| it.step.as_str()));
        self.add(
            Topic::Approval,
            ledger.asks().values().filter_map(|ask| match ask.state {
                AskState::Open {} if ask.proposes.is_some() => Some("proposed"),
                AskState::Open {} => Some("open"),
                AskState::Approved { .. } => Some("approved"),
                AskState::Denied { .. } if state.ask == Some(ask.id) => Some("denied"),
                _ => None,
            }),
        );
        self.add_marked(
            Topic::Wait,
            &[
                (VOTES, state.question.is_some()),
                ("data", lacks_data),
                ("waking", ledger.waking(self.name).is_some()),
                ("failback", state.home_well.is_some()),
                ("split", state.split.as_ref().is_some_and(|it| it.due.is_some())),
            ],
        );
        if let Some((forecast, would_move)) = self.world.tested_claim() {
            self.add(Topic::Claim, [if would_move { forecast.as_str() } else { "a refusal" }]);
        }
    }

    fn roles(&mut self) {
        let Some(lease) = self.ledger.tenure(self.name) else { return };
        let replication =
            self.ledger.database(self.name).and_then(|(_, it)| it.replication.as_ref());
        self.add_marked(
            Topic::Lease,
            &[
                ("revoked", lease.active().is_none()),
                ("uncertified", lease.awaits_certificate()),
                ("holder removed", lease.buried().next().is_some()),
                ("unused", !self.world.acts(self.name, self.active)),
                ("guarantee", replication.is_some_and(|it| it.report.guarantee.is_some())),
            ],
        );
        if let Some(database) = self.world.database() {
            self.add(Topic::ActiveServer, [database.servers[self.active].role.as_str()]);
            self.add(Topic::StandbyServer, [database.servers[1 - self.active].role.as_str()]);
        }
    }

    fn holds(&mut self) {
        let Some(facts) = self.ledger.facts(self.name, Evidence::Reports) else { return };
        let trial = self.state.trial.as_ref();
        self.add(Topic::Hold, [facts.mode().as_str()]);
        self.add_marked(
            Topic::Hold,
            &[
                ("split in force", self.ledger.is_split(self.name)),
                ("frozen", facts.frozen.is_some()),
                ("excluded", facts.target_drained.is_some()),
                ("flapping", facts.target_unstable),
                ("cooldown", facts.dwell_left_ms() > 0),
                ("budget", facts.budget_left_ms() > 0),
                ("data", facts.target_lacks_data.is_some()),
                ("shared dependency", facts.shared_down.is_some()),
                ("rule", !facts.rules.is_empty()),
                ("source unhealthy", !facts.source.good()),
                ("target unhealthy", !facts.target.good()),
                ("errors proven", facts.source.users_fail.is_some()),
                (
                    "trial watched",
                    trial.is_some_and(|it| it.switchover.is_some() && it.setback.is_none()),
                ),
                ("setback", trial.is_some_and(|it| it.setback.is_some())),
            ],
        );
    }

    fn surroundings(&mut self) {
        let (ledger, world) = (self.ledger, self.world);
        self.add(
            Topic::Alarm,
            ledger.alarms_kept().open.values().map(|it| it.condition.kind.as_str()),
        );
        for trouble in world.troubles().in_force() {
            let topic = match trouble.plane() {
                None => Topic::Fault,
                Some(plane) if plane == self.active => Topic::ActiveFault,
                Some(_) => Topic::StandbyFault,
            };
            self.add(topic, [trouble.name()]);
        }
    }
}

/// Returns the first line of a disturbance in a scenario, without its numbers and with the roles of its planes.
pub(super) fn kind_of(disturbance: &Disturbance, active: usize) -> String {
    let (_, action) = &disturbance[0];
    let line = match action {
        _ if disturbance.len() > 3 => {
            format!("several {}", verb::write(action).split(' ').next().unwrap_or_default())
        }
        Action::Agent { which, trouble, .. } => format!("agent {} {trouble}", PLANES[which % 2]),
        Action::Crash { who: ProcessSelector::Node(_), .. } => "crash".to_owned(),
        Action::Blind { plane, .. } => format!("blind {}", PLANES[*plane]),
        Action::Path { plane, state, .. } => format!("path {} {state}", PLANES[*plane]),
        Action::Plane { plane, state: ServiceState::Up, .. } => format!("{} up", PLANES[*plane]),
        Action::Plane { plane, .. } => format!("{} fails", PLANES[*plane]),
        Action::Ask { wish, .. } => {
            let line =
                verb::write(&Action::Ask { who: ProcessSelector::Leader, wish: wish.clone() });
            line.trim_start_matches("ask leader ")
                .split(" to ")
                .next()
                .unwrap_or_default()
                .to_owned()
        }
        Action::Database { .. }
        | Action::Program { .. }
        | Action::Users(_)
        | Action::Crash { .. } => verb::write(action),
        // The variants of the other faults would crowd out the actions that policies are about.
        _ => verb::write(action).split(' ').next().unwrap_or_default().to_owned(),
    };
    let words = line.split(' ');
    let words = words.filter(|word| !word.contains(|c: char| c.is_ascii_digit()) && *word != "for");
    let role = |word| match PLANES.iter().position(|it| *it == word) {
        Some(plane) if plane == active => "active",
        Some(_) => "standby",
        None => word,
    };
    words.take(4).map(role).collect::<Vec<_>>().join(" ")
}
