//! What a drawn run is about. Where everything may happen, what has to happen together seldom does. So most runs have one subject: a
//! cluster in which it can go wrong, few other troubles, and the situation itself, again and again.

mod leases;
mod moves;
mod people;

use std::time::Duration;

use biplane_kernel::domain::{GroupName, PlaneName};
use biplane_kernel::ledger::Cluster;

use super::devices::forced_switch;
use super::{HEALED_AT, Plan};
use crate::action::{Action, Who};
use crate::client::Wish;
use crate::cluster::{Shape, group};
use crate::disk::Pace;
use crate::network::Weather;
use crate::queue::{MS, Micros, SECOND};
use crate::rng::Rng;
use crate::world::Params;

/// The cluster has a leader and its settings.
const FROM: Micros = 4 * SECOND;

/// The subject of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Theme {
    /// Everything, as it comes.
    Mixed,
    /// Leases, with every trouble of whoever holds them.
    Leases,
    /// A holder's seat is taken away, it hears nothing of that, and long afterwards its plane is fenced.
    Removed,
    /// All start anew while a fence stands that their snapshots know of.
    Restarted,
    /// Two processes have one holder's name.
    Twins,
    /// A fence is slow to commit while leases are still granted, or the plane that it should open fails meanwhile.
    SlowFence,
    /// People freeze, drain and configure while something is decided.
    Around,
    /// What was refused comes again when nothing speaks against it any more.
    Repeated,
    /// Drills that get far.
    Drills,
    /// Drills that take too long.
    Late,
    /// Shifts that get far.
    Shifts,
    /// Two persons have to want a switch.
    Persons,
    /// The quorum needs a licence.
    Licensed,
    /// What is due by the calendar.
    Calendar,
    /// People pause a switchover, and do more to it.
    Steps,
    /// The front door, gateways and the way back.
    Doors,
    /// A plane is left by all.
    Evacuated,
    /// A safety rule in an outage.
    Ruled,
    /// What both planes use is down.
    Shared,
    /// An observer that reaches nobody outside of its site.
    Isolated,
    /// Programs that come after a switchover, and alarms, when leaders die.
    Told,
}

impl Theme {
    /// As often as they stand here.
    const DRAWN: [Self; 35] = [
        Self::Mixed,
        Self::Mixed,
        Self::Mixed,
        Self::Mixed,
        Self::Mixed,
        Self::Mixed,
        Self::Mixed,
        Self::Mixed,
        Self::Leases,
        Self::Leases,
        Self::Leases,
        Self::Leases,
        Self::Leases,
        Self::Removed,
        Self::Restarted,
        Self::Twins,
        Self::Twins,
        Self::SlowFence,
        Self::Around,
        Self::Repeated,
        Self::Drills,
        Self::Late,
        Self::Shifts,
        Self::Persons,
        Self::Licensed,
        Self::Calendar,
        Self::Calendar,
        Self::Steps,
        Self::Doors,
        Self::Evacuated,
        Self::Ruled,
        Self::Shared,
        Self::Isolated,
        Self::Told,
        Self::Told,
    ];

    pub(super) fn draw(rng: &mut Rng) -> Self {
        *rng.pick(&Self::DRAWN)
    }

    /// Whether the run is drawn as if there were no subjects, or nearly so.
    pub(super) const fn is_wide(self) -> bool {
        matches!(self, Self::Mixed | Self::Leases)
    }

