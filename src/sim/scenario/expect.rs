//! The expectations of a scenario, which describes one simulated run: facts that must occur at some
//! time, hold at the end, or never occur.

use std::fmt;

use biplane_kernel::controller::View;
use biplane_kernel::health::Verdict as Health;
use biplane_kernel::ledger::Evidence;
use biplane_kernel::switchover::{Kind, State};
use biplane_model::{DatabaseRole, GroupName, PlaneName, ServiceName, Verdict, VerificationResult};

use super::words::{group, micros, plane, plane_name, service_name, time};
use crate::certificates::Step;
use crate::cluster::PLANES;
use crate::database::DatabaseFact;
use crate::queue::{MS, Micros, SECOND};
use crate::receivers;
use crate::rest::is_guaranteed;
use crate::world::{Mark, World};

/// The way in which a fact is expected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Claim {
    /// `must see`: the fact occurs at some time.
    See,
    /// `never`: the fact does not occur.
    Never,
    /// `must hold`: the fact is true at the end.
    Hold,
    /// `must hold not`: at the end the fact is true for no process, and at least one process runs.
    HoldNot,
}

/// An event or a state that an expectation refers to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fact {
    /// A switchover of this kind changed this group's route to this plane. `None` matches any.
    Switchover(Option<Kind>, Option<GroupName>, Option<PlaneName>),
    /// A switchover ended in this state.
    Ended(State),
    /// A verification had this result.
    Verification(VerificationResult),
    /// A leader held back a switchover.
    Held,
    /// A leader started a confirmation round.
    Question,
    /// Another node became the leader. The first leader does not count.
    LeaderChange,
    /// A switchover continued under another leader.
    Resumed,
    /// A process died.
    Crash,
    /// A controller was replaced.
    Replacement,
    /// The ruleset of the new version came into force.
    Upgrade,
    /// A step of `rotate-ca` was done.
    Rotation(Step),
    /// A controller from before a restore learned of the restore, and stopped.
    OldControllerStopped,
    /// The receiver with this index accepted a message about an alarm.
    Notified(usize),
    /// An approval request was made.
    Asked,
    /// An application's data store refused a write whose epoch was older than the newest one it had
    /// accepted.
    OldWrite,
    /// A drill ended with this result.
    Drill(Verdict),
    /// A gradual shift ended with this result.
    Shift(Verdict),
    /// A node publishes this plane as the group's route. At the end, every running node must.
    Shown(GroupName, PlaneName),
    /// Every running node sends this percentage of the group's users to the second plane. Checked
    /// only at the end.
    Split(GroupName, u8),
    /// A node publishes the verdict that the service is down on the plane. At the end, every
    /// running node must.
    Down(ServiceName, usize),
    /// A gateway sends the group to the plane. At the end, every gateway must.
    Gateway(GroupName, PlaneName),
    /// A resolver sends users of the group to the plane. At the end, every resolver must.
    Users(GroupName, PlaneName),
    /// An exclusive group's service writes on the plane (`true`), or does not (`false`).
    Acts(GroupName, PlaneName, bool),
    Database(DatabaseFact),
    /// Every running node reports that the group could fail over. Checked only at the end.
    Ready(GroupName),
    /// There is a leader. Checked only at the end.
    Leader,
}

/// One `must see`, `must hold` or `never` line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expectation {
    pub claim: Claim,
    pub fact: Fact,
    /// Occurrences before this time do not count.
    pub after: Micros,
    /// Occurrences from this time on do not count.
    pub before: Micros,
    text: String,
}

impl fmt::Display for Expectation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let claim = match self.claim {
            Claim::See => "must see",
            Claim::Never => "never",
            Claim::Hold => "must hold",
            Claim::HoldNot => "must hold not",
        };
        write!(f, "{claim} {}", self.text)?;
        if self.after > 0 {
            write!(f, " after {}", time(self.after))?;
        }
        if self.before < Micros::MAX {
            write!(f, " before {}", time(self.before))?;
        }
        Ok(())
    }
}

