//! Brings a split back after a failover or a drill, by a shift, once both planes have been healthy
//! for a while. A split that an operator ended stays ended.

use std::sync::Arc;
use std::time::Duration;

use biplane_model::{
    GroupName, LedgerTime, PlaneName, Reason, ReasonKind, SwitchoverId, Verdict, whole_ms,
};
use serde::{Deserialize, Serialize};

use crate::ledger::arbiter::way_back::Return;
use crate::ledger::shift::apply::begin_shift;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{AlarmKind, Applied, Evidence, RequestKey, Ruleset, ShiftCommand, limits};
use crate::shift::{self, Shift};
use crate::switchover::Origin;

/// The author that the record of a split's automatic return names.
pub const SPLIT: &str = "split";

/// The steps of the return, in percent of the returning plane's share. The whole share follows.
const STEPS: [u16; 2] = [10, 50];
/// The wait before the return is this many times as long as one of its steps.
const STEPS_IN_WAIT: u32 = 4;

/// The state of a split's return.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SplitReturn {
    /// Whether the split returns by itself.
    pub pending: bool,
    /// The time of the next attempt. It is set while both planes are healthy.
    pub due: Option<LedgerTime>,
    /// The number of returns in a row that were rolled back or did not last. Each doubles the wait.
    pub setbacks: u8,
    /// The plane that the last failover left.
    pub failed: Option<PlaneName>,
    /// When the split last came into force.
    pub restored: Option<LedgerTime>,
    /// The operator's switchover that ended the split. If it is rolled back, the split returns.
    pub ended_by: Option<SwitchoverId>,
}

/// A key type that grants write access to the field of `GroupState` that this module owns.
pub(crate) struct SplitKey(());

/// The condition that a pending split waits for.
pub(crate) enum SplitWait {
    /// Both planes must be healthy for this long.
    Health(Duration),
    /// The wait ends at this time.
    Until(LedgerTime),
    Blocked(Reason),
}

/// Returns whether Biplane started this shift by itself, to bring a split back.
pub(crate) fn is_automatic_return(shift: &Shift) -> bool {
    // A record from before ruleset 14 shows it only by its author.
    shift.origin.map_or_else(|| shift.to_split && shift.by == SPLIT, |it| it == Origin::SplitReturn)
}

fn change(ledger: &mut Ledger, group: &GroupName, how: impl FnOnce(&mut SplitReturn)) {
    if let Some(state) = ledger.groups.split_mut(group, SplitKey(())) {
        how(state.split.get_or_insert_default());
    }
    ledger.set_timers();
}

/// Cancels the return of the group's split, and forgets its setbacks.
pub(crate) fn cancel_return(ledger: &mut Ledger, group: &GroupName) {
    if ledger.split_return(group).is_some()
        && let Some(state) = ledger.groups.split_mut(group, SplitKey(()))
    {
        *state.split = None;
        ledger.set_timers();
    }
}

/// Makes the group's split return by itself, if it has one.
pub(crate) fn expect_return(ledger: &mut Ledger, group: &GroupName) {
    if ledger.has_split(group) {
        change(ledger, group, |it| (it.pending, it.due) = (true, None));
    }
}

/// Cancels the returns of the splits that the configuration no longer has.
pub(crate) fn forget_removed_splits(ledger: &mut Ledger) {
    for group in ledger.groups.select(|state| state.split.is_some()) {
        if !ledger.has_split(&group) {
            cancel_return(ledger, &group);
        }
    }
}

