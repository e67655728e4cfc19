//! Applies the agents' reports about their databases, and an operator's permission to rejoin.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{
    Collect as _, DATABASE_TEXT, DatabaseRole, EngineKind, Fork, GroupName, PlaneName, ServiceName,
    Stamp, reasons,
};

use super::alone::review_lone_primary;
use super::kept::is_about_kept;
use super::members::Claim;
use super::order::{leave_maintenance, review_order};
use super::state::{DatabaseKey, DatabaseStatus, Logged};
use crate::lease::limits::MARKS;
use crate::lease::{
    DatabaseReport, Fence, GroupLease, Holder, RegisteredHolder, RegistrationState, Rejoin,
    ReplicationReport, Run, StoreReports, TenureError, Unconfirmed,
};
use crate::ledger::author::shortened;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Applied, AskState, Cluster, EventKind, Outcome, RefusalReason, Ruleset};
use crate::policy::Hold;
use crate::switchover::State;

/// Changes the state of a group's database, and tells its agents if that concerns them.
pub(super) fn change(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    how: impl FnOnce(&mut DatabaseStatus),
) {
    let before = ledger.database_entry(group);
    let state = ledger.groups.database_mut(group, DatabaseKey(()));
    let Some(status) = state.and_then(|state| state.database.as_mut()) else { return };
    how(Arc::make_mut(status));
    if ledger.database_entry(group) != before {
        ledger.routing.revise(entry.index);
    }
    entry.applied.push(Applied::Database(group.clone()));
}

/// Gives each database of a new configuration its state, and drops that of removed ones.
pub(crate) fn configure_databases(ledger: &mut Ledger, new: &Cluster) {
    for (name, group) in &new.groups {
        let terms = group.database.as_ref().and(group.exclusive).map(|it| it.terms);
        if terms.is_none() && ledger.groups().get(name).is_none_or(|it| it.database.is_none()) {
            continue;
        }
        let Some(state) = ledger.groups.database_mut(name, DatabaseKey(())) else { continue };
        *state.database = terms.map(|terms| {
            let mut status = Arc::unwrap_or_clone(state.database.take().unwrap_or_default());
            status.promise = status.promise.max(terms.wait());
            // An agent may have begun under other limits.
            status.first_bound = None;
            Arc::new(status)
        });
    }
}

/// Checks that a plane with one server has no other agent. Only one agent's promise not to promote can
/// speak for the plane.
pub(crate) fn check_only_agent(
    ledger: &Ledger,
    group: &GroupName,
    holder: &RegisteredHolder,
    after: &BTreeSet<Run>,
) -> Result<(), RefusalReason> {
    let lease = ledger
        .database(group)
        .filter(|_| !ledger.has_members(group))
        .and_then(|_| ledger.tenure(group));
    let Some(lease) = lease else { return Ok(()) };
    let rival = lease.seats().iter().find(|(other, known)| {
        other.plane == holder.plane
            && other.holder != holder.holder
            && !known.gateway
            && known.standing == (RegistrationState::Live {})
            && !after.contains(&other.holder.run)
    });
    rival.map_or(Ok(()), |(other, _)| {
        Err(RefusalReason::Lease(TenureError::SecondAgent { other: other.holder.name.clone() }))
    })
}

/// Ends the guarantee of an agent's earlier process. The new one may start the primary again
/// without knowing of it.
pub(crate) fn agent_registered(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    holder: &RegisteredHolder,
) {
    let active = ledger.tenure(group).and_then(GroupLease::active);
    if let Some((_, epoch)) = active.filter(|(plane, _)| **plane == holder.plane)
        && let Some((settings, _)) = ledger.database(group)
    {
        let implied = ReplicationReport::unmeasured(epoch, settings.max_loss);
        let (keeps, now) = (ledger.has(Ruleset::V14), Stamp { at: ledger.time, wall: ledger.wall });
        change(ledger, entry, group, |status| {
            if status.is_heir_of_first_bound(&holder.holder) {
                status.spell_out_first_bound(implied, now);
            }
            if keeps {
                status.keep_for_process(&holder.plane, &holder.holder, epoch);
            }
            if let Some(it) = status.replication.as_mut().filter(|it| it.holder != holder.holder) {
                it.report.guarantee = None;
            }
        });
    }
}

