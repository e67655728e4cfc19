//! Works out from the log what moving a database would lose. This module only reads the ledger.

use std::collections::BTreeSet;
use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{
    ConcernKind, DatabaseRole, DatabaseState, EngineKind, GroupName, MaxLoss, PlaneName, Reason,
    ServiceName, reasons, whole_ms,
};

use super::state::{DatabaseStatus, Logged};
use crate::lease::{
    DatabaseReport, Fence, GroupLease, ReplicationReport, Store, StoreProgress, Unconfirmed,
};
use crate::ledger::{Ledger, Ruleset};
use crate::switchover::{AcceptedLoss, DataLoss, StoreLoss, Switchover};

/// The lag, in milliseconds, up to which a standby probably has every write of a primary that has
/// hung or crashed. It is the age that the standby's last known position normally has.
const POLLING_LAG_MS: u64 = 1_000;

impl Ledger {
    /// Returns what the group's database would lose if `to` were promoted now, or `None` if the
    /// group has no database.
    pub fn data_loss(&self, group: &GroupName, to: &PlaneName) -> Option<DataLoss> {
        let loss = self.data_loss_with_lag(group, to)?;
        // The lag is no estimate: a primary that is cut off writes on until its lease ends.
        let estimate_ms = loss.estimate_ms.filter(|_| !self.has(Ruleset::V13));
        let (_, status) = self.database(group)?;
        let is_moved = status.last_primary.as_ref().is_some_and(|(last, _)| last != to);
        let left_behind = if is_moved { status.left_behind.clone() } else { Vec::new() };
        Some(DataLoss { estimate_ms, left_behind, ..loss })
    }

    fn data_loss_with_lag(&self, group: &GroupName, to: &PlaneName) -> Option<DataLoss> {
        let (settings, _) = self.database(group)?;
        let mut all = self.loss_of_store(group, None, to)?;
        if settings.others.is_empty() && settings.engine != EngineKind::Files {
            return Some(all);
        }
        for (name, Store { engine, max_loss, .. }) in settings.stores() {
            let store = (*name != settings.name).then_some(name);
            let mut bound = self.loss_of_store(group, store, to)?.bound;
            let relies_on_gateways = engine == EngineKind::Files
                && bound == Some(MaxLoss::None)
                && !self.has_every_write(group, store, to);
            // With a time in `max_loss`, gateways no longer wait, even before the agent has withdrawn "none".
            if relies_on_gateways {
                bound = Some(max_loss);
            }
            let lacks_last_copy = relies_on_gateways && max_loss == MaxLoss::None;
            all.bound = all.bound.zip(bound).map(|(worst, own)| worst.max(own));
            all.stores.insert(
                name.clone(),
                StoreLoss { engine, bound, lost: None, saved: None, lacks_last_copy },
            );
        }
        Some(all)
    }

    /// Returns whether `to` is known to have every write of a further store, or without one, of the first. That
    /// rests on no guarantee.
    fn has_every_write(
        &self,
        group: &GroupName,
        store: Option<&ServiceName>,
        to: &PlaneName,
    ) -> bool {
        let Some(((_, status), lease)) = self.database(group).zip(self.tenure(group)) else {
            return false;
        };
        let fence = lease.fence_standing().filter(|_| !is_partial(status));
        fence.is_some_and(|fence| has_all(status, store, fence, to))
            || !status.adopted
            || had_last_lease(lease, to)
    }

    /// Returns the stores in which the fenced plane may have further writes than `to`, but has confirmed none of them.
    pub(crate) fn unconfirmed_on_source(
        &self,
        group: &GroupName,
        to: &PlaneName,
    ) -> Option<Unconfirmed> {
        let (settings, _) = self.database(group).filter(|_| self.has(Ruleset::V15))?;
        let mut stores = BTreeSet::new();
        for (name, Store { max_loss, .. }) in settings.stores() {
            let store = (*name != settings.name).then_some(name);
            if max_loss == MaxLoss::None
                && self.loss_of_store(group, store, to)?.is_within(MaxLoss::None)
                && !self.has_every_write(group, store, to)
            {
                stores.insert(name.clone());
            }
        }
        if stores.is_empty() {
            return None;
        }
        Some(Unconfirmed { plane: self.settings.other_plane(to)?.clone(), stores })
    }

