//! Applies the gateways' evidence that a plane fails its users. Every controller judges the logged
//! observations itself. The plane then counts as failed for a few seconds, and the usual
//! confirmation round, guards and approval follow.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{
    DrillId, GatewayName, GroupName, LedgerTime, PlaneName, PrincipalName, Reason, reasons,
};
use serde::{Deserialize, Serialize};

use super::UsersKey;
use crate::experiment::{
    Observation, Proof, Results, judge, judge_further, refutes, refutes_further,
};
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Applied, EventKind, Evidence, Ruleset, limits};
use crate::policy::PlaneSum;
use crate::served::Share;
use crate::shift::{Compared, Shift};
use crate::switchover::Switchover;

/// Fewest failed requests that turn back the return of a split.
const FEWEST_ERRORS: u128 = 3;

/// The latest evidence that a plane has failed a group's users.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserErrors {
    pub plane: PlaneName,
    pub proof: Proof,
    /// The drill whose fault caused it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<DrillId>,
    /// The Raft term in which it was logged.
    pub term: u64,
    /// When it expires, unless the leader renews it.
    pub until: LedgerTime,
    /// Whether it has not expired yet.
    pub current: bool,
    /// The gateways' counts at that time. Since ruleset 13.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub context: Option<ErrorContext>,
}

/// The gateways' counts beside their experiments.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ErrorContext {
    /// The latest requests, and those that the plane failed.
    pub plane: Share,
    /// The same requests, and those that no retry saved.
    pub users: Share,
    /// Whether writes fail, and reads do not.
    pub only_writes_fail: bool,
    /// Whether there are enough users and requests to move them in steps. In the ledger, also
    /// whether the group can shift.
    pub allows_steps: bool,
    /// The results of the gateways without users that have requested the failing pages.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub checks: BTreeMap<GatewayName, Results>,
    /// The name under which each gateway has authenticated.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub credentials: BTreeMap<GatewayName, PrincipalName>,
}

impl Ledger {
    /// Returns the current evidence that one of the planes fails the group's users, apart from
    /// that of a drill.
    pub fn user_errors(&self, group: &GroupName) -> Option<&UserErrors> {
        self.errors_of(group, None)
    }

    /// Describes the current evidence that users fail on a plane to which they are still sent.
    pub fn failing_users(&self, group: &GroupName) -> Option<Reason> {
        if let Some(dead) = self.dead_way_in(group).filter(|it| self.is_active(group, &it.plane)) {
            return Some(dead.text.clone());
        }
        let Some(errors) = self.user_errors(group).filter(|it| self.is_active(group, &it.plane))
        else {
            return self.failing_on(group, &self.routes().get(group)?.plane);
        };
        Some(errors.proof.reason(&errors.plane, self.settings.other_plane(&errors.plane)?))
    }

    /// Describes the failures that gateways count, if `plane` is the active one and passes its
    /// health checks.
    pub(crate) fn failing_on(&self, group: &GroupName, plane: &PlaneName) -> Option<Reason> {
        let (impact, failing) = self.failing(group)?;
        // Failures before a move were those of the other plane.
        let is_here = self.routes().get(group)?.plane == *plane
            && impact.last_failure?.0 > self.settled_at(group).0 + 2_000
            && self.reported(group, plane).down == 0;
        is_here.then(|| reasons::users_failures_began(plane, &failing.reason()))
    }

    /// Returns whether there is evidence that the group's users fail, or would fail, on `plane`.
    pub fn fails_users(&self, group: &GroupName, plane: &PlaneName) -> bool {
        self.user_errors(group).is_some_and(|it| it.plane == *plane)
            || self.dead_way_in(group).is_some_and(|it| it.plane == *plane)
            || self.failing_on(group, plane).is_some()
    }

    /// Returns the current evidence that this drill has caused, or with `None` the real one.
    pub(crate) fn errors_of(
        &self,
        group: &GroupName,
        drill: Option<DrillId>,
    ) -> Option<&UserErrors> {
        self.settings.group(group)?.policy.max_errors?;
        let errors = self.groups().get(group)?.user_errors.as_deref();
        errors.filter(|it| it.current && it.drill == drill)
    }

