//! The `on` lines of a scenario: actions that wait for a change of state instead of a time.

use std::fmt;

use biplane_kernel::ledger::{Cluster, ReplacementStep};
use biplane_kernel::{drill, shift, switchover};

use super::verb;
use super::words::{micros, plane, time};
use crate::action::Action;
use crate::cluster::PLANES;
use crate::queue::Micros;
use crate::world::{Mark, Phase};

/// An occurrence that starts an action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trigger {
    /// A leader started a confirmation round.
    Question,
    /// A switchover began.
    Decided,
    /// A route changed.
    Routed,
    /// A process died.
    Crash,
    /// A node installs a snapshot.
    Snapshot,
    /// The replacement of a controller was accepted.
    Replacing,
    /// A new controller became a learner.
    Learner,
    /// Raft's joint membership of old and new voters began.
    Joint,
    /// The replacement of a controller ended.
    Replaced,
    /// A node became the leader of a new term.
    Elected,
    /// An exclusive group's service began to write on a plane.
    Writing,
    /// The new version's ruleset came into force.
    Upgraded,
    /// A long operation took this step.
    Entered(Phase),
}

impl Trigger {
    /// Returns every trigger.
    pub(super) fn all() -> impl Iterator<Item = Self> {
        use Phase::{Approved, Asked, Evacuating, Fenced, Restored, Waking, Woken};
        let phases = [Evacuating, Waking, Woken, Asked, Approved, Fenced, Restored]
            .into_iter()
            .chain(switchover::State::ALL.map(Phase::Switchover))
            .chain(drill::State::ALL.map(Phase::Drill))
            .chain(shift::State::ALL.map(Phase::Shift));
        [Self::Question, Self::Decided, Self::Routed, Self::Crash, Self::Snapshot]
            .into_iter()
            .chain([Self::Replacing, Self::Learner, Self::Joint, Self::Replaced])
            .chain([Self::Elected, Self::Writing, Self::Upgraded])
            .chain(phases.map(Self::Entered))
    }

    /// Returns whether `mark`, a recorded event of the run, is an occurrence of this trigger.
    pub const fn matches(self, mark: &Mark) -> bool {
        match (self, mark) {
            (Self::Entered(wanted), Mark::Entered(phase, _)) => wanted.is(*phase),
            (Self::Question, Mark::Question)
            | (Self::Decided, Mark::Decided(..))
            | (Self::Routed, Mark::Routed(..))
            | (Self::Crash, Mark::Crashed(_))
            | (Self::Snapshot, Mark::Snapshot(_))
            | (Self::Replacing, Mark::Replacing(ReplacementStep::Planned))
            | (Self::Learner, Mark::Replacing(ReplacementStep::Learner))
            | (Self::Joint, Mark::Replacing(ReplacementStep::Joint))
            | (Self::Replaced, Mark::Replaced(_))
            | (Self::Elected, Mark::Leader(_))
            | (Self::Writing, Mark::Acts(_, _, true))
            | (Self::Upgraded, Mark::Upgraded) => true,
            _ => false,
        }
    }

    /// Returns whether each occurrence names the plane that its operation leads to.
    pub(crate) const fn has_target(self) -> bool {
        match self {
            Self::Entered(phase) => !matches!(phase, Phase::Restored),
            Self::Decided | Self::Routed | Self::Writing => true,
            _ => false,
        }
    }
}

impl fmt::Display for Trigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Question => "question",
            Self::Decided => "decided",
            Self::Routed => "routed",
            Self::Crash => "crash",
            Self::Snapshot => "snapshot",
            Self::Replacing => "replacing",
            Self::Learner => "learner",
            Self::Joint => "joint",
            Self::Replaced => "replaced",
            Self::Elected => "elected",
            Self::Entered(Phase::Asked) => "asked",
            Self::Writing => "writing",
            Self::Upgraded => "upgraded",
            Self::Entered(Phase::Evacuating) => "evacuating",
            Self::Entered(Phase::Waking) => "waking",
            Self::Entered(Phase::Woken) => "woken",
            Self::Entered(Phase::Approved) => "approved",
            Self::Entered(Phase::Fenced) => "fenced",
            Self::Entered(Phase::Restored) => "restored",
            Self::Entered(Phase::Switchover(state)) => return write!(f, "switchover {state}"),
            Self::Entered(Phase::Drill(state)) => return write!(f, "drill {state}"),
            Self::Entered(Phase::Shift(state)) => return write!(f, "shift {state}"),
        })
    }
}