/// Ends the last primary's guarantee, because `plane` has got a new lease. If that primary resumes,
/// its measurements remain: should it fail to start, they are all that a failover has.
pub(crate) fn lease_began(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    plane: &PlaneName,
    fence: Option<&Fence>,
    unconfirmed: Option<Unconfirmed>,
) {
    if ledger.database(group).is_some() {
        let first_bound = fence.and_then(|it| ledger.new_first_bound(group, plane, it));
        // After a restore, the log does not know what has run since its guarantee.
        let is_current = ledger.database(group).and_then(|(_, it)| it.measured_in())
            == Some(ledger.generation());
        let keeps = ledger.has(Ruleset::V14) && is_current;
        // Only a registered agent gets a lease, so until one registers, the server cannot start.
        let may_start = !keeps
            || ledger.tenure(group).is_none_or(|lease| {
                lease.seats().iter().any(|(it, known)| it.plane == *plane && !known.gateway)
            });
        // Since ruleset 15, a registered agent stays so. The guarantee of an earlier process must therefore end here.
        let seats =
            ledger.tenure(group).filter(|_| ledger.has(Ruleset::V15)).map(GroupLease::seats);
        let registered = seats.into_iter().flatten().find(|(it, known)| {
            it.plane == *plane && !known.gateway && known.standing == RegistrationState::Live {}
        });
        let registered =
            registered.filter(|_| !ledger.has_members(group)).map(|(it, _)| it.holder.clone());
        let began = (ledger.has(Ruleset::V14)).then_some(entry.index);
        let before_start = fence.and_then(|it| ledger.before_start(group, plane, it));
        change(ledger, entry, group, |status| {
            if let Some(index) = began {
                status.count_promotions(plane, index);
            }
            status.unstarted = before_start;
            status.claim = None;
            if fence.is_none_or(|it| it.plane != *plane || it.restored.is_some()) {
                status.unconfirmed = unconfirmed;
            }
            if keeps {
                status.keep_for_lease(plane);
            } else {
                status.kept = None;
            }
            registered.iter().for_each(|holder| status.drop_kept_unless_given_by(plane, holder));
            let resumes = status.last_primary.as_ref().is_some_and(|(last, _)| last == plane);
            status.replication = status.replication.take().filter(|_| resumes);
            if may_start {
                status.replication.iter_mut().for_each(|it| it.report.guarantee = None);
            }
            (status.discard, status.first_bound) = (None, first_bound);
        });
        review_order(ledger, entry, group);
        if fence.is_some_and(|it| it.plane != *plane) {
            leave_maintenance(ledger, entry, group, plane);
        }
    }
}