impl Expectation {
    pub(super) fn parse(words: &[&str]) -> Result<Self, String> {
        let (claim, words) = match words {
            ["must", "see", rest @ ..] => (Claim::See, rest),
            ["must", "hold", "not", rest @ ..] => (Claim::HoldNot, rest),
            ["must", "hold", rest @ ..] => (Claim::Hold, rest),
            ["never", rest @ ..] => (Claim::Never, rest),
            _ => return Err("write `must see`, `must hold` or `never`".to_owned()),
        };
        let mut after = 0;
        let mut before = Micros::MAX;
        let mut words = words;
        while let [rest @ .., when @ ("after" | "before"), time] = words {
            let is_bounded = if *when == "after" { after > 0 } else { before < Micros::MAX };
            if is_bounded {
                return Err(format!("`{when}` appears twice"));
            }
            if *when == "after" {
                after = micros(time)?;
            } else {
                before = micros(time)?;
            }
            words = rest;
        }
        let text = words.join(" ");
        let fact = fact(words)?;
        let in_the_end = matches!(claim, Claim::Hold | Claim::HoldNot);
        let state = matches!(
            fact,
            Fact::Shown(..)
                | Fact::Split(..)
                | Fact::Down(..)
                | Fact::Gateway(..)
                | Fact::Users(..)
                | Fact::Acts(..)
                | Fact::Ready(_)
                | Fact::Database(DatabaseFact::Role(..) | DatabaseFact::Guarantee)
                | Fact::Leader
        );
        if in_the_end && !state {
            return Err(format!("`{text}` happens, it does not hold: write `must see {text}`"));
        }
        if in_the_end && (after > 0 || before < Micros::MAX) {
            return Err(
                "`must hold` looks at the end: write it without `after` and `before`".to_owned()
            );
        }
        if !in_the_end && fact == Fact::Leader {
            return Err("write `must hold a leader`, or `must see leader change`".to_owned());
        }
        if !in_the_end && matches!(fact, Fact::Ready(_) | Fact::Split(..)) {
            return Err(format!("write `must hold {text}`, or `must hold not {text}`"));
        }
        Ok(Self { claim, fact, after, before, text })
    }

    /// Returns the opposite expectation.
    pub fn negated(&self) -> Self {
        let claim = match self.claim {
            Claim::See => Claim::Never,
            Claim::Never => Claim::See,
            Claim::Hold => Claim::HoldNot,
            Claim::HoldNot => Claim::Hold,
        };
        Self { claim, ..self.clone() }
    }

    /// Returns whether a finished run meets the expectation.
    pub fn met(&self, world: &World) -> bool {
        match self.claim {
            Claim::See => self.seen(world),
            Claim::Never => !self.seen(world),
            Claim::Hold => self.holds(world),
            Claim::HoldNot => self.holds_for_none(world),
        }
    }

    fn seen(&self, world: &World) -> bool {
        self.times(world).any(|at| (self.after..self.before).contains(&at))
    }

    /// Returns all times at which the fact occurred, ignoring `after` and `before`.
    fn times(&self, world: &World) -> impl Iterator<Item = Micros> {
        let marks = &world.watch().marks;
        let first_leader = marks.iter().position(|(_, mark)| matches!(mark, Mark::Leader(_)));
        let seen = move |number, mark: &Mark| {
            self.fact.is(mark) && (self.fact != Fact::LeaderChange || Some(number) != first_leader)
        };
        let marks = marks.iter().enumerate();
        marks.filter(move |(number, (_, mark))| seen(*number, mark)).map(|(_, (at, _))| *at)
    }

