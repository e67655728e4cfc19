//! The clusters, operations and lasting faults that are combined. Each is a few lines of a scenario, with
//! `;` for the end of a line.

use crate::queue::{Micros, SECOND};

/// The kind of the first group, and the groups that meet it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Setup {
    Shared,
    Split,
    Exclusive,
    Database,
    Synchronous,
    Follower,
    Room,
    Many,
}

use Setup::{Database, Exclusive, Follower, Many, Room, Shared, Split, Synchronous};

pub(super) const SETUPS: &[Setup] =
    &[Shared, Split, Exclusive, Database, Synchronous, Follower, Room, Many];
const FEW: &[Setup] = &[Shared, Split, Exclusive, Database, Synchronous, Follower, Room];
const ONE_EACH: &[Setup] = &[Shared, Exclusive, Database];
const DATABASES: &[Setup] = &[Database, Synchronous, Follower];
const LEASED: &[Setup] = &[Exclusive, Database, Synchronous, Follower];
const UNLEASED: &[Setup] = &[Shared, Split, Room, Many];

impl Setup {
    pub(super) const fn lines(self) -> &'static str {
        match self {
            Shared => "cluster ways_in; world gateways 2",
            Split => "cluster split 10",
            Exclusive => "cluster exclusive 4s; cluster gateways hold leases; world gateways 2",
            Database => "cluster exclusive 4s; cluster database rejoin auto; world gateways 2",
            Synchronous => "cluster exclusive 4s; cluster database max_loss none rejoin auto",
            Follower => "cluster exclusive 4s; cluster database rejoin auto; cluster follower",
            Room => "cluster groups 2; cluster rule at_most 1 yields mail",
            Many => "cluster groups 12",
        }
    }
}

/// The party that decides on a failover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Decider {
    Quorum,
    /// A person approves each request after this time.
    Person(Micros),
    Nobody,
}

/// The late approval comes after several attempts to restart a database.
pub(super) const DECIDERS: [Decider; 4] =
    [Decider::Quorum, Decider::Person(SECOND), Decider::Person(35 * SECOND), Decider::Nobody];

/// A limit of the policy that the history of a case reaches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Limit {
    None,
    /// The budget allows one failover.
    Budget,
    /// The first group has flapped on the second plane.
    Flapped,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Operation {
    pub(super) name: &'static str,
    pub(super) setups: &'static [Setup],
    /// The scenario lines that the run and its twin share.
    pub(super) history: &'static str,
    /// The scenario lines of the optional operation, which the twin lacks.
    pub(super) optional: &'static str,
    pub(super) limit: Limit,
    /// The time from which faults are tried.
    pub(super) begins: Micros,
}

const fn operation(
    name: &'static str,
    setups: &'static [Setup],
    optional: &'static str,
) -> Operation {
    Operation { name, setups, history: "", optional, limit: Limit::None, begins: 8 * SECOND }
}

impl Operation {
    const fn after(self, history: &'static str, begins_s: u64) -> Self {
        Self { history, begins: begins_s * SECOND, ..self }
    }

    const fn reaching(self, limit: Limit) -> Self {
        Self { limit, ..self }
    }
}

const FLAPPED: &str = "cluster flap_limit 2 in 600s; at 3s service web on west dead; at 5s service web on west up; \
    at 7s service web on west dead; at 9s service web on west up";