    /// A cluster and a world in which nothing else is in the way.
    pub(super) fn settle(self, params: &mut Params, rng: &mut Rng) {
        if self.is_wide() {
            return;
        }
        let drawn = std::mem::take(&mut params.shape);
        params.shape = Shape {
            dwell: Duration::from_millis(rng.between(0, 1_000)),
            interval: drawn.interval,
            fall_rise: drawn.fall_rise,
            election_max: drawn.election_max,
            ..Shape::default()
        };
        if rng.chance(700) {
            (params.weather, params.pace) = (Weather::FAIR, Pace::FAIR);
            params.probe_loss = 0;
        }
        match self {
            Self::Removed | Self::Restarted | Self::Twins | Self::SlowFence => {
                self.settle_leases(params, rng)
            }
            Self::Drills
            | Self::Late
            | Self::Shifts
            | Self::Persons
            | Self::Licensed
            | Self::Calendar
            | Self::Steps => self.settle_people(params, rng),
            Self::Mixed
            | Self::Leases
            | Self::Around
            | Self::Repeated
            | Self::Doors
            | Self::Evacuated
            | Self::Ruled
            | Self::Shared
            | Self::Isolated
            | Self::Told => self.settle_moves(params, rng),
        }
    }
}

impl Plan {
    /// Adds the actions of a theme.
    pub(super) fn draw_theme(&mut self, theme: Theme, rng: &mut Rng) {
        let mut script =
            Script { params: &self.params, cluster: &self.cluster, actions: Vec::new(), struck: 0 };
        script.draw(theme, rng);
        self.struck += script.struck;
        self.actions.extend(script.actions);
    }
}

/// The actions that a theme draws for one run.
struct Script<'a> {
    params: &'a Params,
    cluster: &'a Cluster,
    actions: Vec<(Micros, Action)>,
    /// How often the theme's situation was drawn.
    struck: u64,
}

impl Script<'_> {
    /// The situation, again and again.
    fn draw(&mut self, theme: Theme, rng: &mut Rng) {
        let mut at = FROM + rng.below(2 * SECOND);
        while !theme.is_wide() && at + 4 * SECOND < HEALED_AT {
            at += match theme {
                Theme::Mixed | Theme::Leases => return,
                Theme::Removed => self.strike_removed(rng, at),
                Theme::Restarted => self.strike_restarted(rng, at),
                Theme::Twins => self.strike_twins(rng, at),
                Theme::SlowFence => self.strike_slow_fence(rng, at),
                Theme::Around => self.strike_around(rng, at),
                Theme::Repeated => self.strike_repeated(rng, at),
                Theme::Drills => self.strike_drill(rng, at),
                Theme::Late => self.strike_too_late(rng, at),
                Theme::Shifts => self.strike_shift(rng, at),
                Theme::Persons => self.strike_persons(rng, at),
                Theme::Licensed => self.strike_licensed(rng, at),
                Theme::Calendar => self.strike_calendar(rng, at),
                Theme::Steps => self.strike_steps(rng, at),
                Theme::Doors => self.strike_doors(rng, at),
                Theme::Evacuated => self.strike_evacuated(rng, at),
                Theme::Ruled => self.strike_ruled(rng, at),
                Theme::Shared => self.strike_shared(rng, at),
                Theme::Isolated => self.strike_isolated(rng, at),
                Theme::Told => self.strike_told(rng, at),
            };
            self.struck += 1;
        }
    }

    fn put(&mut self, at: Micros, action: Action) {
        self.actions.push((at, action));
    }

    fn fence(&mut self, at: Micros, group: &GroupName) {
        self.put(at, forced_switch(group));
    }

    /// A request, as long as there are any.
    fn ask(&mut self, at: Micros, who: Who, wish: Wish) {
        if at < HEALED_AT {
            self.put(at, Action::Ask { who, wish });
        }
    }

    fn ask_leader(&mut self, at: Micros, wish: Wish) {
        self.ask(at, Who::Leader, wish);
    }

    /// A planned switch of the first group to the other plane.
    fn switch(&mut self, at: Micros) {
        let (group, to) = (group("shop"), None);
        self.ask_leader(at, Wish::Switch { group, to, forced: false, loss: None });
    }

    fn plane_name(&self, plane: usize) -> PlaneName {
        self.cluster.planes[plane].name.clone()
    }

    /// A process dies, and is back soon.
    fn kill(&mut self, rng: &mut Rng, at: Micros, who: Who) {
        let down = rng.between(5 * MS, 600 * MS);
        self.put(at, Action::Crash { who, down: Some(down) });
    }
}