    /// Describes what happened instead, for an expectation that was not met.
    pub fn instead(&self, world: &World) -> String {
        let seconds = |at: Micros| format!("{}.{:03} s", at / SECOND, at % SECOND / MS);
        match self.claim {
            Claim::Hold => "it does not hold at the end".to_owned(),
            Claim::HoldNot => "at the end, a process still shows it, or no process runs".to_owned(),
            Claim::Never => {
                let within = |at: &Micros| (self.after..self.before).contains(at);
                let first = self.times(world).find(within);
                first.map_or_else(String::new, |at| format!("it was seen at {}", seconds(at)))
            }
            Claim::See => {
                let times: Vec<String> = self.times(world).take(3).map(seconds).collect();
                if times.is_empty() {
                    return "it was never seen".to_owned();
                }
                format!("it was seen at {}, and not in that time", times.join(", "))
            }
        }
    }

    /// Returns whether the fact is true for no process. Negating `holds` is too weak: it would pass
    /// while one last process still sends users to the plane.
    fn holds_for_none(&self, world: &World) -> bool {
        match &self.fact {
            Fact::Leader | Fact::Acts(..) | Fact::Database(DatabaseFact::Role(..)) => {
                !self.holds(world)
            }
            Fact::Database(DatabaseFact::Guarantee) => all_show(world, |view| !has_guarantee(view)),
            Fact::Ready(group) => all_show(world, |view| !is_ready(view, group)),
            Fact::Split(group, share) => all_show(world, |view| !has_split(view, group, *share)),
            Fact::Gateway(group, plane) => {
                let planes = world.gateways().iter().map(|gateway| gateway.plane(group));
                planes.clone().any(|on| on.is_some()) && planes.clone().all(|on| on != Some(plane))
            }
            Fact::Users(group, plane) => {
                let left = world.cluster().plane_index(plane);
                let sent = world.users(group, &[0, 1, 2]);
                !sent.is_empty() && sent.iter().all(|to| Some(*to) != left)
            }
            Fact::Shown(group, plane) => all_show(world, |view| {
                view.routes.get(group).is_none_or(|route| route.plane != *plane)
            }),
            Fact::Down(service, plane) => all_show(world, |view| {
                view.ledger.verdict(service, *plane, Evidence::Reports) != Health::Down
            }),
            _ => false,
        }
    }

    fn holds(&self, world: &World) -> bool {
        match &self.fact {
            Fact::Leader => world.leader().is_some(),
            Fact::Database(DatabaseFact::Role(plane, role)) => {
                world.database().is_some_and(|it| it.servers[*plane].role == *role)
            }
            Fact::Database(DatabaseFact::Guarantee) => all_show(world, has_guarantee),
            Fact::Ready(group) => all_show(world, |view| is_ready(view, group)),
            Fact::Split(group, share) => all_show(world, |view| has_split(view, group, *share)),
            Fact::Gateway(group, plane) => {
                world.gateways().iter().all(|gateway| gateway.plane(group) == Some(plane))
            }
            Fact::Users(group, plane) => {
                let wanted = world.cluster().plane_index(plane);
                let sent = world.users(group, &[0, 1, 2]);
                !sent.is_empty() && sent.iter().all(|to| Some(*to) == wanted)
            }
            Fact::Acts(group, plane, on) => {
                let plane = world.cluster().plane_index(plane);
                plane.is_some_and(|plane| world.acts(group, plane) == *on)
            }
            Fact::Shown(group, plane) => all_show(world, |view| {
                view.routes.get(group).is_some_and(|route| route.plane == *plane)
            }),
            Fact::Down(service, plane) => all_show(world, |view| {
                view.ledger.verdict(service, *plane, Evidence::Reports) == Health::Down
            }),
            _ => false,
        }
    }
}

fn has_guarantee(view: &View) -> bool {
    view.routes.keys().any(|group| is_guaranteed(view, group))
}

fn has_split(view: &View, group: &GroupName, share: u8) -> bool {
    let west = crate::cluster::plane(PLANES[1]);
    view.routes.get(group).is_some_and(|route| route.percent_on(&west) == share)
}

fn is_ready(view: &View, group: &GroupName) -> bool {
    view.group_readiness(view.made, group).is_some_and(|it| it.ready)
}