#[rustfmt::skip]
pub(super) const OPERATIONS: &[Operation] = &[
    operation("nothing", SETUPS, ""),
    operation("nothing, after flapping", &[Room], "").after(FLAPPED, 12).reaching(Limit::Flapped),
    operation("failover", SETUPS, "").after("at 8s service web on east dead; on decided plus 1s service web on east up", 8),
    operation("failover that moves nobody", &[Shared], "").reaching(Limit::Budget).after(
        "cluster budget 1 in 3600s; at 8s plane east dead; on decided before 12s crash leader for 3s; \
         on decided before 12s plane west dead; at 13s plane east up; at 15s plane west up", 18),
    operation("aborted failover", DATABASES, "on switchover activating plus 1s ask leader abort")
        .after("at 8s database on east crashes for 3600s; on decided database on west starts-slowly for 8s", 8),
    operation("switch", FEW, "at 8s ask leader switch shop to west"),
    operation("forced switch", ONE_EACH, "at 8s ask leader switch shop to west forced"),
    operation("aborted switch", LEASED, "at 8s ask leader switch shop to west; on switchover fencing before 10s ask leader abort"),
    operation("paused switch", ONE_EACH, "at 8s ask leader switch shop to west; at 9s ask leader pause")
        .after("cluster hooks on; at 7s program before hangs; at 10s program before passes", 8),
    operation("proposed switch", ONE_EACH, "at 8s ask leader propose shop to west"),
    operation("switch to a slow standby", DATABASES, "at 8s ask leader switch shop to west")
        .after("at 8s database on west starts-slowly for 15s", 8),
    operation("drill", FEW, "at 8s ask leader drill shop for 10s"),
    operation("aborted drill", ONE_EACH, "at 8s ask leader drill shop for 60s; at 18s ask leader abort drill"),
    operation("outage drill", &[Shared, Split, Exclusive, Database], "at 8s ask leader drill shop outage for 10s"),
    operation("drill of the controllers", ONE_EACH, "at 8s ask leader drill shop controllers"),
    operation("site drill", &[Shared, Split, Exclusive, Database, Follower, Many], "at 8s ask leader drill site west for 10s"),
    operation("site drill of the larger plane", &[Split], "at 8s ask leader drill site east for 10s"),
    operation("site drill, after flapping", ONE_EACH, "at 12s ask leader drill site west for 10s").after(FLAPPED, 12).reaching(Limit::Flapped),
    operation("shift", &[Shared, Split, Room], "at 8s ask leader shift shop for 2s"),
    operation("paused shift", &[Shared], "at 8s ask leader shift shop for 5s; at 9s ask leader pause shift"),
    operation("evacuation", ONE_EACH, "at 8s ask leader evacuate east"),
    operation("watched evacuation and back", &[Shared, Split, Exclusive, Database, Follower, Room],
        "at 8s ask leader evacuate east watched; at 18s ask leader abort evacuation back"),
    operation("failback", FEW, "cluster failback 10s").after("at 8s service web on east dead; at 12s service web on east up", 18),
    operation("failback, with the budget used up", &[Shared, Split, Database], "cluster failback 10s")
        .after("cluster budget 1 in 3600s; at 8s service web on east dead; at 12s service web on east up", 18).reaching(Limit::Budget),
];

/// A fault of one plane that is never healed. In its actions, `$plane` is that plane and its controller,
/// `$other` the other one, and `$agent` each agent of the plane.
#[derive(Clone, Copy, Debug)]
pub(super) struct Fault {
    pub(super) setups: &'static [Setup],
    pub(super) actions: &'static str,
    /// The further time that the controllers may need.
    pub(super) slows_by: Micros,
    /// Whether they need it for each decision: once to ask a person, and again after the approval.
    pub(super) slows_each_decision: bool,
    /// The further time that the timers allow before it counts as a failure.
    found_after: Micros,
    pub(super) then: Stage,
}

/// The second stage of a fault.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stage {
    pub(super) after: Micros,
    actions: &'static str,
}

impl Fault {
    const fn then(self, after_s: u64, actions: &'static str) -> Self {
        Self { then: Stage { after: after_s * SECOND, actions }, ..self }
    }

    const fn found_after(self, seconds: u64) -> Self {
        Self { found_after: seconds * SECOND, ..self }
    }

    /// Returns the time by which it may prolong an interruption, beside a failover.
    pub(super) const fn further_time(&self) -> Micros {
        self.slows_by + self.found_after + self.then.after
    }

