//! An agent: holds the leases of exclusive groups for one plane's host, by hooks. It is a machine like the controllers are: time
//! and effects are values, the shell around it makes no choices, and the simulator runs it as the process does.
//!
//! It fences before it registers: whatever an earlier process left running is stopped first. It says that it has stopped when its
//! disk says so.

mod exchange;
mod held;
mod ready;
mod watch;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use exchange::AGAIN;
use held::Held;
use serde::{Deserialize, Serialize};
use watch::Watch;

use super::hold::{Phase, Right};
use super::renewal::{Answer, Holder, Refusal, Unwell};
use crate::domain::{Epoch, GroupName, Moment, PlaneName};
use crate::mutants::{self, Mutant};

pub use exchange::{AgentInput, AgentOutput, CheckRule, HookKind};

/// An agent that ends, and has stopped, says so for so long. Who was not told waits for the end of its lease.
const RESIGNING: Duration = Duration::from_secs(2);

/// What is asked of the controllers again and again until it is answered.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Asked {
    what: BTreeSet<GroupName>,
    again: Option<Moment>,
}

/// What it said of how its service runs.
#[derive(Clone, Copy, Debug)]
enum Heard {
    Started,
    Unwell,
}

/// The agent of one host.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Agent {
    holder: Holder,
    plane: PlaneName,
    /// How long the first fence may take: of terms nothing is known yet.
    patience: Duration,
    now: Moment,
    groups: BTreeMap<GroupName, Held>,
    registering: Asked,
    starting: Asked,
    ailing: Asked,
    returning: Asked,
    resigning: Asked,
    watch: Option<Watch>,
    leaves: bool,
    /// Since when it has stopped all, and only says so.
    still: Option<Moment>,
    #[serde(skip)]
    outputs: VecDeque<AgentOutput>,
}

impl Agent {
    /// A process that starts. `fenced`: what its disk has of fences, by group.
    pub fn new(
        holder: &Holder,
        plane: &PlaneName,
        fenced: BTreeMap<GroupName, Option<Epoch>>,
        patience: Duration,
        now: Moment,
    ) -> Self {
        let held = |(group, fenced): (GroupName, Option<Epoch>)| {
            let own = (holder.clone(), group.clone(), plane.clone());
            let fenced = fenced.filter(|_| !mutants::active(Mutant::M25FencesForgotten));
            (group, Held::new(own, patience, fenced))
        };
        let mut agent = Self {
            holder: holder.clone(),
            plane: plane.clone(),
            patience,
            now,
            groups: fenced.into_iter().map(held).collect(),
            registering: Asked::default(),
            starting: Asked::default(),
            ailing: Asked::default(),
            returning: Asked::default(),
            resigning: Asked::default(),
            watch: None,
            leaves: false,
            still: None,
            outputs: VecDeque::new(),
        };
        agent.turn();
        agent
    }

    /// It holds this group too from its next turn on, if it does not yet. Nothing was fenced of it here.
    pub fn take_up(&mut self, group: &GroupName) {
        let own = (self.holder.clone(), group.clone(), self.plane.clone());
        let patience = self.patience;
        self.groups.entry(group.clone()).or_insert_with(|| Held::new(own, patience, None));
    }

    /// Looks at what acts, for these groups.
    #[must_use]
    pub fn with_checks(mut self, rules: BTreeMap<GroupName, CheckRule>) -> Self {
        for (group, rule) in rules {
            if let Some(held) = self.groups.get_mut(&group) {
                held.check = Some(rule);
            }
        }
        self
    }

    /// Has a watchdog reset the host unless it goes on; `timeout` after it was set last it does.
    #[must_use]
    pub const fn with_watchdog(mut self, timeout: Duration) -> Self {
        self.watch = Some(Watch::new(timeout));
        self
    }

    /// Whether what acts for a group was well when it was looked at last; none before.
    pub fn is_well(&self, group: &GroupName) -> Option<bool> {
        self.groups.get(group).and_then(|held| held.is_well)
    }