/// Returns whether at least one node runs, and the published state (view) of every running node
/// satisfies `shows`.
fn all_show(world: &World, shows: impl Fn(&View) -> bool) -> bool {
    let mut living =
        (0..world.cluster().members.len()).filter(|node| world.lives(*node)).peekable();
    living.peek().is_some() && living.all(|node| world.view(node).is_some_and(|view| shows(view)))
}

impl Fact {
    fn is(&self, mark: &Mark) -> bool {
        let any = |wanted: &Option<GroupName>, group: &GroupName| {
            wanted.as_ref().is_none_or(|wanted| wanted == group)
        };
        match (self, mark) {
            (Self::Switchover(kind, group, plane), Mark::Routed(of, by, to)) => {
                kind.is_none_or(|kind| kind == *by)
                    && any(group, of)
                    && plane.as_ref().is_none_or(|plane| plane == to)
            }
            (Self::Ended(wanted), Mark::Ended(_, state, _)) => wanted == state,
            (Self::Verification(wanted), Mark::Verification(_, result)) => wanted == result,
            (Self::Drill(wanted), Mark::Drilled(_, verdict, _))
            | (Self::Shift(wanted), Mark::Shifted(_, verdict, _)) => wanted == verdict,
            (Self::Database(wanted), Mark::Database(fact)) => wanted == fact,
            (Self::Notified(which), Mark::Notified(name)) => {
                receivers::NAMES[*which] == name.as_str()
            }
            (Self::Rotation(wanted), Mark::Rotated(step)) => wanted == step,
            (Self::Held, Mark::Held(_))
            | (Self::Question, Mark::Question)
            | (Self::LeaderChange, Mark::Leader(_))
            | (Self::Resumed, Mark::Resumed(_))
            | (Self::Asked, Mark::Asked(_))
            | (Self::Replacement, Mark::Replaced(_))
            | (Self::Upgrade, Mark::Upgraded)
            | (Self::OldControllerStopped, Mark::OldControllerStopped)
            | (Self::OldWrite, Mark::OldWrite(_))
            | (Self::Crash, Mark::Crashed(_)) => true,
            (Self::Shown(group, plane), Mark::Shown(_, of, on))
            | (Self::Gateway(group, plane), Mark::Gateway(of, on))
            | (Self::Users(group, plane), Mark::Users(of, on)) => group == of && plane == on,
            (Self::Acts(group, plane, acts), Mark::Acts(of, on, now)) => {
                group == of && plane == on && acts == now
            }
            (Self::Down(service, plane), Mark::Down(of, on)) => {
                service == of && PLANES[*plane] == on.as_str()
            }
            _ => false,
        }
    }
}