    /// Returns the loss of a further store, or without one, that of the first.
    fn loss_of_store(
        &self,
        group: &GroupName,
        store: Option<&ServiceName>,
        to: &PlaneName,
    ) -> Option<DataLoss> {
        let (_, status) = self.database(group)?;
        let lease = self.tenure(group)?;

        let is_partial = is_partial(status);
        if self.has_every_write(group, store, to) {
            return Some(DataLoss { bound: Some(MaxLoss::None), ..DataLoss::default() });
        }
        let restored = lease.fence_standing().is_some_and(|fence| fence.restored.is_some());
        if let Some(bound) = self.first_bound(group, store, to).filter(|_| !restored && !is_partial)
        {
            return Some(DataLoss { bound: Some(bound), ..DataLoss::default() });
        }
        let Some(logged) = status.replication.as_ref().filter(|_| !restored && !is_partial) else {
            return Some(DataLoss::default());
        };
        let Some(replication) = progress_of(logged, store) else {
            return Some(DataLoss::default());
        };
        // A standby whose promotion was interrupted stays stopped until a primary runs.
        let awaits_primary = |role| role == DatabaseRole::Stopped && status.kept.is_some();
        let follows =
            status.servers.get(to).and_then(|it| state_of(it, store)).is_some_and(|server| {
                (server.role == DatabaseRole::Standby || awaits_primary(server.role))
                    && server.history == replication.history
            });
        // While the primary runs, the standby's logged position is older than the primary's report.
        let intact = lease.fence_standing().is_none_or(|fence| {
            status.servers.get(to).is_some_and(|it| {
                it.report.fence == Some(fence.index)
                    && state_of(it, store)
                        .is_some_and(|it| it.covers(&replication.history, replication.position))
            })
        });
        let is_unmeasured = replication.age_ms.is_none() && self.has(Ruleset::V15);
        if !follows || !intact || is_unmeasured {
            return Some(DataLoss::default());
        }
        // Without a guarantee, the primary may have been writing until its lease ended, and may do
        // so for one more lease if the standby's agent has renewed it.
        // Ledger time does not advance without a leader, but the primary keeps writing.
        let by_wall = Duration::from_millis(self.wall.0.saturating_sub(logged.wall.0));
        let since = self.time.since(logged.at).max(by_wall);
        let unguarded = replication
            .age_ms
            .map(|age| MaxLoss::AtMost(Duration::from_millis(age) + since + lease.wait()));
        let given = guarantee(status, lease)
            .map(|first| if store.is_some() { replication.max_loss } else { first });
        let bound = given.or(unguarded);
        let estimate_ms = replication.lag_ms.filter(|_| bound != Some(MaxLoss::None));
        Some(DataLoss { bound, estimate_ms, ..DataLoss::default() })
    }

    /// Returns why the group's running service must not be stopped for a move to `to`: the target
    /// lacks more data than the settings and `accepted` allow.
    pub fn against_fence(
        &self,
        group: &GroupName,
        to: &PlaneName,
        accepted: Option<AcceptedLoss>,
    ) -> Option<Reason> {
        let lease = self.tenure(group).filter(|_| self.has(Ruleset::V12))?;
        let (from, epoch) = lease.active().filter(|(active, _)| *active != to)?;
        let Some((settings, status)) = self.database(group) else {
            return self.against_fence_by_hook(group, to, accepted);
        };
        if let Some(why) = self.maintenance_against_move(group) {
            return Some(why);
        }
        let role = |plane| status.server(plane).map(|server| server.role);
        if !status.adopted {
            // No agent promotes a server yet, so the lease can only move to where the primary is.
            let misplaced = role(to) == Some(DatabaseRole::Primary)
                && role(from) == Some(DatabaseRole::Standby);
            let stays = self.routes().get(group).is_some_and(|route| route.plane == *to);
            return (!misplaced && !stays)
                .then(|| reasons::database_not_adopted(&settings.name, &from));
        }
        let (_, running) = lease.acting(from, epoch);
        if running == 0 && was_never_promoted(status, from, to) {
            return None;
        }
        let loss = self.data_loss_with_lag(group, to)?;
        let guaranteed =
            guarantee(status, lease).or_else(|| self.first_bound(group, None, to)).is_some();
        let is_close = loss.estimate_ms.is_some_and(|lag| lag <= POLLING_LAG_MS);
        let halted = match role(from) {
            Some(DatabaseRole::Unresponsive | DatabaseRole::Stopped) if !self.has(Ruleset::V14) => {
                is_close
            }
            Some(DatabaseRole::Stopped) if !is_partial(status) => {
                [None].into_iter().chain(settings.others.keys().map(Some)).all(|store| {
                    let state = |plane| state_of(status.servers.get(plane)?, store);
                    state(from)
                        .zip(state(to))
                        .is_some_and(|(source, target)| has_reached(source, target))
                })
            }
            // Only a fence yields the position of a server that hangs. It takes nothing from users, and
            // is tried once, so that it cannot interrupt the recovery that follows.
            Some(DatabaseRole::Unresponsive) => {
                is_close && status.replication.as_ref().is_some_and(|it| it.report.epoch == epoch)
            }
            _ => false,
        };
        if (guaranteed && loss.is_allowed(settings)) || halted || loss.is_accepted(accepted) {
            return None;
        }
        if let Some((plane, concern)) = status.concern(ConcernKind::Loss) {
            return Some(reasons::database_concern(&settings.name, plane, &concern.to_string()));
        }
        if let Some(why) = self.further_store_behind(group, to) {
            return Some(why);
        }
        Some(match (role(to), loss.estimate_ms) {
            (None, _) => reasons::database_target_silent(&settings.name, &to),
            (Some(DatabaseRole::Standby), Some(lag)) => {
                reasons::database_target_behind(&settings.name, &to, &lag, &settings.max_loss)
            }
            (Some(DatabaseRole::Standby), None) => {
                reasons::database_target_not_following(&settings.name, &to, &from)
            }
            (Some(role), _) => reasons::database_target_no_standby(&settings.name, &to, &role),
        })
    }