    /// Whether the watchdog watches a group while it acts: its timeout must be shorter than the lease, and longer than the lease
    /// without the time to stop. None where there is no watchdog, or the terms are not known.
    pub fn is_watched(&self, group: &GroupName) -> Option<bool> {
        let entry = self.groups.get(group)?.entry.as_ref()?;
        self.watch.as_ref().map(|watch| watch.fits(entry))
    }

    /// The epoch up to which its disk has it that a group was fenced here, and the one at which the controllers say that its plane may
    /// act, where that is no newer: then it never will, for theirs is another log than the one that fenced.
    pub fn barred(&self, group: &GroupName) -> Option<(Epoch, Epoch)> {
        self.groups.get(group).and_then(|held| held.barred(&self.plane))
    }

    /// What it may do for a group now: asked at the point of use, with a clock that was just read.
    pub fn right(&self, group: &GroupName, now: Moment) -> Option<Right> {
        self.groups.get(group).and_then(|held| held.hold.right(now))
    }

    /// The plane on which its host stands.
    pub const fn plane(&self) -> &PlaneName {
        &self.plane
    }

    /// Where it stands with each group.
    pub fn phases(&self) -> impl Iterator<Item = (&GroupName, Phase)> {
        self.groups.iter().map(|(group, held)| (group, held.hold.phase()))
    }

    /// Whether the process may end: nothing runs for any group, and the controllers know it, or did not answer for long.
    pub fn is_over(&self) -> bool {
        let silent = self.still.is_some_and(|still| self.now >= still + RESIGNING);
        self.leaves && self.is_still() && (silent || self.to_resign().is_empty())
    }

    /// Whether nothing runs for any group.
    fn is_still(&self) -> bool {
        self.groups
            .values()
            .all(|held| held.hook.is_none() && held.hold.phase() == (Phase::Stopped {}))
    }

    /// The groups that it holds, or would.
    pub fn groups(&self) -> impl Iterator<Item = &GroupName> {
        self.groups.keys()
    }

    /// Takes one input, then runs one turn.
    ///
    /// # Panics
    /// When its clock goes back.
    pub fn handle(&mut self, now: Moment, input: AgentInput) {
        assert!(now >= self.now, "one process's clock never goes back");
        self.now = now;
        let granted = matches!(&input, AgentInput::Renewed(answers)
            if answers.iter().any(|answer| matches!(answer, Answer::Granted(_))));
        self.on_input(input);
        if let Some(watch) = &mut self.watch {
            watch.granted |= granted;
        }
        self.turn();
    }

    /// The next output; `None` after the `WaitUntil` that ends a turn.
    pub fn poll(&mut self) -> Option<AgentOutput> {
        self.outputs.pop_front()
    }