/// Decides whether the split returns. Call it before the group's switchover routes all users to
/// `plane`.
pub(crate) fn note_switchover(ledger: &mut Ledger, group: &GroupName, plane: &PlaneName) {
    let last = ledger.last_switchover(group).filter(|_| ledger.has_split(group)).cloned();
    let Some(last) = last else { return };
    let is_split = ledger.routes().get(group).is_some_and(|route| route.home.is_some());
    let is_undone = last.from == *plane;
    let is_wanted = |it: &SplitReturn| it.pending || it.ended_by == Some(last.id);
    if !is_split && !ledger.split_return(group).is_some_and(is_wanted) {
        return;
    }
    let is_drill = ledger.is_for_drill(&last);
    if !is_undone && !last.kind.by_ballots() && !is_drill {
        let ended = SplitReturn { ended_by: Some(last.id), ..SplitReturn::default() };
        return change(ledger, group, |it| *it = ended);
    }
    expect_return(ledger, group);
    if !is_undone && !is_drill {
        let now = ledger.time;
        change(ledger, group, |it| {
            let is_recent = it.restored.take().is_some_and(|at| now < at + limits::SPLIT_SETTLES);
            let is_same = it.failed.replace(last.from.clone()).as_ref() == Some(&last.from);
            it.setbacks = if is_recent && is_same { it.setbacks.saturating_add(1) } else { 0 };
        });
    }
}

/// Records the result of a shift that was to end at the split.
pub(crate) fn note_shift_end(ledger: &mut Ledger, shift: &Shift, verdict: Verdict) {
    let (group, now) = (&shift.group, ledger.time);
    if !ledger.has_split(group) {
        return;
    }
    match verdict {
        Verdict::Succeeded => {
            change(ledger, group, |it| {
                (it.pending, it.due, it.restored) = (false, None, Some(now))
            });
        }
        Verdict::Failed if is_automatic_return(shift) => {
            change(ledger, group, |it| it.setbacks = it.setbacks.saturating_add(1));
        }
        Verdict::Failed | Verdict::Interrupted | Verdict::Refused => {}
    }
}

/// Starts or cancels the wait of each pending split, and starts the returns that are due.
pub(crate) fn follow_splits(ledger: &mut Ledger, entry: &mut Entry) {
    for group in Arc::clone(ledger.settings.with_split()).iter() {
        let pending = ledger.split_return(group).filter(|it| it.pending);
        let Some(due) = pending.map(|it| it.due) else { continue };
        let now = ledger.time;
        let waits = ledger.is_healthy_on_both(group)
            && !ledger.shifts().live.contains_key(group)
            && ledger.site_drill().is_none();
        let next = match due {
            _ if !waits => None,
            // A drill left a healthy plane, so there is no recovery to wait for.
            None if is_back_from_drill(ledger, entry, group) => Some(now + limits::FAILBACK_LOOK),
            None => Some(now + ledger.split_delay(group)),
            Some(due) if now < due => Some(due),
            Some(_) if ledger.against_return(group).is_some() => Some(now + limits::FAILBACK_LOOK),
            Some(_) => {
                begin_return(ledger, entry, group);
                None
            }
        };
        if next != due {
            change(ledger, group, |it| it.due = next);
        }
    }
}

/// Returns whether a drill has finished with the group in this entry.
fn is_back_from_drill(ledger: &Ledger, entry: &Entry, group: &GroupName) -> bool {
    let has_ended =
        |it: &Applied| matches!(it, Applied::Drill(id) if ledger.site_drills().contains_key(id));
    let was_drilled =
        || ledger.last_switchover(group).is_some_and(|it| it.origin.is_some_and(Origin::is_drill));
    (entry.routed.contains(group) && ledger.drills().live.contains_key(group))
        || (was_drilled() && entry.applied.iter().any(has_ended))
}

/// Brings back the split that an evacuation has ended, without a wait.
pub(crate) fn return_now(ledger: &mut Ledger, group: &GroupName) {
    let now = ledger.time;
    change(ledger, group, |it| (it.pending, it.due) = (true, Some(now)));
}