    /// Returns the planes to strike. A fault that names none, such as a gateway's, is the same for both.
    pub(super) fn planes(&self) -> std::ops::Range<usize> {
        0..if self.stages().any(|(_, action)| action.contains('$')) { 2 } else { 1 }
    }

    /// Returns each action with its delay.
    pub(super) fn stages(&self) -> impl Iterator<Item = (Micros, &'static str)> {
        let stages = [Stage { after: 0, actions: self.actions }, self.then];
        stages
            .into_iter()
            .flat_map(|stage| stage.actions.split_terminator(';').map(move |it| (stage.after, it)))
    }
}

/// The time after which a start makes its plane unhealthy: `lease.start`, and the check `agent-lasting`.
const START: Micros = 15 * SECOND;

const SITE_LOST: &str = "plane $plane hang; crash $plane; agent $agent host-dies for 3600s";

const fn fault(setups: &'static [Setup], actions: &'static str) -> Fault {
    Fault {
        setups,
        actions,
        slows_by: 0,
        slows_each_decision: false,
        found_after: 0,
        then: Stage { after: 0, actions: "" },
    }
}

#[rustfmt::skip]
pub(super) const FAULTS: &[Fault] = &[
    fault(SETUPS, "plane $plane dead"),
    fault(&[Shared, Room, Follower], "service pay on $plane hang"),
    fault(&[Shared], "path from dns to $plane blocked").found_after(5),
    fault(UNLEASED, "plane $plane hang; crash $plane"),
    fault(LEASED, SITE_LOST),
    fault(&[Exclusive], "plane $plane hang; cut off $plane; agent $agent is-cut-off for 3600s"),
    fault(&[Exclusive], "agent $agent hooks-hang for 3600s"),
    fault(&[Database, Synchronous], "plane $plane hang; cut off $plane; agent $agent is-cut-off for 3600s; \
        database on $plane cannot-replicate for 3600s"),
    fault(DATABASES, "database on $plane crashes for 3600s"),
    fault(&[Database], "database on $plane hangs for 3600s").found_after(10),
    Fault { slows_by: START, ..fault(&[Database, Synchronous], "database on $plane starts-slowly for 3600s") },
    Fault { slows_by: START, ..fault(&[Database], "database on $plane crashes for 1s; database on $plane starts-slowly for 3600s") },
    // The host returns after 5 s, and its agent then gives the server as long to start.
    fault(&[Database], "database on $plane crashes for 3600s; agent $agent host-dies for 5s").found_after(10),
    fault(&[Database, Synchronous], "database on $plane hangs for 3600s").then(7, SITE_LOST),
    fault(&[Database, Synchronous], "database on $plane crashes for 3600s").then(3, SITE_LOST),
    fault(&[Database], "database on $plane loses-peer for 3600s").then(12, SITE_LOST),
    fault(&[Database], "chore maintain").then(2, SITE_LOST),
    fault(&[Shared, Database], "gateway back down"),
    fault(&[Database], "gateway back down").then(0, SITE_LOST),
    fault(&[Exclusive], "gateway back host-dies for 3600s"),
    fault(&[Exclusive], "gateway back is-cut-off for 3600s").then(1, SITE_LOST),
    fault(ONE_EACH, "crash third"),
    fault(ONE_EACH, "cut $plane from $other"),
    fault(&[Database, Synchronous], "cut $plane from $other; database on $plane loses-peer for 3600s; \
        database on $plane cannot-replicate for 3600s"),
    Fault { slows_by: 45 * SECOND, slows_each_decision: true, ..fault(&[Shared], "plane $plane hang; crash $plane; disk of $other takes 2s; disk of third takes 2s") },
    Fault { slows_by: 20 * SECOND, slows_each_decision: true, ..fault(&[Database], "plane $plane hang; crash $plane; agent $agent host-dies for 3600s; \
        disk of $other takes 400ms; disk of third takes 400ms") },
];
