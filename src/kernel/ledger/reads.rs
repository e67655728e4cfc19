//! Read-only accessors of the ledger.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{
    AskId, EvacuationId, GroupName, LedgerTime, MemberId, PlaneName, PrincipalName, QuestionId,
    Reason, Route, ServiceName, Stamp, SwitchoverId, WallTime,
};

use super::{
    Alarms, AllUnreturned, ApprovalRequest, Audit, Cluster, Drills, Evacuations, Events,
    GroupState, KeptConfig, Ledger, Members, Months, ObserverState, Outcome, Question, RequestKey,
    Restriction, Shifts, TokenState,
};
use crate::lease::GroupLease;
use crate::switchover::Switchover;

impl Ledger {
    /// Returns the Raft index of the last applied entry.
    pub const fn index(&self) -> u64 {
        self.index
    }

    /// Returns the Raft term of the last applied entry.
    pub const fn term(&self) -> u64 {
        self.term
    }

    /// Returns the state of replacements and address changes of controllers.
    pub fn members(&self) -> &Members {
        self.members.members()
    }

    /// Returns the ledger time.
    pub const fn time(&self) -> LedgerTime {
        self.time
    }

    /// Returns the cluster time of the last entry.
    pub const fn wall(&self) -> WallTime {
        self.wall
    }

    /// Returns the configuration in force.
    pub const fn config(&self) -> Option<&Arc<Cluster>> {
        self.settings.config().as_ref()
    }

    /// Returns the version of the configuration in force.
    pub const fn config_version(&self) -> u64 {
        *self.settings.config_version()
    }

    /// Returns the texts of the latest configurations by version. The text of the current one may
    /// be missing.
    pub fn configs(&self) -> &BTreeMap<u64, Arc<KeptConfig>> {
        self.settings.configs()
    }

    /// Returns the tokens by name, including revoked ones.
    pub const fn tokens(&self) -> &Arc<BTreeMap<PrincipalName, Arc<TokenState>>> {
        self.access.tokens()
    }

    /// Returns the approval requests (asks) by id.
    pub const fn asks(&self) -> &Arc<BTreeMap<AskId, Arc<ApprovalRequest>>> {
        self.approvals.asks()
    }

    /// Returns the running and recent drills.
    pub const fn drills(&self) -> &Arc<Drills> {
        self.drills.drills()
    }

    /// Returns the running and recent evacuations.
    pub const fn evacuations(&self) -> &Arc<Evacuations> {
        self.evacuations.evacuations()
    }

    /// Returns the running and recent gradual shifts.
    pub const fn shifts(&self) -> &Arc<Shifts> {
        self.shifts.shifts()
    }

    /// Returns the open alarms and undelivered notifications.
    pub const fn alarms_kept(&self) -> &Arc<Alarms> {
        self.alarms.alarms()
    }

    /// Returns the author and expiry of each plane's exclusion (drain).
    pub const fn drains(&self) -> &BTreeMap<PlaneName, Restriction> {
        self.freezes.drains()
    }

    /// Returns the most recent events.
    pub const fn events(&self) -> &Arc<Events> {
        self.events.events()
    }

    /// Returns the index of the entry that last changed a route or the configuration.
    pub const fn revision(&self) -> u64 {
        *self.routing.revision()
    }

    pub const fn routes(&self) -> &Arc<BTreeMap<GroupName, Route>> {
        self.routing.routes()
    }

    pub fn groups(&self) -> &BTreeMap<GroupName, GroupState> {
        self.groups.all()
    }

    pub const fn observers(&self) -> &BTreeMap<MemberId, ObserverState> {
        self.votes.observers()
    }

    /// Returns the open and recently closed confirmation rounds (questions).
    pub fn questions(&self) -> &BTreeMap<QuestionId, Arc<Question>> {
        self.votes.questions()
    }

