//! Tracks the last contact of any controller with each agent, for display and to keep a running
//! agent's name from being taken. Also builds the responses to lease renewals.

use std::collections::BTreeSet;
use std::sync::Arc;

use biplane_model::{Collect as _, GroupName, Moment};
use serde::{Deserialize, Serialize};

use super::contacts::HolderLiveness;
use crate::controller::peer::PeerMessage;
use crate::controller::{Action, Context, HolderContacts, Refusal, RefusalKind, Sink, limits};
use crate::lease::limits::{GROUPS_TOGETHER, RUNS_TOGETHER};
use crate::lease::{
    GroupLease, Holder, RegisteredHolder, Registration, RegistrationState, Renewal, RenewalReply,
    Run, answer,
};
use crate::ledger::Ledger;

/// The last contact with each holder, and the contacts not yet shared with the other controllers.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Holders {
    #[serde(rename = "heard")]
    contacts: Arc<HolderContacts>,
    #[serde(rename = "untold")]
    unreported: BTreeSet<Holder>,
}

impl Holders {
    pub(crate) const fn contacts(&self) -> &Arc<HolderContacts> {
        &self.contacts
    }

    pub(crate) fn size(&self) -> usize {
        self.contacts.0.len().max(self.unreported.len())
    }

    fn note(&mut self, holder: &Holder, now: Moment) {
        let at = &mut Arc::make_mut(&mut self.contacts).0;
        if let Some(known) = at.get_mut(holder) {
            *known = now;
        } else if at.len() < limits::HOLDERS_HEARD {
            at.insert(holder.clone(), now);
        }
    }

    /// Records a renewal request. Only registered holders are recorded, because any client with a
    /// token can invent names.
    pub(crate) fn record_contact(&mut self, cx: &Context, renewals: &[Renewal]) {
        let Some(Renewal { holder, plane, group, .. }) = renewals.first() else { return };
        let registered = RegisteredHolder { plane: plane.clone(), holder: holder.clone() };
        if cx.ledger.last_tenure(group).is_some_and(|lease| lease.seats().contains_key(&registered))
        {
            self.note(holder, cx.now);
            if self.unreported.len() < limits::HOLDERS_HEARD {
                self.unreported.insert(holder.clone());
            }
        }
    }

    /// Forgets unregistered holders and shares new contacts with the other controllers. Called
    /// whenever this controller sends its periodic status message.
    pub(crate) fn report_to_controllers(&mut self, cx: &Context, out: &mut Sink) {
        let unreported = std::mem::take(&mut self.unreported);
        if self.contacts.0.is_empty() {
            return;
        }
        let holders = cx.ledger.tenures().values().flat_map(|lease| lease.seats().keys());
        let seated: BTreeSet<&Holder> = holders.map(|registered| &registered.holder).collect_set();
        if self.contacts.0.keys().any(|holder| !seated.contains(holder)) {
            let contacts = Arc::make_mut(&mut self.contacts);
            contacts.0.retain(|holder, _| seated.contains(holder));
        }
        if unreported.is_empty() {
            return;
        }
        out.broadcast(cx, &PeerMessage::Holders(unreported.into_iter().collect()));
    }

    /// Called when a group's lease changes. A newly registered holder has just contacted some
    /// controller, so this counts as contact.
    pub(crate) fn note_new_holders(&mut self, cx: &Context, group: &GroupName) {
        let Some(lease) = cx.ledger.last_tenure(group) else { return };
        let new = lease.seats().iter().filter(|(it, known)| {
            known.at == cx.ledger.index() && !self.contacts.0.contains_key(&it.holder)
        });
        self.on_holders(cx, new.map(|(it, _)| it.holder.clone()).collect());
    }

    pub(crate) fn on_holders(&mut self, cx: &Context, holders: Vec<Holder>) {
        let now = cx.now;
        holders.iter().for_each(|holder| self.note(holder, now));
    }

