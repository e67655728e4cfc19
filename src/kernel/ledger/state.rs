//! The replicated state, with one store for each capability (a feature such as drills or leases).
//! It is cheap to clone, because the large parts are shared until they change.

use std::collections::BTreeSet;
use std::sync::Arc;

use biplane_model::mutants::ApplyingNode;
use biplane_model::{EventId, Form, GroupName, LedgerTime, Reason, Reasons, WallTime};

use super::access::token::AccessStore;
use super::alarm::state::AlarmStore;
use super::approval::ask::ApprovalStore;
use super::drill::state::DrillStore;
use super::evacuation::command::EvacuationStore;
use super::event::{EventKind, EventStore, LoggedEvent};
use super::freeze::restriction::FreezeStore;
use super::groups::GroupStore;
use super::lease::state::LeaseStore;
use super::limits;
use super::member::state::MemberStore;
use super::outage::month::OutageStore;
use super::request_outcomes::RequestOutcomes;
use super::rewind::Rewind;
use super::round::state::VoteStore;
use super::routing::RouteStore;
use super::settings::kept::SettingsStore;
use super::shift::state::ShiftStore;
use super::standby::state::StandbyStore;
use super::switchover::state::SwitchoverStore;
use super::{Applied, Audit, RefusalReason, Refused, Ruleset};

/// The replicated state of the cluster. A capability can read any store, but changes another
/// capability's store only through that capability's functions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ledger {
    pub(super) index: u64,
    pub(super) term: u64,
    pub(super) time: LedgerTime,
    pub(super) wall: WallTime,
    /// The last correction that set `wall` back, while it can be undone. Since ruleset 12.
    pub(super) rewind: Option<Arc<Rewind>>,
    /// The ruleset in force. It is 0 until it is first raised, which means ruleset 1.
    pub(super) ruleset: u32,
    pub(super) settings: SettingsStore,
    pub(super) members: MemberStore,
    pub(super) routing: RouteStore,
    pub(super) access: AccessStore,
    pub(super) events: EventStore,
    pub(super) approvals: ApprovalStore,
    pub(super) drills: DrillStore,
    pub(super) shifts: ShiftStore,
    pub(super) evacuations: EvacuationStore,
    pub(super) standby: StandbyStore,
    pub(super) outages: OutageStore,
    pub(super) alarms: AlarmStore,
    pub(super) freezes: FreezeStore,
    pub(super) votes: VoteStore,
    pub(super) switchovers: SwitchoverStore,
    pub(super) leases: LeaseStore,
    pub(super) groups: GroupStore,
    pub(super) settled: Arc<RequestOutcomes>,
    pub(super) audit: Audit,
    /// The time of the next timer, derived from the other fields.
    pub(super) next_timer: Option<LedgerTime>,
    /// The identity and clock of the controller that applies the log. Only the deliberate bugs of
    /// the `mutants` module may read it.
    pub(super) applying_node: ApplyingNode,
}

/// The working state while one log entry is applied. The counters number the ids that the entry
/// creates.
#[derive(Debug, Default)]
pub(crate) struct Entry {
    pub(super) index: u64,
    pub(super) term: u64,
    /// Number of switchovers that this entry has started so far.
    pub(super) decided: u32,
    /// Number of events that this entry has emitted so far.
    pub(super) events_emitted: u32,
    /// Number of approval requests that this entry has opened so far.
    pub(super) approvals_opened: u32,
    /// Number of alarms that this entry has raised so far.
    pub(super) raised: u32,
    /// Number of drills that this entry has started so far.
    pub(super) drills_started: u32,
    /// Number of gradual shifts that this entry has started so far.
    pub(super) shifts_started: u32,
    /// Groups whose route changed.
    pub(super) routed: BTreeSet<GroupName>,
    /// Groups for whose checks an observer has logged errors.
    pub(super) with_new_faults: BTreeSet<GroupName>,
    pub(super) applied: Vec<Applied>,
}

impl Entry {
    /// Records the refusal of a command that belongs to no client request.
    pub(super) fn refuse(&mut self, what: Refused, reason: RefusalReason) {
        self.applied.push(Applied::Refused(what, reason));
    }
}

impl Ledger {
    /// Tells the deliberate bugs of the `mutants` module which controller applies the next entry.
    /// `process` is any number that differs between processes, and `wall` is that controller's wall
    /// clock. Does nothing in a build without those bugs.
    #[doc(hidden)]
    pub const fn stand(&mut self, process: u64, wall: WallTime) {
        self.applying_node = ApplyingNode::new(process, wall.0);
    }

    /// Appends an event to the event log and returns its id. Returns `None` if the ruleset has no
    /// events.
    pub(super) fn emit(
        &mut self,
        entry: &mut Entry,
        kind: EventKind,
        group: Option<GroupName>,
        text: Reason,
    ) -> Option<EventId> {
        if !self.has(Ruleset::V2) {
            return None;
        }
        let id = EventId { index: entry.index, nth: entry.events_emitted };
        entry.events_emitted += 1;
        let text = self.form().of(text);
        let reasons = Reasons::default();
        self.events.push(LoggedEvent {
            id,
            at: self.wall,
            kind,
            group,
            text,
            reasons,
            about: None,
        });
        Some(id)
    }

    /// Returns the ruleset by which commands are applied. It is at most the [`super::RULESET`] of
    /// the oldest controller.
    pub fn ruleset(&self) -> u32 {
        self.ruleset.max(1)
    }

    /// Returns the form in which this ruleset stores the reasons for events and refusals: plain
    /// text or structured data. Every reason must be converted to it before it enters the state or
    /// the log.
    pub const fn form(&self) -> Form {
        if self.has(Ruleset::V9) { Form::Structured } else { Form::Legacy }
    }

    /// Returns `reason` in the form of this ruleset, truncated to [`limits::REASON_MAX`].
    pub(crate) fn bounded(&self, reason: Reason) -> Reason {
        self.form().of(reason).shortened(limits::REASON_MAX)
    }
}