    fn on_input(&mut self, input: AgentInput) {
        match input {
            AgentInput::TimePassed => {}
            AgentInput::Followed(mut table) => {
                for (group, held) in &mut self.groups {
                    held.follow(table.remove(group), &self.plane, self.now);
                }
            }
            AgentInput::Registered { asked, refused } => {
                // Who was refused asks again after a while, and not at once.
                for group in asked.difference(&refused) {
                    if let Some(held) = self.groups.get_mut(group) {
                        held.take_seat();
                    }
                    self.registering.answered(group);
                }
            }
            AgentInput::Renewed(answers) => {
                for answer in answers {
                    self.on_answer(&answer);
                }
            }
            AgentInput::StartedTold { told, unseated } => {
                for (group, epoch) in told {
                    let held = self.heard_of(&group, unseated.contains(&group), Heard::Started);
                    if let Some(held) = held {
                        held.acts = held.acts.filter(|acts| *acts > epoch);
                    }
                }
            }
            AgentInput::UnwellTold { told, unseated } => {
                for (group, said) in told {
                    let held = self.heard_of(&group, unseated.contains(&group), Heard::Unwell);
                    if let Some(held) = held {
                        held.unwell = held.unwell.take().filter(|unwell| *unwell != said);
                    }
                }
            }
            AgentInput::Returned(fences) => {
                for (group, fence) in fences {
                    if let Some(held) = self.groups.get_mut(&group) {
                        held.hold.told(fence);
                        held.returned = held.returned.max(fence);
                        (held.seated, held.known) = (false, false);
                    }
                    self.returning.answered(&group);
                }
            }
            AgentInput::HookEnded { group, hook, well } => {
                let now = self.now;
                if let Some(held) = self.groups.get_mut(&group) {
                    held.hook_ended(hook, well, now);
                }
            }
            AgentInput::Resigned(groups) => {
                for group in groups {
                    if let Some(held) = self.groups.get_mut(&group) {
                        (held.seated, held.known) = (false, false);
                    }
                    self.resigning.answered(&group);
                }
            }
            AgentInput::Leave => {
                self.leaves = true;
                self.groups.values_mut().for_each(|held| held.hold.leave());
            }
            AgentInput::Kept { group, epoch } => {
                if let Some(held) = self.groups.get_mut(&group) {
                    held.kept = held.kept.max(Some(epoch));
                }
            }
        }
    }

    /// What it said of a group was answered: the group, if that was taken. Where it has no seat it says so once more when it has one.
    fn heard_of(&mut self, group: &GroupName, unseated: bool, what: Heard) -> Option<&mut Held> {
        match what {
            Heard::Started => self.starting.answered(group),
            Heard::Unwell => self.ailing.answered(group),
        }
        let held = self.groups.get_mut(group)?;
        held.seated &= !unseated;
        (!unseated).then_some(held)
    }

    fn on_answer(&mut self, answer: &Answer) {
        let (Answer::Granted(renewal) | Answer::Refused(renewal, _)) = answer;
        let Some(held) = self.groups.get_mut(&renewal.group) else { return };
        let active = held.entry.as_ref().and_then(|entry| entry.plane.as_ref());
        let stands_by = active != Some(&self.plane);
        if stands_by || matches!(answer, Answer::Granted(_)) {
            held.answered_at = self.now;
        }
        match answer {
            Answer::Granted(echo) => held.hold.granted(echo, self.now),
            Answer::Refused(_, Refusal::NotRegistered {}) => held.seated = false,
            // Whoever it follows may be behind.
            Answer::Refused(_, Refusal::Fenced { fence, epoch }) => {
                held.hold.fence(*epoch, *fence);
            }
            // The table says the same, and with what is to be done.
            Answer::Refused(..) => {}
        }
    }

    fn turn(&mut self) {
        let now = self.now;
        let mut renewals = Vec::new();
        for (group, held) in &mut self.groups {
            held.watch_deadline(group, now, &mut self.outputs);
            held.act(group, now, (self.patience, self.watch.as_ref()), &mut self.outputs);
            if let Some(renewal) = held.renewal(&self.plane, now) {
                renewals.push(renewal);
            }
        }
        if let Some(watch) = &mut self.watch {
            let watched = self.groups.values().filter(|held| held.watched).map(|held| &held.hold);
            watch.turn(watched, now, &mut self.outputs);
        }
        if !renewals.is_empty() {
            self.outputs.push_back(AgentOutput::Renew(renewals));
        }
        self.register();
        self.tell_started();
        self.tell_unwell();
        self.tell_returned();
        self.resign();
        let due = self.due();
        self.outputs.push_back(AgentOutput::WaitUntil(due));
    }

