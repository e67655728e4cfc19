//! Tracks the last contact of any member with each agent, for display and to keep a running agent's
//! name from being taken. Also builds the responses to lease renewals.
//!
//! A *holder* is an agent or gateway process that is registered for the lease of an exclusive
//! group.

use std::collections::BTreeSet;
use std::sync::Arc;

use biplane_model::{GroupName, Moment};
use serde::{Deserialize, Serialize};

use super::heard::HolderLiveness;
use crate::controller::member::peers::Peers;
use crate::controller::peer::PeerMessage;
use crate::controller::{Action, Context, HolderContacts, Refusal, RefusalKind, Sink, limits};
use crate::lease::limits::{GROUPS_TOGETHER, RUNS_TOGETHER};
use crate::lease::{
    GroupLease, Holder, RegisteredHolder, Registration, RegistrationState, Renewal, RenewalReply,
    Run, answer,
};
use crate::ledger::{DRILLS_SINCE, Ledger};

/// The last contact with each holder, and the contacts not yet shared with the other members.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Holders {
    heard: Arc<HolderContacts>,
    untold: BTreeSet<Holder>,
}

impl Holders {
    pub(crate) const fn heard(&self) -> &Arc<HolderContacts> {
        &self.heard
    }

    pub(crate) fn size(&self) -> usize {
        self.heard.0.len().max(self.untold.len())
    }

    fn note(&mut self, holder: &Holder, now: Moment) {
        let at = &mut Arc::make_mut(&mut self.heard).0;
        if let Some(known) = at.get_mut(holder) {
            *known = now;
        } else if at.len() < limits::HOLDERS_HEARD {
            at.insert(holder.clone(), now);
        }
    }

    /// Records a renewal request. Only registered holders are recorded, because any client with a
    /// token can invent names.
    pub(crate) fn hear(&mut self, cx: &Context, renewals: &[Renewal]) {
        let Some(Renewal { holder, plane, group, .. }) = renewals.first() else { return };
        let seat = RegisteredHolder { plane: plane.clone(), holder: holder.clone() };
        if cx.ledger.last_tenure(group).is_some_and(|tenure| tenure.seats().contains_key(&seat)) {
            self.note(holder, cx.now);
            if self.untold.len() < limits::HOLDERS_HEARD {
                self.untold.insert(holder.clone());
            }
        }
    }

    /// Forgets unregistered holders and shares new contacts with the other members. Called whenever
    /// this member sends its periodic status message.
    pub(crate) fn report_to_members(&mut self, cx: &Context, out: &mut Sink, peers: &Peers) {
        let untold = std::mem::take(&mut self.untold);
        if self.heard.0.is_empty() {
            return;
        }
        let seats = cx.ledger.tenures().values().flat_map(|tenure| tenure.seats().keys());
        let seated: BTreeSet<&Holder> = seats.map(|seat| &seat.holder).collect();
        if self.heard.0.keys().any(|holder| !seated.contains(holder)) {
            let heard = Arc::make_mut(&mut self.heard);
            heard.0.retain(|holder, _| seated.contains(holder));
        }
        if untold.is_empty() {
            return;
        }
        let frame = PeerMessage::Holders(untold.into_iter().collect()).encode();
        peers.broadcast_since(cx, out, DRILLS_SINCE, &frame);
    }

    /// Called when a group's lease changes. A newly registered holder has just contacted some
    /// member, so this counts as contact.
    pub(crate) fn note_new_holders(&mut self, cx: &Context, group: &GroupName) {
        let Some(tenure) = cx.ledger.last_tenure(group) else { return };
        let unmet = |seat: &&RegisteredHolder| !self.heard.0.contains_key(&seat.holder);
        let new: Vec<Holder> =
            tenure.seats().keys().filter(unmet).map(|seat| seat.holder.clone()).collect();
        self.on_holders(cx, new);
    }

    pub(crate) fn on_holders(&mut self, cx: &Context, holders: Vec<Holder>) {
        let now = cx.now;
        holders.iter().for_each(|holder| self.note(holder, now));
    }

