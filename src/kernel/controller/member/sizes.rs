//! Reports the sizes of a controller's tables with their limits, to check that nothing grows
//! without bound.

use std::collections::BTreeMap;

use crate::consensus::limits as consensus;
use crate::controller::{Controller, limits};
use crate::ledger::{AlarmKind, limits as ledger};

/// The size and limit of one table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size {
    /// A short name of the table's contents.
    pub of: &'static str,
    /// The current number of items.
    pub is: usize,
    /// The maximum number of items.
    pub at_most: usize,
}

const fn size(of: &'static str, is: usize, at_most: usize) -> Size {
    Size { of, is, at_most }
}

impl Controller {
    /// Returns the sizes of all bounded tables. Call it between inputs.
    pub fn sizes(&self) -> Vec<Size> {
        let mut sizes = Vec::new();
        self.own_sizes(|size| sizes.push(size));
        sizes.extend(self.ledger_sizes());
        sizes
    }

    /// Calls `tell` with the size of each table that can grow with any input. The callback lets a
    /// caller check limits without allocating a list.
    pub fn own_sizes(&self, mut report: impl FnMut(Size)) {
        let groups = self.cx.ledger.groups().len();
        let controllers = self.cx.participant_count();
        let switchovers = 2 * ledger::SWITCHOVERS_KEPT + groups;
        let state = &self.cx.ledger;
        let holders: usize = state.tenures().values().map(|lease| lease.seats().len()).sum();
        let groups_waited = holders + state.tenures().len();
        let (requests, keys) = self.requests.sizes();
        let (readies, messages) = self.consensus.waiting();
        // Each confirmed write may start a compaction, and at most `PERSISTS` writes are confirmed
        // before the oldest compaction ends.
        let writes = 2 * consensus::PERSISTS + 1;
        let (lost, counted) = self.soft.losses.sizes();
        let counts = 2 + (limits::LOSSES_BEFORE.as_secs() / limits::LOSSES_STEP.as_secs()) as usize;
        let digests = usize::try_from(limits::DIGESTS_KEPT).unwrap_or(usize::MAX);
        report(size("requests", requests, limits::REQUESTS));
        report(size("keys of requests", keys, limits::REQUESTS));
        report(size("reads", self.reads.size(), limits::REQUESTS));
        report(size("writes under way", self.participation.writes(), writes));
        report(size("readies that wait for the disk", readies, consensus::READIES));
        report(size("messages held", messages, consensus::HELD_MESSAGES + consensus::MEMBERS));
        report(size("commands to propose", self.out.commands().len(), limits::OUTBOX));
        self.leader.sizes(&self.cx, holders, |of, is, at_most| report(size(of, is, at_most)));
        // A round that its groups have left for a newer one stays open until its time is over.
        let rounds = groups.max(state.open_questions().count());
        report(size("questions that are answered", self.soft.local.size(), rounds));
        report(size("notes of waits for leases", self.soft.waits.size(), groups_waited));
        report(size("holders heard", self.soft.holders.size(), limits::HOLDERS_HEARD));
        report(size("gateways", self.soft.gateways.last_reports().len(), limits::GATEWAYS));
        report(size("groups of which connections were lost", lost, groups));
        report(size("counts of them of one group", self.soft.losses.longest(), counts));
        report(size("switchovers whose losses are counted", counted, 2 * switchovers));
        report(size("gateways that count for shifts", self.soft.shifting.size(), limits::GATEWAYS));
        report(size("groups with records of users", self.soft.served.size(), groups));
        report(size("path reports", self.soft.paths.size(), limits::GATEWAYS));
        report(size("members heard", self.soft.peers.last_contact().len(), controllers));
        report(size("digests", self.soft.agreement.size(), digests));
    }

    /// Returns the sizes of the ledger's tables, which only change when an entry is applied.
    pub fn ledger_sizes(&self) -> [Size; 14] {
        let state = &self.cx.ledger;
        let groups = state.groups().len();
        let controllers = self.cx.participant_count().max(self.cx.file.observing().configured());
        let switchovers = 2 * ledger::SWITCHOVERS_KEPT + groups;
        let alarms = state.alarms_kept();
        let unreturned = state.unreturned().values().map(BTreeMap::len).sum();
        let votes = state.questions().values().map(|round| round.ballots.len()).max();
        [
            size("shifts that go on", state.shifts().live.len(), ledger::SHIFTS_AT_ONCE),
            size("shifts", state.shifts().kept.len(), ledger::SHIFTS_KEPT + ledger::SHIFTS_AT_ONCE),
            size("questions", state.questions().len(), ledger::QUESTIONS_KEPT.max(groups)),
            size("ballots for one question", votes.unwrap_or_default(), controllers),
            size("switchovers", state.switchovers().len(), switchovers),
            size("outcomes", state.outcomes_kept(), ledger::OUTCOMES_KEPT),
            size("events", state.events().kept.len(), ledger::EVENTS_KEPT),
            size(
                "asks",
                state.asks().len(),
                ledger::ASKS_KEPT + ledger::PROPOSALS_KEPT + 3 * groups,
            ),
            size("drills", state.drills().kept.len(), ledger::DRILLS_KEPT + ledger::DRILLS_AT_ONCE),
            size("agents that fell silent", unreturned, ledger::UNRETURNED_KEPT),
            size("months of outages", state.months().len(), ledger::MONTHS_KEPT),
            size("alarms", alarms.open.len(), AlarmKind::ALL.len() * ledger::ALARMS_OF_KIND),
            size("notices", alarms.notices.len(), ledger::NOTICES_KEPT),
            size("links of the audit trail", state.audit().recent.len(), ledger::AUDIT_LINKS),
        ]
    }
}