/// One `on` line. Its action runs once, at the first occurrence of the trigger that fits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reaction {
    pub trigger: Trigger,
    /// If set, only operations that lead to the plane with this index count.
    pub to: Option<usize>,
    /// Occurrences before this time do not count.
    pub after: Micros,
    /// Occurrences from this time on do not count.
    pub before: Micros,
    /// Time from the occurrence to the action.
    pub delay: Micros,
    pub action: Action,
}

impl Reaction {
    /// Returns a reaction that acts at once, at the first occurrence of the trigger.
    pub const fn new(trigger: Trigger, action: Action) -> Self {
        Self { trigger, to: None, after: 0, before: Micros::MAX, delay: 0, action }
    }

    /// Returns whether the line has nothing but a trigger and an action.
    pub(super) fn is_plain(&self) -> bool {
        *self == Self::new(self.trigger, self.action.clone())
    }

    /// Returns whether the reaction waits for this mark at this time.
    pub(super) fn awaits(&self, at: Micros, mark: &Mark, cluster: &Cluster) -> bool {
        (self.after..self.before).contains(&at)
            && self.trigger.matches(mark)
            && self.to.is_none_or(|to| mark.target(cluster) == Some(to))
    }

    /// Parses the words that follow `on`.
    pub(super) fn parse(words: &[&str]) -> Result<Self, String> {
        let (trigger, mut rest) = read_trigger(words)?;
        let mut reaction = Self::new(trigger, Action::Calm);
        let mut parts = Vec::new();
        while let [key @ ("to" | "after" | "before" | "plus"), value, later @ ..] = rest {
            if parts.contains(key) {
                return Err(format!("`{key}` appears twice"));
            }
            parts.push(*key);
            match *key {
                "to" => reaction.to = Some(plane(value)?),
                "after" => reaction.after = micros(value)?,
                "before" => reaction.before = micros(value)?,
                _ => reaction.delay = micros(value)?,
            }
            rest = later;
        }
        if reaction.to.is_some() && !trigger.has_target() {
            return Err(format!("`{trigger}` leads to no plane: leave `to` out"));
        }
        if reaction.after >= reaction.before {
            return Err("`after` is not before `before`: there is no such time".to_owned());
        }
        Ok(Self { action: verb::read(rest)?, ..reaction })
    }
}

/// Splits the trigger off the start of `words`.
fn read_trigger<'a, 'b>(words: &'a [&'b str]) -> Result<(Trigger, &'a [&'b str]), String> {
    let found = Trigger::all().find_map(|trigger| {
        let name = trigger.to_string();
        let (first, rest) = words.split_at_checked(name.split(' ').count())?;
        (first.join(" ") == name).then_some((trigger, rest))
    });
    found.ok_or_else(|| {
        let names: Vec<String> = Trigger::all().map(|trigger| trigger.to_string()).collect();
        format!(
            "`on {}`: write a moment, then what to do. Moments: {}",
            words.join(" "),
            names.join(", ")
        )
    })
}

impl fmt::Display for Reaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "on {}", self.trigger)?;
        if let Some(to) = self.to {
            write!(f, " to {}", PLANES[to])?;
        }
        let times = [
            ("after", self.after, 0),
            ("before", self.before, Micros::MAX),
            ("plus", self.delay, 0),
        ];
        for (key, value, _) in times.into_iter().filter(|(_, value, usual)| value != usual) {
            write!(f, " {key} {}", time(value))?;
        }
        write!(f, " {}", verb::write(&self.action))
    }
}