    /// Returns the text of the evidence against a plane, if any counts.
    pub(in crate::ledger) fn users_against(
        &self,
        group: &GroupName,
        plane: usize,
        evidence: Evidence,
    ) -> Option<Reason> {
        let errors = self.user_errors(group)?;
        let planes = &self.config()?.planes;
        // Ledger time stands still without a leader, so evidence of an earlier term has any age.
        let fresh = !matches!(evidence, Evidence::Ballots(round) if round.term != errors.term);
        (fresh && planes[plane].name == errors.plane)
            .then(|| errors.proof.reason(&errors.plane, &planes[1 - plane].name))
    }

    /// Returns the proof that the gateways' observations give against `plane`, if any.
    pub(crate) fn proof_against(
        &self,
        group: &GroupName,
        plane: &PlaneName,
        gateways: &BTreeMap<GatewayName, Observation>,
        context: Option<&ErrorContext>,
    ) -> Option<Proof> {
        let max_errors = self.settings.group(group)?.policy.max_errors?;
        let epoch = self.routes().get(group)?.epoch;
        let other = 1 - self.settings.plane_index(plane)?;
        let applies = gateways.values().all(|it| it.plane == *plane && it.epoch == epoch);
        // Old samples must not keep users away from the only plane that is left.
        let other_is_up = self.sum(group, other, Evidence::Reports).down == 0;
        let context = context.filter(|_| self.has(Ruleset::V13));
        let further = || {
            let ErrorContext { checks, only_writes_fail, .. } = context?;
            judge_further(gateways, checks, *only_writes_fail, max_errors)
        };
        let mut proof =
            judge(gateways, max_errors).or_else(further).filter(|_| applies && other_is_up)?;
        if let Some(context) = context {
            proof.count_by_credential(&context.credentials);
        }
        if self.injecting_errors(group).is_some() {
            return (!proof.basis.is_unconfirmed && proof.basis.untested.is_none())
                .then_some(proof);
        }
        let failing = context.map(|it| it.plane).unwrap_or_default();
        // A repeat without steps pages an operator for approval, which hidden failures are not worth.
        let is_needless = self.failed_trials(group) > 0
            && !self.had_steps(group)
            && context.is_some_and(|it| !it.allows_steps && !it.users.exceeds(1));
        (!is_needless
            && self.trying(group).is_none()
            && self.against_trial(group, failing).is_none())
        .then_some(proof)
    }

    /// Returns whether the only evidence against the active plane is too weak to move users without
    /// an operator: one gateway's, or about requests or a failed target that could be tested only with
    /// all users.
    pub(crate) fn errors_need_approval(&self, group: &GroupName, source: &PlaneSum) -> bool {
        let is_only_evidence = source.users_fail.is_some() && source.down == 0 && !source.no_way_in;
        self.user_errors(group).filter(|_| is_only_evidence).is_some_and(|errors| {
            let basis = &errors.proof.basis;
            let allows_steps = errors.context.as_ref().is_some_and(|it| it.allows_steps);
            let needs_steps = basis.untested.is_some() || self.failed_trials(group) > 0;
            basis.is_unconfirmed || (needs_steps && !allows_steps)
        })
    }

    /// Returns whether the observations end the current evidence against `plane` before it expires.
    pub(crate) fn is_refuted(
        &self,
        group: &GroupName,
        plane: &PlaneName,
        gateways: &BTreeMap<GatewayName, Observation>,
    ) -> bool {
        let max_errors = self.settings.group(group).and_then(|it| it.policy.max_errors);
        let epoch = self.routes().get(group).map(|route| route.epoch);
        let errors = self.user_errors(group).filter(|it| it.plane == *plane);
        let Some((errors, max_errors)) = errors.zip(max_errors) else { return false };
        let basis = &errors.proof.basis;
        gateways.values().all(|it| it.plane == *plane && Some(it.epoch) == epoch)
            && if basis.is_plain() {
                refutes(gateways, max_errors)
            } else {
                refutes_further(gateways, basis, max_errors)
            }
    }

    /// Returns a reason if the target of a shift fails `max_errors` of its requests, and more than
    /// twice as often as the source. This needs no large sample.
    pub(in crate::ledger) fn too_many_errors(
        &self,
        shift: &Shift,
        step: &Compared,
    ) -> Option<Reason> {
        let max_errors = self.settings.group(&shift.group)?.policy.max_errors?;
        let [(failed, all), (home_failed, home_all)] = [step.to, step.home]
            .map(|it| (u128::from(it.failed), u128::from(it.answered) + u128::from(it.failed)));
        let is_worse = failed >= FEWEST_ERRORS
            && failed * 100 >= all * u128::from(max_errors)
            && failed * home_all > 2 * home_failed * all;
        let counts = reasons::more_failures(&failed, &all, &home_failed, &home_all);
        is_worse.then(|| reasons::shift_target_worse(&shift.to, &counts))
    }