    /// Describes a further store that keeps the group from having a guarantee, although the first would allow one.
    pub(crate) fn further_store_behind(&self, group: &GroupName, to: &PlaneName) -> Option<Reason> {
        let (settings, status) = self.database(group)?;
        let standby = status.servers.get(to)?;
        standby
            .store(&settings.name)
            .or(Some(&standby.report.state))
            .filter(|it| it.role == DatabaseRole::Standby)?;
        // While one store is no standby, the lag of all grows.
        let mut stores = Vec::from_iter(&settings.others);
        stores.sort_by_key(|(name, _)| {
            standby.store(name).is_some_and(|it| it.role == DatabaseRole::Standby)
        });
        stores.into_iter().find_map(|(name, store)| {
            if let Some((plane, _)) = status.servers.iter().find(|(_, it)| it.store(name).is_none())
            {
                return Some(reasons::store_not_reported(name, plane));
            }
            let state = standby.store(name)?;
            let lag = status.replication.as_ref()?.progress(name)?.lag_ms;
            let why = match lag {
                _ if state.role != DatabaseRole::Standby => {
                    reasons::database_target_no_standby(name, to, &state.role)
                }
                Some(lag) if lag > usual_lag_ms(store) => {
                    reasons::database_target_behind(name, to, &lag, &store.max_loss)
                }
                Some(_) => return None,
                None => {
                    reasons::database_target_not_following(name, to, self.settings.other_plane(to)?)
                }
            };
            Some(reasons::data_server_note(&why, &state.note))
        })
    }

    /// Like `against_fence`, for a group with a `replication` program. A smaller lag may still
    /// shrink to `max_lag` once the source has stopped.
    fn against_fence_by_hook(
        &self,
        group: &GroupName,
        to: &PlaneName,
        accepted: Option<AcceptedLoss>,
    ) -> Option<Reason> {
        let settings = self.settings.group(group)?.hooks.replication.as_ref()?;
        let lag = self.known_lag(group).filter(|known| known.plane == *to)?.lag_ms;
        let accepted = accepted.is_some_and(|loss| loss.covers(Some(lag)));
        (lag > whole_ms(settings.max_lag + settings.within) && !accepted)
            .then(|| reasons::lag_blocks_fence(&to, &lag, &settings.max_lag))
    }

    /// Returns why a switchover must not promote its fenced group's standby yet. A planned move may
    /// lose nothing, and a failover at most `max_loss`.
    pub(crate) fn against_promotion(&self, switchover: &Switchover) -> Option<Reason> {
        let Switchover { group, to, handover, .. } = switchover;
        let (settings, _) = self.database(group)?;
        if let Some(other) = self.silent_since_restore(group, to)
            && !handover.is_host_off
        {
            return Some(reasons::data_primary_may_run(other));
        }
        let loss = self.data_loss(group, to)?;
        let is_allowed =
            if switchover.graceful() { loss.is_nothing() } else { loss.is_allowed(settings) };
        (!is_allowed && !loss.is_accepted(handover.accepted_loss)).then(|| describe(&loss, to))
    }

    /// Returns why a failover must not take over the fence of another switchover.
    pub(crate) fn against_fenced_failover(
        &self,
        group: &GroupName,
        to: &PlaneName,
    ) -> Option<Reason> {
        let loss = self.data_loss(group, to)?;
        (!loss.is_allowed(self.database(group)?.0)).then(|| describe(&loss, to))
    }
}

/// Returns the lag up to which a further store does not keep its group from having a guarantee.
fn usual_lag_ms(store: &Store) -> u64 {
    match store.max_loss {
        MaxLoss::None if store.needs_gateways() => 2 * POLLING_LAG_MS,
        MaxLoss::None => POLLING_LAG_MS,
        MaxLoss::AtMost(span) => whole_ms(span) / 2,
    }
}