    pub(crate) fn listener(&self, cx: &Context) -> HolderLiveness<'_> {
        HolderLiveness { heard: &self.heard, since: cx.started, now: cx.now }
    }

    /// Refuses a registration under the name of a running agent. Two processes with one name would
    /// displace each other for ever, stopping the service each time. So a newcomer must wait until
    /// the active agent is silent, unless it has that agent's disk or knows that it has ended.
    pub(crate) fn refuse_name_in_use(&self, cx: &Context, action: &Action) -> Option<Refusal> {
        let Action::Register { holder, groups, after, gateway: false, .. } = action else {
            return None;
        };
        groups.iter().find_map(|group| {
            let tenure = cx.ledger.last_tenure(group)?;
            let mut rivals = tenure.seats().iter();
            let (seat, known) =
                rivals.find(|(seat, known)| self.is_rival(cx, tenure, seat, known, holder, after))?;
            let name = &holder.name;
            let plane = &seat.plane;
            Some(Refusal {
                kind: RefusalKind::Conflict,
                why: format!("another agent is called {name}: it runs on {}, for {plane}", known.host).into(),
                next: "give each agent its own `name` in agent.toml; if this one replaces the other, stop that one: this \
                    one is accepted about 15 seconds later"
                    .to_owned(),
            })
        })
    }

    fn is_rival(
        &self,
        cx: &Context,
        tenure: &GroupLease,
        seat: &RegisteredHolder,
        known: &Registration,
        holder: &Holder,
        after: &BTreeSet<Run>,
    ) -> bool {
        let acts = tenure.active().filter(|(plane, _)| **plane == seat.plane);
        // Only a live, active agent keeps its name. A standby agent loses nothing if displaced, and
        // a dead agent must be replaceable before its plane may run the group.
        acts.is_some_and(|(_, epoch)| known.acts == Some(epoch))
            && seat.holder.name == holder.name
            && seat.holder.run != holder.run
            && !known.gateway
            && known.standing == (RegistrationState::Live {})
            && !after.contains(&seat.holder.run)
            && self.listener(cx).lives(tenure, seat)
    }
}

/// Refuses a holder's request that names too many groups or earlier processes.
pub(crate) fn too_many_groups(action: &Action) -> Option<Refusal> {
    let groups = match action {
        Action::Register { after, .. } | Action::Return { after, .. }
            if after.len() > RUNS_TOGETHER =>
        {
            return Some(Refusal {
                kind: RefusalKind::Unprocessable,
                why: format!("the request names {} earlier processes", after.len()).into(),
                next: format!("name at most {RUNS_TOGETHER}"),
            });
        }
        Action::Register { groups, .. } => groups.len(),
        Action::Started { acts, unwell, .. } => acts.len() + unwell.len(),
        Action::Return { fences, resigns, .. } => fences.len() + resigns.len(),
        Action::Renew(renewals) => renewals.len(),
        _ => 0,
    };
    (groups > GROUPS_TOGETHER).then(|| Refusal {
        kind: RefusalKind::Unprocessable,
        why: format!("the request names {groups} groups").into(),
        next: format!("name at most {GROUPS_TOGETHER} in one request"),
    })
}

/// Returns the responses to lease renewals. `ledger` must be a state that a quorum confirmed after
/// the requests arrived.
pub(crate) fn answer_renewals(ledger: &Ledger, renewals: &[Renewal]) -> Vec<RenewalReply> {
    let tenures = ledger.tenures();
    let mut next = tenures.range::<GroupName, _>(..);
    // A holder of many groups lists them in name order, so trying the next entry first avoids a
    // search.
    let mut find = |group: &GroupName| {
        let found = next.next().filter(|(name, _)| *name == group);
        found.or_else(|| {
            next = tenures.range::<GroupName, _>(group..);
            next.next().filter(|(name, _)| *name == group)
        })
    };
    answer(renewals.iter().cloned(), |group| find(group).map(|(_, tenure)| &**tenure))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;
    use crate::lease::HeldLease;

    #[test]
    fn renewal_is_judged_by_the_lease_of_its_own_group_only() {
        let mut f = Fixture::new(exclusive());
        f.register();
        let tenure = f.cx.ledger.tenure(&shop()).unwrap();
        let holder = tenure.seats().keys().next().unwrap().holder.clone();
        let mut hold = HeldLease::new((holder, shop(), plane("east")), *tenure.terms(), None);
        let own = hold.renew(tenure.last(), f.cx.now).unwrap();
        let unknown = Renewal { group: group("blog"), ..own.clone() };
        let answers = answer_renewals(&f.cx.ledger, &[own.clone(), unknown, own]);
        let granted = answers.iter().map(|it| matches!(it, RenewalReply::Granted(_)));
        assert!(granted.eq([true, false, true]), "{answers:?}");
    }
}
