//! Turns the state of a backup into the first state of a new cluster.
//!
//! A lineage identifies one history of the log. Each restore begins a new one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{
    Collect as _, Epoch, GroupName, Lineage, MemberId, MemberName, PlaneName, RESTORE_GAP, Route,
    Verdict, WallTime, reasons,
};

use super::record::{Restored, TOKENS_RESTORED};
use crate::ledger::access::token::AccessStore;
use crate::ledger::alarm::apply::update_alarms;
use crate::ledger::approval::apply::{close_request, unlink_request};
use crate::ledger::author::{OperatorChange, shortened};
use crate::ledger::drill::apply::end_drill;
use crate::ledger::evacuation::apply::{abort_evacuation, follow_evacuation};
use crate::ledger::evacuation::back::end_way_back;
use crate::ledger::freeze::apply::freeze;
use crate::ledger::lease::restore::close_leases;
use crate::ledger::member::state::MemberStore;
use crate::ledger::outage::faults;
use crate::ledger::rewind::end_rewinds;
use crate::ledger::round::apply::close_rounds;
use crate::ledger::round::state::VoteStore;
use crate::ledger::shift::apply::end_shift;
use crate::ledger::split::comeback::expect_return;
use crate::ledger::standby::apply::end_site_drill_now;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::switchover::restore::end_switchovers;
use crate::ledger::{
    AbortEvacuationCommand, AlarmKind, AskState, AuditRecord, Cluster, Condition, EventKind,
    GroupState, KeptConfig, Member, PREVIOUS_RULESET, RULESET, RequestKey, Ruleset, limits,
};

/// Amount by which a restore advances DNS serials for each generation.
const SERIAL_GAP: u32 = 1 << 20;
/// Number of controller ids that are reserved for each generation.
const IDS_OF_GENERATION: u64 = 1_000;
/// The author of the freeze, and of everything else that a restore does to groups.
const RESTORE: &str = "restore";

/// The parameters of a restore.
#[derive(Clone, Debug)]
pub struct Restore {
    /// The new lineage. Its generation must be above that of the backup, and of every earlier
    /// restore of this cluster.
    pub lineage: Lineage,
    /// The cluster's name. Only the rehearsal of a restore changes it.
    pub name: MemberName,
    /// The new controllers, with ids from [`first_member_id`] on.
    pub members: BTreeMap<MemberId, Member>,
    /// The text of the cluster file with this name and these controllers.
    pub text: String,
    /// Overrides of the active plane, by group. Other groups keep their plane from the backup.
    pub routes: BTreeMap<GroupName, PlaneName>,
    /// Whether to keep the backup's ruleset even if this version only replays it. This is for a
    /// downgrade.
    pub keep_ruleset: bool,
    /// The current wall-clock time.
    pub at: WallTime,
    pub by: String,
    pub reason: String,
}

/// The reason a backup cannot be restored.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RestoreError {
    /// The backup has no configuration.
    #[error("the backup has no configuration")]
    NotConfigured,
    /// The backup's ruleset is newer than this version supports.
    #[error("the backup has ruleset {0}, and this version knows up to {RULESET}")]
    Ruleset(u32),
    /// The new generation is not above the backup's, or is too far above it.
    #[error("generation {0} cannot follow generation {1} of the backup")]
    Generation(u32, u32),
    /// A controller has an id that the old cluster may have used.
    #[error("the controller id {0} is not new")]
    OldId(MemberId),
    /// A route names an unknown group.
    #[error("the backup has no group `{0}`")]
    NoSuchGroup(GroupName),
    /// A route names an unknown plane.
    #[error("the backup has no plane `{0}`")]
    NoSuchPlane(PlaneName),
}

/// Returns the lowest controller id for a restore as `generation`, such as 2001 for generation 2.
/// The old cluster cannot have reached that id.
pub fn first_member_id(backup: &Ledger, generation: u32) -> MemberId {
    let ids = backup.config().into_iter().flat_map(|config| config.all_observers());
    if mutants::active(Mutant::M96RestoreKeepsIds) {
        return ids.map(|(id, ..)| id).min().unwrap_or(MemberId(1));
    }
    let spent = backup.config().map(|config| backup.members().highest_id(config));
    let highest = ids.map(|(id, ..)| id).chain(spent).max().map_or(0, |id| id.0);
    let steps = u64::from(generation.saturating_sub(backup.generation()));
    let block = (highest / IDS_OF_GENERATION + steps).max(generation.into());
    MemberId(block * IDS_OF_GENERATION + 1)
}