    /// Returns a warning if the group's last move left `plane` because its users failed, and
    /// no trial has passed there since.
    pub(crate) fn not_known_repaired(
        &self,
        group: &GroupName,
        plane: &PlaneName,
    ) -> Option<Reason> {
        let last =
            self.last_move(group).filter(|last| last.left_for_errors.as_ref() == Some(plane))?;
        let tried = self.groups().get(group)?.tried.as_ref();
        let has_passed = tried.is_some_and(|it| it.well && it.shift.index > last.switchover.index);
        (!has_passed && !self.is_active(group, plane))
            .then(|| reasons::users_failed_before(&last.switchover, plane))
    }
}

/// Returns whether the switchover left a plane because its users failed. Health checks cannot tell
/// when such a plane has recovered.
pub(crate) fn left_for_user_errors(switchover: &Switchover) -> bool {
    switchover.cause.kind() == reasons::users_fail(&"", &"", &"").kind()
}

/// Stores or renews the evidence against a plane if the observations prove it, and ends it if they
/// refute it.
pub(crate) fn users_fail(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    plane: PlaneName,
    gateways: &BTreeMap<GatewayName, Observation>,
    context: Option<&ErrorContext>,
) {
    if ledger.is_refuted(group, &plane, gateways) {
        let state = ledger.groups.users_mut(group, UsersKey(()));
        if let Some(errors) = state.and_then(|state| state.user_errors.as_mut()) {
            Arc::make_mut(errors).until = ledger.time;
        }
        expire_user_errors(ledger, entry);
        return ledger.set_timers();
    }
    let Some(proof) = ledger.proof_against(group, &plane, gateways, context) else { return };
    let drill = ledger.injecting_errors(group);
    if drill.is_none() && gateways.values().any(|it| ledger.began_in_drill(group, it.failing_ms)) {
        return;
    }
    let known = ledger.errors_of(group, drill).filter(|it| it.plane == plane).map(|it| it.term);
    // A drill has an event of its own.
    if let (None, None, Some(other)) = (known, drill, ledger.settings.other_plane(&plane)) {
        let text = proof.reason(&plane, other);
        ledger.emit(entry, EventKind::Health, Some(group.clone()), text);
    }
    let was_unconfirmed = ledger.errors_of(group, drill).map(|it| it.proof.basis.is_unconfirmed);
    if known != Some(entry.term) || was_unconfirmed != Some(proof.basis.is_unconfirmed) {
        entry.applied.push(Applied::Users(group.clone()));
    }
    let until = ledger.time + limits::USER_ERRORS_LAST;
    let context = context.filter(|_| ledger.has(Ruleset::V13)).map(|it| ErrorContext {
        // The obstacles depend on the group's facts, so those cannot look them up in turn.
        allows_steps: (it.allows_steps || ledger.had_steps(group))
            && ledger.can_try_in_steps(group),
        ..it.clone()
    });
    let errors =
        UserErrors { plane, proof, drill, term: entry.term, until, current: true, context };
    if let Some(state) = ledger.groups.users_mut(group, UsersKey(())) {
        *state.user_errors = Some(Arc::new(errors));
    }
    ledger.set_timers();
}

/// Ends the evidence that was not renewed in time.
pub(crate) fn expire_user_errors(ledger: &mut Ledger, entry: &mut Entry) {
    let now = ledger.time;
    let expired = |it: &Arc<UserErrors>| it.current && it.until <= now;
    for group in ledger.groups.select(|state| state.user_errors.as_ref().is_some_and(expired)) {
        let state = ledger.groups.users_mut(&group, UsersKey(()));
        let Some(errors) = state.and_then(|state| state.user_errors.as_mut()) else { continue };
        Arc::make_mut(errors).current = false;
        let (plane, is_real) = (errors.plane.clone(), errors.drill.is_none());
        // A plane that was left has no users, so the end of the evidence says nothing about it.
        if is_real && ledger.is_active(&group, &plane) {
            let text = reasons::users_evidence_ended(&plane);
            ledger.emit(entry, EventKind::Health, Some(group.clone()), text);
        }
        entry.applied.push(Applied::Users(group));
    }
}