    pub(crate) fn listener(&self, cx: &Context) -> HolderLiveness<'_> {
        HolderLiveness { contacts: &self.contacts, since: cx.started, now: cx.now }
    }

    /// Refuses a registration under the name of a running agent. Two processes with one name would
    /// displace each other for ever, stopping the service each time. So a newcomer must wait until
    /// the active agent is silent, unless it has that agent's disk or knows that it has ended.
    pub(crate) fn refuse_name_in_use(&self, cx: &Context, action: &Action) -> Option<Refusal> {
        let Action::Register { holder, groups, after, gateway: false, .. } = action else {
            return None;
        };
        groups.iter().find_map(|group| {
            let lease = cx.ledger.last_tenure(group)?;
            let mut rivals = lease.seats().iter();
            let (registered, known) =
                rivals.find(|(registered, known)| self.is_rival(cx, lease, registered, known, holder, after))?;
            let name = &holder.name;
            let plane = &registered.plane;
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
        lease: &GroupLease,
        registered: &RegisteredHolder,
        known: &Registration,
        holder: &Holder,
        after: &BTreeSet<Run>,
    ) -> bool {
        let acts = lease.active().filter(|(plane, _)| **plane == registered.plane);
        // Only a live, active agent keeps its name. A standby agent loses nothing if displaced, and
        // a dead agent must be replaceable before its plane may run the group.
        acts.is_some_and(|(_, epoch)| known.acts == Some(epoch))
            && registered.holder.name == holder.name
            && registered.holder.run != holder.run
            && !known.gateway
            && known.standing == (RegistrationState::Live {})
            && !after.contains(&registered.holder.run)
            && self.listener(cx).lives(lease, registered)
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
    answer(renewals.iter().cloned(), |group| find(group).map(|(_, lease)| &**lease))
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
        let lease = f.cx.ledger.tenure(&shop()).unwrap();
        let holder = lease.seats().keys().next().unwrap().holder.clone();
        let mut hold = HeldLease::new((holder, shop(), plane("east")), *lease.terms(), None);
        let own = hold.renew(lease.last(), f.cx.now).unwrap();
        let unknown = Renewal { group: group("blog"), ..own.clone() };
        let answers = answer_renewals(&f.cx.ledger, &[own.clone(), unknown, own]);
        let granted = answers.iter().map(|it| matches!(it, RenewalReply::Granted(_)));
        assert!(granted.eq([true, false, true]), "{answers:?}");
    }

    #[test]
    fn registration_is_no_sign_of_life_of_other_holders() {
        let mut f = Fixture::new(exclusive());
        f.register_agent("silent", "west");
        f.register_agent("new", "east");
        let mut restarted = Holders::default();
        restarted.note_new_holders(&f.cx, &shop());
        assert!(restarted.contacts.0.keys().map(|it| it.name.as_str()).eq(["new"]));
    }

    #[test]
    fn silent_standby_agent_is_not_said_to_run_the_service() {
        let mut f = Fixture::new(exclusive());
        f.register_agent("standby", "west");
        f.pass(10 * limits::AGENT_SILENT);
        let alarms = Holders::default().listener(&f.cx).agents_in_trouble(&f.cx.ledger);
        assert_eq!(alarms["standby"].1.kind(), Some("standby_agent_silent"));
    }

    #[test]
    fn only_contacts_of_registered_holders_are_kept() {
        let mut f = Fixture::new(exclusive());
        f.register();
        let lease = f.cx.ledger.tenure(&shop()).unwrap();
        let known = lease.seats().keys().next().unwrap().holder.clone();
        let unknown = Holder { run: Run(9), ..known.clone() };
        let mut holders = Holders::default();
        for holder in [known.clone(), unknown.clone()] {
            let mut hold = HeldLease::new((holder, shop(), plane("east")), *lease.terms(), None);
            holders.record_contact(&f.cx, &[hold.renew(lease.last(), f.cx.now).unwrap()]);
        }
        assert!(holders.contacts.0.keys().eq([&known]));
        holders.on_holders(&f.cx, vec![unknown]);
        holders.report_to_controllers(&f.cx, &mut f.out);
        assert!(holders.contacts.0.keys().eq([&known]));
    }
}