fn fact(words: &[&str]) -> Result<Fact, String> {
    Ok(match words {
        ["held", "decision"] => Fact::Held,
        ["question"] => Fact::Question,
        ["replacement"] => Fact::Replacement,
        ["new", "ruleset"] => Fact::Upgrade,
        ["rotate-ca", "prepare"] => Fact::Rotation(Step::Prepare),
        ["rotate-ca", "issue"] => Fact::Rotation(Step::Issue),
        ["rotate-ca", "finish"] => Fact::Rotation(Step::Finish),
        ["old", "controller", "stopped"] => Fact::OldControllerStopped,
        ["leader", "change"] => Fact::LeaderChange,
        ["resumed", "switchover"] => Fact::Resumed,
        ["crash"] => Fact::Crash,
        ["people", "asked"] => Fact::Asked,
        ["alarm", "at", name] => Fact::Notified(super::words::receiver(name)?),
        ["drill", "succeeded"] => Fact::Drill(Verdict::Succeeded),
        ["drill", "failed"] => Fact::Drill(Verdict::Failed),
        ["drill", "interrupted"] => Fact::Drill(Verdict::Interrupted),
        ["drill", "refused"] => Fact::Drill(Verdict::Refused),
        ["shift", "succeeded"] => Fact::Shift(Verdict::Succeeded),
        ["shift", "failed"] => Fact::Shift(Verdict::Failed),
        ["shift", "interrupted"] => Fact::Shift(Verdict::Interrupted),
        ["shift", "refused"] => Fact::Shift(Verdict::Refused),
        ["old", "write", "refused"] => Fact::OldWrite,
        ["a", "guarantee"] => Fact::Database(DatabaseFact::Guarantee),
        ["write", "lost"] => Fact::Database(DatabaseFact::WriteLost),
        ["fork", "discarded"] => Fact::Database(DatabaseFact::ForkDiscarded),
        ["database", role @ ("primary" | "standby" | "stopped" | "forked"), "on", at] => {
            let role = DatabaseRole::ALL.into_iter().find(|it| it.as_str() == *role);
            Fact::Database(DatabaseFact::Role(plane(at)?, role.unwrap_or_default()))
        }
        ["a", "leader"] => Fact::Leader,
        ["switchover", "done"] => Fact::Ended(State::Done),
        ["switchover", "verified"] => Fact::Verification(VerificationResult::Verified),
        ["switchover", "unverified"] => Fact::Verification(VerificationResult::Unverified),
        ["switchover", "broken"] => Fact::Verification(VerificationResult::Broken),
        [name, "split", share] => Fact::Split(group(name)?, super::words::number(share)?),
        [name, "ready"] => Fact::Ready(group(name)?),
        ["switchover", "undone"] => Fact::Ended(State::Undone),
        ["switchover", "stuck"] => Fact::Ended(State::Stuck),
        ["switchover", "overtaken"] => Fact::Ended(State::Overtaken),
        ["automatic", "switchover", rest @ ..] => switchover(Some(Kind::Automatic), rest)?,
        ["planned", "switchover", rest @ ..] => switchover(Some(Kind::Planned), rest)?,
        ["forced", "switchover", rest @ ..] => switchover(Some(Kind::Forced), rest)?,
        ["approved", "switchover", rest @ ..] => switchover(Some(Kind::Approved), rest)?,
        ["switchover", rest @ ..] => switchover(None, rest)?,
        ["gateway", name, "on", plane] => Fact::Gateway(group(name)?, plane_name(plane)?),
        ["users", "of", name, "on", plane] => Fact::Users(group(name)?, plane_name(plane)?),
        [name, "acts", "on", plane] => Fact::Acts(group(name)?, plane_name(plane)?, true),
        [name, "rests", "on", plane] => Fact::Acts(group(name)?, plane_name(plane)?, false),
        [name, "down", "on", at] => Fact::Down(service_name(name)?, plane(at)?),
        [name, "on", plane] => Fact::Shown(group(name)?, plane_name(plane)?),
        _ => {
            return Err(format!(
                "`{}` cannot be seen: write [automatic|planned|forced|approved] switchover [of GROUP] [to PLANE], \
                 switchover done|undone|stuck|overtaken|verified|unverified|broken, GROUP ready, GROUP split PERCENT, held decision, question, leader change, resumed \
                 switchover, people asked, alarm at people|pager, replacement, new ruleset, rotate-ca prepare|issue|finish, old controller stopped, old write refused, drill or shift succeeded|failed|interrupted|refused, crash, GROUP on PLANE, GROUP acts|rests on PLANE, SERVICE down on PLANE, gateway GROUP on PLANE, users of GROUP on PLANE, \
                 database primary|standby|stopped|forked on PLANE, a guarantee, write lost, fork discarded or a leader",
                words.join(" ")
            ));
        }
    })
}

fn switchover(kind: Option<Kind>, words: &[&str]) -> Result<Fact, String> {
    let (of, to) = match words {
        [] => (None, None),
        ["of", name] => (Some(group(name)?), None),
        ["to", plane] => (None, Some(plane_name(plane)?)),
        ["of", name, "to", plane] => (Some(group(name)?), Some(plane_name(plane)?)),
        _ => return Err(format!("`{}`: write [of GROUP] [to PLANE]", words.join(" "))),
    };
    Ok(Fact::Switchover(kind, of, to))
}
