//! The replicated state: one store for each capability. Cheap to clone: the large parts are shared until they change.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::access::token::AccessStore;
use super::alarm::state::AlarmStore;
use super::approval::ask::ApprovalStore;
use super::drill::state::DrillStore;
use super::evacuation::command::EvacuationStore;
use super::event::{EventKind, EventStore, LoggedEvent};
use super::freeze::placed::FreezeStore;
use super::groups::GroupStore;
use super::lease::state::LeaseStore;
use super::limits;
use super::member::state::MemberStore;
use super::outage::month::OutageStore;
use super::question::state::VoteStore;
use super::request_outcomes::Settled;
use super::routing::RouteStore;
use super::settings::kept::SettingsStore;
use super::shift::state::ShiftStore;
use super::since::EVENTS_SINCE;
use super::since::REASONS_SINCE;
use super::switchover::state::SwitchoverStore;
use super::{Applied, Audit, RefusalReason, Refused};
use crate::domain::{EventId, Form, GroupName, LedgerTime, Reason, Reasons, WallTime};

/// What the cluster has agreed. Any capability can read any store, but changes that of another only through its functions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ledger {
    pub(super) index: u64,
    pub(super) term: u64,
    pub(super) time: LedgerTime,
    pub(super) wall: WallTime,
    /// 0 means 1: nothing was raised yet.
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
    pub(super) outages: OutageStore,
    pub(super) alarms: AlarmStore,
    pub(super) freezes: FreezeStore,
    pub(super) votes: VoteStore,
    pub(super) switchovers: SwitchoverStore,
    pub(super) leases: LeaseStore,
    pub(super) groups: GroupStore,
    pub(super) settled: Arc<Settled>,
    pub(super) audit: Audit,
    /// When the next thing ends by itself: follows from what does.
    pub(super) next_timer: Option<LedgerTime>,
    /// Where and when it is applied, which no apply may ask: for the faults that do.
    #[cfg(any(feature = "mutants", debug_assertions))]
    pub(super) here: (u64, WallTime),
}

/// What is known while one entry is applied.
#[derive(Debug, Default)]
pub(crate) struct Entry {
    pub(super) index: u64,
    pub(super) term: u64,
    /// Switchovers that this entry decided so far.
    pub(super) decided: u32,
    /// Events that this entry made so far.
    pub(super) told: u32,
    /// Asks that this entry made so far.
    pub(super) asked: u32,
    /// Alarms that this entry raised so far.
    pub(super) raised: u32,
    /// Drills that this entry began so far.
    pub(super) drilled: u32,
    /// Shifts that this entry began so far.
    pub(super) shifted: u32,
    /// Groups whose route changed.
    pub(super) routed: BTreeSet<GroupName>,
    pub(super) applied: Vec<Applied>,
}

impl Entry {
    /// Reports a refusal that no request waits for.
    pub(super) fn refuse(&mut self, what: Refused, reason: RefusalReason) {
        self.applied.push(Applied::Refused(what, reason));
    }
}

impl Ledger {
    /// Notes what happened while this entry is applied.
    pub(super) fn emit(
        &mut self,
        entry: &mut Entry,
        kind: EventKind,
        group: Option<GroupName>,
        text: Reason,
    ) -> Option<EventId> {
        if self.ruleset() < EVENTS_SINCE {
            return None;
        }
        let id = EventId { index: entry.index, nth: entry.told };
        entry.told += 1;
        let (text, reasons) = (self.form().of(text), Reasons::default());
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

    /// The rules by which commands are ratified: [`super::RULESET`] of the oldest member.
    pub fn ruleset(&self) -> u32 {
        self.ruleset.max(1)
    }

    /// The form in which this ruleset stores reasons. Every reason passes through it on its way into the state or the log.
    pub const fn form(&self) -> Form {
        if self.ruleset >= REASONS_SINCE { Form::Structured } else { Form::Legacy }
    }

    /// `reason` in the form of this ruleset, cut to [`limits::REASON_MAX`].
    pub(crate) fn bounded(&self, reason: Reason) -> Reason {
        self.form().of(reason).shortened(limits::REASON_MAX)
    }
}