    fn register(&mut self) {
        let plane = &self.plane;
        let wants = |held: &Held| {
            let fenced = held.entry.as_ref().and_then(|entry| entry.fence.as_ref());
            !self.leaves
                && held.cleared
                && !held.seated
                && held.entry.is_some()
                && fenced.is_none_or(|fence| fence.plane != *plane)
        };
        let wanted = self.groups.iter().filter(|(_, held)| wants(held));
        let wanted: BTreeSet<GroupName> = wanted.map(|(group, _)| group.clone()).collect();
        if self.registering.is_due(&wanted, self.now) {
            for group in &wanted {
                // Whether or not it hears of it.
                self.groups.entry(group.clone()).and_modify(|held| held.known = true);
            }
            self.outputs.push_back(AgentOutput::Register(wanted));
        }
    }

    fn tell_started(&mut self) {
        let plane = &self.plane;
        let acts = self
            .groups
            .iter()
            .filter(|(_, held)| held.seated)
            .filter_map(|(group, held)| Some((group.clone(), (plane.clone(), held.acts?))));
        let acts: BTreeMap<GroupName, (PlaneName, Epoch)> = acts.collect();
        if self.starting.is_due(&acts.keys().cloned().collect(), self.now) {
            self.outputs.push_back(AgentOutput::Started(acts));
        }
    }

    fn tell_unwell(&mut self) {
        let seated = self.groups.iter().filter(|(_, held)| held.seated);
        let said = seated.filter_map(|(group, held)| Some((group.clone(), held.unwell.clone()?)));
        let said: BTreeMap<GroupName, Unwell> = said.collect();
        if self.ailing.is_due(&said.keys().cloned().collect(), self.now) {
            self.outputs.push_back(AgentOutput::Unwell(said));
        }
    }

    fn tell_returned(&mut self) {
        let fences = self.groups.iter_mut().filter_map(|(group, held)| {
            // Its disk must have it, or a process that follows could hold it again.
            let kept = held.kept >= held.hold.fenced();
            let free = kept && held.cleared && held.hook.is_none();
            if !free || held.hold.phase() != (Phase::Stopped {}) {
                return None;
            }
            Some((group.clone(), held.hold.owed()?))
        });
        let fences: BTreeMap<GroupName, u64> = fences.collect();
        if self.returning.is_due(&fences.keys().cloned().collect(), self.now) {
            self.outputs.push_back(AgentOutput::Return(fences));
        }
    }

    /// The groups in which it may have a seat, and needs none any more.
    fn to_resign(&self) -> BTreeSet<GroupName> {
        let free = |held: &Held| held.known && held.cleared && held.kept >= held.hold.fenced();
        self.groups.iter().filter(|(_, held)| free(held)).map(|(group, _)| group.clone()).collect()
    }

    fn resign(&mut self) {
        if !self.leaves || !self.is_still() {
            return;
        }
        self.still.get_or_insert(self.now);
        let wanted = self.to_resign();
        if self.resigning.is_due(&wanted, self.now) {
            self.outputs.push_back(AgentOutput::Resign(wanted));
        }
    }

    fn due(&self) -> Moment {
        let saying = [&self.registering, &self.starting, &self.ailing];
        let asked = [&self.returning, &self.resigning].into_iter().chain(saying);
        let asked = asked.filter_map(|asked| asked.again);
        let groups = self.groups.values().map(|held| held.due(&self.plane, self.now));
        groups.chain(asked).min().unwrap_or(Moment::NEVER)
    }
}

impl Asked {
    /// Whether this is to be asked now: because it is new, or because nobody has answered for a while.
    fn is_due(&mut self, wanted: &BTreeSet<GroupName>, now: Moment) -> bool {
        if wanted.is_empty() {
            *self = Self::default();
            return false;
        }
        let new = !wanted.is_subset(&self.what);
        if !new && self.again.is_some_and(|again| now < again) {
            return false;
        }
        self.what.clone_from(wanted);
        self.again = Some(now + AGAIN);
        true
    }

    fn answered(&mut self, group: &GroupName) {
        self.what.remove(group);
        if self.what.is_empty() {
            self.again = None;
        }
    }
}

#[cfg(test)]
mod tests;