impl Restore {
    /// Returns the first state of the new cluster, and the record that continues the audit chain.
    /// Every group is frozen, no operation is in progress, and every exclusive group is fenced.
    ///
    /// # Errors
    /// If the parameters do not fit the backup.
    pub fn apply(&self, backup: &Ledger) -> Result<(Ledger, AuditRecord), RestoreError> {
        let (config, steps) = self.check(backup)?;
        let mut ledger = backup.clone();
        ledger.index += u64::from(steps) * RESTORE_GAP;
        ledger.term += u64::from(steps);
        ledger.wall = ledger.wall.max(self.at);
        if !self.keep_ruleset {
            ledger.ruleset = ledger.ruleset.max(PREVIOUS_RULESET);
        }
        let index = ledger.index;
        let term = ledger.term;
        let generation = self.lineage.generation();
        let entry = &mut Entry { index, term, ..Entry::default() };
        let restored = self.record(backup, config, index);
        let data = restored.audit_entry(ledger.time);
        ledger.audit.chain(index, term, &data);
        let text =
            reasons::cluster_restored(&generation, &backup.index, &self.by, &restored.reason);
        ledger.emit(entry, EventKind::Configured, None, text.clone());
        end_rewinds(&mut ledger, entry, backup.jump_ms(backup.time, self.at));

        let name = self.name.clone();
        let members = self.members.clone();
        let by = self.by.as_str().into();
        let reason = ledger.bounded(text);
        let kept = KeptConfig { text: self.text.clone(), by, reason, at: ledger.wall };
        ledger.settings.replace_controllers(Cluster { name, members, ..config.clone() }, kept);
        ledger.routing.begin_generation(generation, index, steps * SERIAL_GAP);
        self.route(&mut ledger, backup);
        end_operations(&mut ledger, entry);
        forget_controllers(&mut ledger, entry);
        freeze_all(&mut ledger, entry);
        close_leases(&mut ledger, entry, RESTORE);
        if ledger.has(Ruleset::V9) {
            ledger.routing.note_restore(restored);
            let kind = AlarmKind::Restore;
            let subject = TOKENS_RESTORED.to_owned();
            let text = reasons::tokens_restored();
            let tokens = Condition { kind, subject, group: None, plane: None, text };
            update_alarms(&mut ledger, entry, vec![tokens], Vec::new());
        }
        ledger.set_timers();
        let before = Arc::clone(&backup.audit.head);
        let head = Arc::clone(&ledger.audit.head);
        Ok((ledger, AuditRecord { index, term, before, head, data: data.into() }))
    }