/// Describes a loss that is too large, by the store that has the worst.
fn describe(loss: &DataLoss, to: &PlaneName) -> Reason {
    let unfinished = loss.stores.iter().find(|(_, it)| it.lacks_last_copy);
    if let Some((name, _)) = unfinished.filter(|_| loss.is_within(MaxLoss::None)) {
        return reasons::store_lacks_last_copy(name, to);
    }
    let why = match loss.bound {
        Some(bound) => reasons::database_may_lose(&to, &bound),
        None => reasons::database_loss_unknown(&to),
    };
    match loss.stores.iter().find(|(_, it)| it.bound == loss.bound) {
        Some((name, _)) => reasons::store_loss(name, &why),
        None => why,
    }
}

/// Returns the reported state of a further store, or without one, that of the first.
pub(super) fn state_of<'a>(
    logged: &'a Logged<DatabaseReport>,
    store: Option<&ServiceName>,
) -> Option<&'a DatabaseState> {
    store.map_or(Some(&logged.report.state), |name| logged.store(name))
}

/// Like `state_of`, for the standby's progress. The limit of the first store is its guarantee instead.
pub(super) fn progress_of(
    logged: &Logged<ReplicationReport>,
    store: Option<&ServiceName>,
) -> Option<StoreProgress> {
    let Some(name) = store else {
        let ReplicationReport { history, position, lag_ms, age_ms, .. } = logged.report.clone();
        return Some(StoreProgress { max_loss: MaxLoss::None, history, position, lag_ms, age_ms });
    };
    logged.progress(name).cloned()
}

/// Returns whether positions bound no loss. The primary's agent may have died before it heard of the
/// standby's concern.
fn is_partial(status: &DatabaseStatus) -> bool {
    status.replication.as_ref().is_some_and(|it| it.report.is_partial)
        || status.concern(ConcernKind::Loss).is_some()
}

/// Returns the guarantee in force or, before a fence, the one that the fence will put in force again.
pub(super) fn guarantee(status: &DatabaseStatus, lease: &GroupLease) -> Option<MaxLoss> {
    let kept = status.kept.as_ref().filter(|_| lease.fence_standing().is_none());
    status.replication.as_ref()?.report.guarantee.or_else(|| kept?.expected_bound())
}

/// Returns whether `target` has every write of a source that has stopped.
pub(super) fn has_reached(source: &DatabaseState, target: &DatabaseState) -> bool {
    matches!(target.role, DatabaseRole::Stopped | DatabaseRole::Standby)
        && source.position.is_some_and(|last| target.covers(&source.history, last))
}

/// Returns whether `plane` is the last that could write. It can always resume.
fn had_last_lease(lease: &GroupLease, plane: &PlaneName) -> bool {
    match lease.fence_standing() {
        // After a restore, the log does not know which plane was last.
        Some(fence) => fence.plane == *plane && fence.restored.is_none(),
        None => lease.active().is_some_and(|(active, _)| active == plane),
    }
}

/// Returns whether the stopped server on `to` wrote the history that `from` is still on. A promotion
/// begins a new history, so `from` has no write of its own. Nor has one that is unchanged since its lease began.
pub(super) fn was_never_promoted(
    status: &DatabaseStatus,
    from: &PlaneName,
    to: &PlaneName,
) -> bool {
    if from != to && status.is_unstarted(from, to) {
        return true;
    }
    let (Some((last, history)), Some(source), Some(target)) =
        (&status.last_primary, status.server(from), status.server(to))
    else {
        return false;
    };
    last == to
        && !history.is_empty()
        && source.history == *history
        && target.history == *history
        && target.role == DatabaseRole::Stopped
        && matches!(source.role, DatabaseRole::Standby | DatabaseRole::Stopped)
}

/// Returns whether `to` has reached the final position of the fenced plane.
fn has_all(
    status: &DatabaseStatus,
    store: Option<&ServiceName>,
    fence: &Fence,
    to: &PlaneName,
) -> bool {
    let after_fence = |plane| {
        let logged = status.servers.get(plane)?;
        let report = &logged.report;
        let still = matches!(report.state.role, DatabaseRole::Stopped | DatabaseRole::Standby);
        state_of(logged, store).filter(|_| still && report.fence == Some(fence.index))
    };
    let (Some(source), Some(target)) = (after_fence(&fence.plane), after_fence(to)) else {
        return false;
    };
    // The first store is promoted before the others, and the application starts after all.
    let reached = has_reached(source, target) || was_never_promoted(status, &fence.plane, to);
    fence.plane != *to && (reached || mutants::active(Mutant::M124FinalPositionIgnored))
}