/// Records an agent's report.
pub(crate) fn report(
    ledger: &mut Ledger,
    entry: &mut Entry,
    holder: &Holder,
    group: GroupName,
    mut report: DatabaseReport,
    mut stores: StoreReports,
) -> Outcome {
    if let Err(why) = check_report(ledger, holder, &group, &report) {
        return Outcome::Leases { refused: BTreeMap::from([(group, why)]) };
    }
    if !ledger.has(Ruleset::V13) {
        // A controller of an older version does not read these fields.
        (report.state.concerns, report.state.obeyed) = (Vec::new(), None);
        report.replication.iter_mut().for_each(|it| it.is_partial = false);
    }
    report.keeps_first_bound &= ledger.has(Ruleset::V15);
    report.can_begin_synchronous &= ledger.has(Ruleset::V15);
    report.state.concerns.iter_mut().for_each(|it| it.stays_behind &= ledger.has(Ruleset::V15));
    report.state = report.state.bounded();
    report.marks = report.marks.into_iter().take(MARKS).collect_set();
    for text in report.replication.iter_mut().map(|it| &mut it.history).chain([&mut report.key]) {
        if text.len() > DATABASE_TEXT {
            text.clear();
        }
    }
    let known = ledger.database(&group).map(|(it, _)| it.clone()).into_iter();
    let known: BTreeMap<_, _> = known
        .flat_map(|it| Vec::from_iter(it.stores().map(|(name, store)| (name.clone(), store))))
        .collect_map();
    stores.retain(|name, _| known.contains_key(name) && ledger.has(Ruleset::V14));
    let mut reply = None;
    for store in stores.values_mut() {
        reply = store.reply.take().or(reply);
        store.state = std::mem::take(&mut store.state).bounded();
        store.progress.take_if(|it| it.history.len() > DATABASE_TEXT);
    }
    let mut automatic = false;
    for (name, store) in &known {
        let state = if stores.is_empty() && known.len() == 1 {
            Some(&report.state)
        } else {
            stores.get(name).map(|it| &it.state)
        };
        let Some(fork) = state.and_then(|it| it.fork.as_ref()) else { continue };
        let may_discard =
            store.rejoin == Rejoin::Auto || is_unconfirmed(ledger, &group, &report.plane, name);
        automatic |= may_discard && report.state.fork.as_ref() == Some(fork);
        note_fork(ledger, entry, &group, &report.plane, (name, store.engine), fork);
    }
    let (at, wall) = (ledger.time, ledger.wall);
    let keeps = ledger.has(Ruleset::V14);
    let has_members = ledger.has_members(&group);
    let has_reply = reply.is_some() && ledger.has(Ruleset::V15);
    let claims = has_members && report.replication.is_some();
    // A server that has stopped before its first report as a primary is about to be started again.
    let restarts = report
        .replication
        .as_ref()
        .filter(|it| it.guarantee.is_none() && report.state.role == DatabaseRole::Stopped);
    let implied = restarts
        .zip(ledger.database(&group))
        .map(|(it, (settings, _))| ReplicationReport::unmeasured(it.epoch, settings.max_loss));
    review_lone_primary(ledger, &group, &report);
    change(ledger, entry, &group, |status| {
        let was_electing = status
            .server(&report.plane)
            .is_some_and(|last| last.role == DatabaseRole::Unresponsive);
        if has_members && was_electing && report.state.role == DatabaseRole::Primary {
            status.elected_at = Some(at);
        }
        if claims {
            status.claim = Some(Claim { holder: holder.clone(), seq: report.seq });
        }
        if let Some(implied) = implied {
            status.spell_out_first_bound(implied, Stamp { at, wall });
        }
        status.review_first_bound(holder, &report, &stores);
        if keeps {
            status.review_kept(holder, &report);
        }
        if let Some(replication) =
            report.replication.clone().filter(|_| !(keeps && is_about_kept(&report)))
        {
            if report.state.role == DatabaseRole::Primary {
                status.adopted = true;
                status.unreported.clear();
                let concerns = report.state.concerns.iter().filter(|it| it.stays_behind);
                status.left_behind = concerns.map(|it| it.text.clone()).collect();
                status.last_primary = Some((report.plane.clone(), report.state.history.clone()));
            }
            status.replication = Some(Logged {
                report: replication,
                holder: holder.clone(),
                at,
                wall,
                stores: stores.clone(),
            });
        }
        // Transactions that could not be counted may be a whole other database.
        if let Some(fork) = &report.state.fork
            && automatic
            && report.state.role == DatabaseRole::Forked
            && fork.transactions.is_some()
        {
            status.discard = Some(fork.id.clone());
        }
        let follows = report.state.role == DatabaseRole::Standby && report.state.streaming;
        status.unconfirmed.take_if(|it| it.plane == report.plane && follows);
        let plane = report.plane.clone();
        reply.into_iter().for_each(|it| status.note_reply(&plane, *it, at));
        status.servers.insert(plane, Logged { report, holder: holder.clone(), at, wall, stores });
    });
    if has_reply {
        ledger.set_timers();
    }
    review_order(ledger, entry, &group);
    Outcome::Leases { refused: BTreeMap::new() }
}