    /// Validates the parameters. Returns the backup's configuration, and the number of generations
    /// to advance.
    fn check<'a>(&self, backup: &'a Ledger) -> Result<(&'a Cluster, u32), RestoreError> {
        let config = backup.config().ok_or(RestoreError::NotConfigured)?;
        if backup.ruleset() > RULESET {
            return Err(RestoreError::Ruleset(backup.ruleset()));
        }
        let new = self.lineage.generation();
        let old = backup.generation();
        let steps = new.saturating_sub(old);
        if !(1..=limits::GENERATIONS_SKIPPED).contains(&steps) {
            return Err(RestoreError::Generation(new, old));
        }
        let first = first_member_id(backup, new);
        if let Some(id) = self.members.keys().find(|id| **id < first) {
            return Err(RestoreError::OldId(*id));
        }
        for (group, plane) in &self.routes {
            if !backup.routes().contains_key(group) {
                return Err(RestoreError::NoSuchGroup(group.clone()));
            }
            config.plane_index(plane).ok_or_else(|| RestoreError::NoSuchPlane(plane.clone()))?;
        }
        Ok((config, steps))
    }

    fn record(&self, backup: &Ledger, config: &Cluster, index: u64) -> Restored {
        let mut routes = self.routes.clone();
        routes.retain(|group, plane| backup.routes()[group].plane != *plane);
        Restored {
            lineage: self.lineage,
            index,
            from_index: backup.index,
            from_head: backup.audit.head.to_string(),
            at: self.at,
            by: self.by.clone(),
            reason: shortened(self.reason.clone()),
            routes,
            members: config.members.iter().map(|(id, it)| (*id, it.name.clone())).collect_map(),
        }
    }

    /// Gives every route an epoch of the new generation. Gateways keep their connections.
    fn route(&self, ledger: &mut Ledger, backup: &Ledger) {
        let generation = self.lineage.generation();
        for (group, old) in backup.routes().iter() {
            let plane = self.routes.get(group).unwrap_or(&old.plane).clone();
            let epoch = Epoch { generation, ..old.epoch };
            let kept = mutants::active(Mutant::M95RestoreKeepsGeneration);
            let epoch = if kept { old.epoch } else { epoch };
            ledger.routing.set(group.clone(), Route::whole(plane, epoch));
            ledger.groups.set_cut(group, false);
            if old.home.is_some() {
                expect_return(ledger, group);
            }
        }
    }
}

/// Ends every switchover, drill, shift, evacuation and approval request.
fn end_operations(ledger: &mut Ledger, entry: &mut Entry) {
    let why = reasons::ended_by_restore;
    end_switchovers(ledger);
    for id in ledger.drills().live.clone().into_values() {
        end_drill(ledger, entry, id, Verdict::Interrupted, why());
    }
    for id in ledger.shifts().live.clone().into_values() {
        end_shift(ledger, entry, id, Verdict::Interrupted, why());
    }
    let request = RequestKey::OF_NO_CLIENT;
    let by = RESTORE.to_owned();
    let reason = String::new();
    // The refusal when there is no evacuation is harmless.
    abort_evacuation(ledger, entry, AbortEvacuationCommand { request, by, back: false, reason });
    end_way_back(ledger, entry, &why());
    follow_evacuation(ledger, entry);
    end_way_back(ledger, entry, &why());
    end_site_drill_now(ledger, entry, why());
    for (id, ask) in Arc::clone(ledger.asks()).iter() {
        if ask.state.live() {
            close_request(ledger, entry, *id, AskState::Over { why: why() });
        }
        unlink_request(ledger, *id);
    }
}

/// Drops any replacement, and the reports, confirmation rounds and request outcomes of the old
/// controllers. The observers' sequence numbers start again. Alarms are cleared, so that their
/// receivers are notified, and the new leader raises those that still apply.
fn forget_controllers(ledger: &mut Ledger, entry: &mut Entry) {
    close_rounds(ledger, entry, |_, _| true);
    ledger.votes = VoteStore::default();
    faults::forget_removed(ledger);
    ledger.members = MemberStore::default();
    ledger.access = AccessStore::restore(
        Arc::clone(ledger.tokens()),
        BTreeMap::new(),
        Arc::clone(ledger.access.logouts()),
    );
    if !mutants::active(Mutant::M96RestoreKeepsIds) {
        Arc::make_mut(&mut ledger.settled).forget_requests();
    }
    let open = ledger.alarms_kept().open.keys().copied().collect();
    update_alarms(ledger, entry, Vec::new(), open);
}

/// Freezes every group indefinitely. An existing indefinite freeze keeps its author and reason.
fn freeze_all(ledger: &mut Ledger, entry: &mut Entry) {
    let thaws = |state: &GroupState| {
        state.frozen.is_none() || state.frozen_by.as_ref().is_some_and(|by| by.until.is_some())
    };
    let groups = ledger.groups.select(thaws);
    if groups.is_empty() {
        return;
    }
    // An empty set means all groups, and emits a single event.
    let named = if groups.len() == ledger.groups().len() { BTreeSet::new() } else { groups };
    let change = OperatorChange { on: true, reason: reasons::frozen_by_restore(), for_ms: None };
    freeze(ledger, entry, RESTORE.to_owned(), named, change, false);
}
