//! What others may see of the state.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{
    Alarms, AllUnreturned, ApprovalRequest, Audit, Cluster, Drills, Evacuations, Events,
    GroupState, KeptConfig, Ledger, Members, Months, ObserverState, Outcome, Question, RequestKey,
    Restriction, Shifts, TokenState,
};
use crate::domain::{
    AskId, EvacuationId, GroupName, LedgerTime, MemberId, PlaneName, PrincipalName, QuestionId,
    Reason, Route, ServiceName, Stamp, SwitchoverId, WallTime,
};
use crate::lease::GroupLease;
use crate::switchover::Switchover;

impl Ledger {
    /// Raft index of the last applied entry.
    pub const fn index(&self) -> u64 {
        self.index
    }

    /// Raft term of the last applied entry.
    pub const fn term(&self) -> u64 {
        self.term
    }

    /// Replacements and moves of controllers.
    pub fn members(&self) -> &Members {
        self.members.members()
    }

    /// Ledger time.
    pub const fn time(&self) -> LedgerTime {
        self.time
    }

    /// The latest wall clock that a leader logged.
    pub const fn wall(&self) -> WallTime {
        self.wall
    }

    /// The settings in force.
    pub const fn config(&self) -> Option<&Arc<Cluster>> {
        self.settings.config().as_ref()
    }

    /// Their number.
    pub const fn config_version(&self) -> u64 {
        *self.settings.config_version()
    }

    /// Texts of the newest configurations, by number; the one in force may lack.
    pub fn configs(&self) -> &BTreeMap<u64, Arc<KeptConfig>> {
        self.settings.configs()
    }

    /// Tokens by name, revoked ones among them.
    pub const fn tokens(&self) -> &Arc<BTreeMap<PrincipalName, Arc<TokenState>>> {
        self.access.tokens()
    }

    /// Questions to people, by id.
    pub const fn asks(&self) -> &Arc<BTreeMap<AskId, Arc<ApprovalRequest>>> {
        self.approvals.asks()
    }

    /// Moves that are practised.
    pub const fn drills(&self) -> &Arc<Drills> {
        self.drills.drills()
    }

    /// Planes that were left by all.
    pub const fn evacuations(&self) -> &Arc<Evacuations> {
        self.evacuations.evacuations()
    }

    /// Moves by and by.
    pub const fn shifts(&self) -> &Arc<Shifts> {
        self.shifts.shifts()
    }

    /// What stands against the cluster.
    pub const fn alarms_kept(&self) -> &Arc<Alarms> {
        self.alarms.alarms()
    }

    /// Who drained the planes, and until when.
    pub const fn drains(&self) -> &BTreeMap<PlaneName, Restriction> {
        self.freezes.drains()
    }

    /// What happened, the newest of it.
    pub const fn events(&self) -> &Arc<Events> {
        self.events.events()
    }

    /// Index of the entry that last changed a route or the configuration.
    pub const fn revision(&self) -> u64 {
        *self.routing.revision()
    }

    /// Routes by group.
    pub const fn routes(&self) -> &Arc<BTreeMap<GroupName, Route>> {
        self.routing.routes()
    }

    /// Groups by name.
    pub fn groups(&self) -> &BTreeMap<GroupName, GroupState> {
        self.groups.all()
    }

    /// Observers by member.
    pub const fn observers(&self) -> &BTreeMap<MemberId, ObserverState> {
        self.votes.observers()
    }

    /// Questions, open and recently closed.
    pub fn questions(&self) -> &BTreeMap<QuestionId, Arc<Question>> {
        self.votes.questions()
    }

    /// The open ones, oldest first.
    pub fn open_questions(&self) -> impl Iterator<Item = (QuestionId, &Question)> {
        self.votes.open().iter().filter_map(|id| Some((*id, self.questions().get(id)?.as_ref())))
    }

    /// Switchovers by id.
    pub fn switchovers(&self) -> &BTreeMap<SwitchoverId, Arc<Switchover>> {
        self.switchovers.switchovers()
    }

    /// Drained planes, each with the reason.
    pub const fn drained(&self) -> &BTreeMap<PlaneName, Reason> {
        self.freezes.drained()
    }

    /// Serials by zone.
    pub const fn serials(&self) -> &BTreeMap<String, u32> {
        self.routing.serials()
    }

    /// How many outcomes of requests are kept.
    pub fn outcomes_kept(&self) -> usize {
        self.settled.len()
    }

    /// The audit chain's end.
    pub const fn audit(&self) -> &Audit {
        &self.audit
    }

    /// The group that a service belongs to.
    pub fn group_of(&self, service: &ServiceName) -> Option<&GroupName> {
        self.settings.group_of().get(service)
    }

    /// Whether a switchover bars a newer decision for the group.
    pub fn in_flight(&self, group: &GroupName) -> bool {
        self.last_switchover(group).is_some_and(|s| s.state.in_flight())
    }

    /// What came of a request, if it was applied and is not forgotten.
    pub fn outcome(&self, request: &RequestKey) -> Option<&Outcome> {
        self.settled.outcome(request)
    }

    /// When the next thing ends by itself.
    pub const fn next_timer(&self) -> Option<LedgerTime> {
        self.next_timer
    }

    /// Outages by month.
    pub fn months(&self) -> &Months {
        self.outages.months()
    }

    /// Agents that never said that they had stopped.
    pub fn unreturned(&self) -> &AllUnreturned {
        self.leases.unreturned()
    }

    /// Leases by group.
    pub fn tenures(&self) -> &BTreeMap<GroupName, Arc<GroupLease>> {
        self.leases.tenures()
    }

    /// The lease of a group, if it is exclusive: of one that there is no more, until nobody acts for it.
    pub fn tenure(&self, group: &GroupName) -> Option<&GroupLease> {
        let config = self.config();
        let gone = || config.is_none_or(|config| !config.groups.contains_key(group));
        self.last_tenure(group).filter(|_| self.is_exclusive(group) || gone())
    }

    /// Whether the configuration has a group of this name of which one plane may act.
    pub fn is_exclusive(&self, group: &GroupName) -> bool {
        let settings = self.settings.group(group);
        settings.is_some_and(|settings| settings.exclusive.is_some())
    }

    /// The evacuation that is running.
    pub fn evacuating(&self) -> Option<EvacuationId> {
        let (id, last) = self.evacuations().last_key_value()?;
        last.ended.is_none().then_some(*id)
    }

    /// The time of the last entry, by both clocks.
    pub(super) const fn stamp(&self) -> Stamp {
        Stamp { at: self.time, wall: self.wall }
    }

    /// The last switchover of a group, ended or not.
    pub(crate) fn last_switchover(&self, group: &GroupName) -> Option<&Arc<Switchover>> {
        self.switchovers().get(&self.groups().get(group)?.switchover?)
    }

    /// Like [`Self::tenure`], but also the lease of a group that has become shared, until nobody acts by it any more.
    pub fn last_tenure(&self, group: &GroupName) -> Option<&GroupLease> {
        self.tenures().get(group).map(AsRef::as_ref)
    }
}

/// The answer to a request with this idempotency key, if an earlier request has used the key.
pub fn outcome_of_key(ledger: &Ledger, client: super::ClientKey) -> Option<Outcome> {
    ledger.settled.outcome_of_key(client)
}