    /// Returns the open confirmation rounds, oldest first.
    pub fn open_questions(&self) -> impl Iterator<Item = (QuestionId, &Question)> {
        self.votes.open().iter().filter_map(|id| Some((*id, self.questions().get(id)?.as_ref())))
    }

    pub fn switchovers(&self) -> &BTreeMap<SwitchoverId, Arc<Switchover>> {
        self.switchovers.switchovers()
    }

    /// Returns the excluded (drained) planes, each with the reason.
    pub const fn drained(&self) -> &BTreeMap<PlaneName, Reason> {
        self.freezes.drained()
    }

    /// Returns the serial of each DNS zone.
    pub const fn serials(&self) -> &BTreeMap<String, u32> {
        self.routing.serials()
    }

    /// Returns the number of retained request outcomes.
    pub fn outcomes_kept(&self) -> usize {
        self.settled.len()
    }

    /// Returns the head and latest links of the audit chain.
    pub const fn audit(&self) -> &Audit {
        &self.audit
    }

    /// Returns the group that `service` belongs to.
    pub fn group_of(&self, service: &ServiceName) -> Option<&GroupName> {
        self.settings.group_of().get(service)
    }

    /// Returns whether a switchover in progress blocks a new decision for the group.
    pub fn in_flight(&self, group: &GroupName) -> bool {
        self.last_switchover(group).is_some_and(|s| s.state.in_flight())
    }

    /// Returns the outcome of a request, if it was applied and is still retained.
    pub fn outcome(&self, request: &RequestKey) -> Option<&Outcome> {
        self.settled.outcome(request)
    }

    /// Returns the time of the next timer, such as the expiry of a freeze.
    pub const fn next_timer(&self) -> Option<LedgerTime> {
        self.next_timer
    }

    /// Returns the outage statistics by month.
    pub fn months(&self) -> &Months {
        self.outages.months()
    }

    /// Returns the agents that never confirmed that they had stopped.
    pub fn unreturned(&self) -> &AllUnreturned {
        self.leases.unreturned()
    }

    /// Returns the lease state (tenure) of each group that has one.
    pub fn tenures(&self) -> &BTreeMap<GroupName, Arc<GroupLease>> {
        self.leases.tenures()
    }

    /// Returns the lease state of an exclusive group. A removed group keeps it until its service is
    /// known to have stopped.
    pub fn tenure(&self, group: &GroupName) -> Option<&GroupLease> {
        let config = self.config();
        let gone = || config.is_none_or(|config| !config.groups.contains_key(group));
        self.last_tenure(group).filter(|_| self.is_exclusive(group) || gone())
    }

    /// Returns whether `group` is configured as exclusive.
    pub fn is_exclusive(&self, group: &GroupName) -> bool {
        let settings = self.settings.group(group);
        settings.is_some_and(|settings| settings.exclusive.is_some())
    }

    /// Returns the id of the running evacuation.
    pub fn evacuating(&self) -> Option<EvacuationId> {
        let (id, last) = self.evacuations().last_key_value()?;
        last.ended.is_none().then_some(*id)
    }

    /// Returns the time of the last entry as ledger time and as cluster time.
    pub(crate) const fn stamp(&self) -> Stamp {
        Stamp { at: self.time, wall: self.wall }
    }

    /// Returns the latest switchover of a group, whether or not it has ended.
    pub(crate) fn last_switchover(&self, group: &GroupName) -> Option<&Arc<Switchover>> {
        self.switchovers().get(&self.groups().get(group)?.switchover?)
    }

    /// Like [`Self::tenure`], but also returns the lease of a group that has become shared, until
    /// its holders are known to have stopped.
    pub fn last_tenure(&self, group: &GroupName) -> Option<&GroupLease> {
        self.tenures().get(group).map(AsRef::as_ref)
    }
}

impl Ledger {
    /// Returns the outcome for a request whose idempotency key an earlier request has used.
    pub fn outcome_of_key(&self, client: super::ClientKey) -> Option<Outcome> {
        self.settled.outcome_of_key(client)
    }
}