fn check_report(
    ledger: &Ledger,
    holder: &Holder,
    group: &GroupName,
    report: &DatabaseReport,
) -> Result<(), RefusalReason> {
    let (Some((_, status)), Some(lease)) = (ledger.database(group), ledger.tenure(group)) else {
        return Err(RefusalReason::Database(reasons::database_missing(&group)));
    };
    let plane = &report.plane;
    if ledger.settings.plane_index(plane).is_none() {
        return Err(RefusalReason::NoSuchPlane(plane.clone()));
    }
    let is_registered = |holder: &Holder| {
        let registered = RegisteredHolder { plane: plane.clone(), holder: holder.clone() };
        lease.seats().get(&registered).is_some_and(|it| it.standing == RegistrationState::Live {})
    };
    // An agent that has confirmed its stop is no longer registered, but still reports.
    let superseded = status.servers.get(plane).is_some_and(|last| {
        if last.holder == *holder {
            last.report.seq >= report.seq
        } else {
            is_registered(&last.holder)
                && (last.holder.name == holder.name || !ledger.has_members(group))
        }
    });
    let claim = status.claim.as_ref().filter(|it| is_registered(&it.holder));
    if superseded || claim.is_some_and(|it| it.outdates(holder, report)) {
        return Err(RefusalReason::Lease(TenureError::OldReport {}));
    }
    let keeps = ledger.has(Ruleset::V14);
    let fence =
        lease.fence_standing().filter(|it| it.plane == *plane && Some(it.index) == report.fence);
    let is_stopped = report.state.role == DatabaseRole::Stopped;
    match &report.replication {
        Some(it) if keeps && fence.is_some() && it.guarantee.is_some() && is_about_kept(report) => {
            Ok(())
        }
        // A guarantee cannot be withdrawn once a failover may rely on it.
        Some(it) if lease.active() != Some((plane, it.epoch)) => {
            Err(RefusalReason::Lease(TenureError::NotActive { epoch: it.epoch }))
        }
        Some(_) if !is_registered(holder) => Err(RefusalReason::Lease(TenureError::Unknown {})),
        Some(it)
            if keeps
                && is_stopped
                && it.guarantee.is_none()
                && (status.has_guarantee() || status.has_implied_bound())
                && is_failing_over(ledger, group) =>
        {
            Err(RefusalReason::Held(vec![Hold::FailoverDue]))
        }
        Some(_) | None => Ok(()),
    }
}

/// Returns whether a failover is approved or decided, so that no attempt to restart may come between.
fn is_failing_over(ledger: &Ledger, group: &GroupName) -> bool {
    let ask = ledger.groups().get(group).and_then(|it| ledger.asks().get(&it.ask?));
    ask.is_some_and(|it| matches!(it.state, AskState::Approved { .. }))
        || ledger
            .last_switchover(group)
            .is_some_and(|it| it.kind.by_ballots() && it.state == State::Prechecking)
}

fn is_unconfirmed(
    ledger: &Ledger,
    group: &GroupName,
    plane: &PlaneName,
    store: &ServiceName,
) -> bool {
    let unconfirmed = ledger.database(group).and_then(|(_, it)| it.unconfirmed.as_ref());
    unconfirmed.is_some_and(|it| it.includes(plane, store))
}

/// Adds the exact loss to the switchover that last moved the database away from `plane`.
fn note_fork(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    plane: &PlaneName,
    (store, engine): (&ServiceName, EngineKind),
    fork: &Fork,
) {
    let Some(transactions) = fork.transactions else { return };
    let moves = ledger.switchovers().values().rev().filter(|it| it.group == *group);
    let mut moves = moves.filter_map(|it| Some((it.id, &it.from, it.handover.data.as_ref()?)));
    let Some((id, from, data)) = moves.next() else { return };
    if from != plane || data.stores.get(store).map_or(data.transactions, |it| it.lost).is_some() {
        return;
    }
    ledger.switchovers.note_fork(id, store, transactions, fork.saved.clone());
    if transactions > 0 {
        let text = if engine == EngineKind::Files {
            reasons::store_files_set_aside(&id, &transactions, &plane, &fork.saved)
        } else if is_unconfirmed(ledger, group, plane, store) {
            reasons::database_transactions_unacknowledged(&id, &transactions, &plane, &fork.saved)
        } else {
            reasons::database_transactions_lost(&id, &transactions, &plane, &fork.saved)
        };
        ledger.emit(entry, EventKind::Switchover, Some(group.clone()), text);
    }
}

/// Lets the server that reported the fork `fork` discard its transactions.
pub(crate) fn rejoin(
    ledger: &mut Ledger,
    entry: &mut Entry,
    by: &str,
    group: &GroupName,
    fork: String,
    reason: String,
) -> Result<(), RefusalReason> {
    let missing = || RefusalReason::Database(reasons::database_missing(&group));
    let (settings, status) = ledger.database(group).ok_or_else(missing)?;
    let forked = status.servers.iter().find(|(_, it)| {
        let state = &it.report.state;
        state.role == DatabaseRole::Forked && state.fork.as_ref().is_some_and(|it| it.id == fork)
    });
    let Some((plane, _)) = forked else {
        return Err(RefusalReason::Database(reasons::database_no_such_fork(&settings.name)));
    };
    let text = reasons::database_rejoin_allowed(&by, &settings.name, &plane, &shortened(reason));
    change(ledger, entry, group, |status| status.discard = Some(fork));
    ledger.emit(entry, EventKind::Lease, Some(group.clone()), text);
    Ok(())
}