fn begin_return(ledger: &mut Ledger, entry: &mut Entry, group: &GroupName) -> Option<()> {
    let to = ledger.settings.other_plane(&ledger.routes().get(group)?.plane)?;
    let share = u16::from(*ledger.settings.group(group)?.split.get(to)?);
    let steps =
        STEPS.into_iter().filter_map(|part| u8::try_from((share * part).div_ceil(100)).ok());
    let mut steps: Vec<u8> = steps.collect();
    steps.dedup();
    steps.push(shift::SPLIT_STEP);
    let bake = (ledger.healthy_time(group) / STEPS_IN_WAIT).min(shift::limits::BAKE);
    let command = ShiftCommand {
        request: RequestKey::OF_NO_CLIENT,
        by: SPLIT.to_owned(),
        group: group.clone(),
        steps,
        bake_ms: whole_ms(bake),
        answers: shift::limits::ANSWERS,
        admit_permille: None,
        trial: false,
        reason: String::new(),
    };
    begin_shift(ledger, entry, command, Origin::SplitReturn).ok().map(drop)
}

impl Ledger {
    pub(crate) fn has_split(&self, group: &GroupName) -> bool {
        self.settings.group(group).is_some_and(|settings| !settings.split.is_empty())
    }

    /// Returns whether `plane` had only the smaller share of the users before the group's last switchover.
    pub(crate) fn had_minor_share(&self, group: &GroupName, plane: &PlaneName) -> bool {
        let last = self.last_switchover(group).map(|it| it.id);
        let share = self.settings.group(group).and_then(|it| it.split.get(plane));
        share.is_some_and(|it| *it < 50)
            && self.split_return(group).is_some_and(|it| it.pending || it.ended_by == last)
    }

    fn split_return(&self, group: &GroupName) -> Option<&SplitReturn> {
        self.groups().get(group)?.split.as_deref()
    }

    fn is_healthy_on_both(&self, group: &GroupName) -> bool {
        (0..2).all(|plane| self.sum(group, plane, Evidence::Reports).good())
    }

    /// Returns how long both planes must be healthy before the first attempt.
    fn healthy_time(&self, group: &GroupName) -> Duration {
        let failback = self.settings.group(group).and_then(|settings| settings.policy.failback);
        failback.unwrap_or(limits::SPLIT_RETURNS_AFTER)
    }

    /// Returns how long both planes must be healthy before the next attempt.
    fn split_delay(&self, group: &GroupName) -> Duration {
        let setbacks = self.split_return(group).map_or(0, |it| it.setbacks);
        self.healthy_time(group) * (1 << setbacks.min(limits::SPLIT_DOUBLINGS))
    }

    /// Returns why the split cannot return now, although both planes are healthy.
    fn against_return(&self, group: &GroupName) -> Option<Reason> {
        let to = self.settings.other_plane(&self.routes().get(group)?.plane)?;
        let held = match self.next_return(&self.intent(group, to, Origin::SplitReturn)?, None) {
            Return::Go => None,
            Return::Wait(why) | Return::GiveUp(why) => Some(why),
        };
        let obstacles = self.against_shift(group, &shift::limits::STEPS);
        obstacles.into_iter().next().or(held).or_else(|| self.broken_path(group))
    }

    /// Returns the alarm which says that users cannot reach the plane without users.
    fn broken_path(&self, group: &GroupName) -> Option<Reason> {
        let text = &self.alarms_kept().about(AlarmKind::NotReady, group.as_str())?.condition.text;
        (self.has(Ruleset::V13) && text.mentions(ReasonKind::SplitNeedsPaths)).then(|| text.clone())
    }

    /// Returns what the group's split waits for, if it returns by itself.
    pub(crate) fn split_wait(&self, group: &GroupName) -> Option<SplitWait> {
        let pending = self.split_return(group).filter(|it| it.pending)?;
        Some(match pending.due {
            None => SplitWait::Health(self.split_delay(group)),
            Some(due) => {
                self.against_return(group).map_or(SplitWait::Until(due), SplitWait::Blocked)
            }
        })
    }
}
