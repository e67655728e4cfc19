//! DNS servers that had not followed a switchover when it ended. The leader queries each until it
//! serves the route, and raises an alarm meanwhile. The switchover's record names them, so a new
//! leader can continue.

use std::collections::BTreeMap;

use biplane_model::{Epoch, GroupName, MemberId, Moment, PlaneName, Reason, SwitchoverId, reasons};
use serde::{Deserialize, Serialize};

use crate::controller::retry::Retry;
use crate::controller::{Context, Effect, Receipt, ReceiptOutcome, Sink, limits};
use crate::ledger::Ledger;

/// A server's last response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum DnsAnswer {
    /// The server has not been queried yet.
    Nothing,
    /// The server returned an older route.
    Old(PlaneName, Epoch),
    /// Nothing listens at the address, so it misdirects no users.
    Absent,
    /// The query failed or gave no usable response. The server may still respond to other clients.
    Silent(Reason),
}

/// A DNS server that has not followed a switchover.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct LateDnsServer {
    /// The newest switchover that the server had not followed.
    switchover: SwitchoverId,
    group: GroupName,
    #[serde(rename = "said")]
    last_answer: DnsAnswer,
    retry: Retry,
}

/// The DNS servers that the leader keeps querying.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct DnsBehind {
    late: BTreeMap<MemberId, LateDnsServer>,
    /// Whether this leader has scanned the switchovers of earlier leaders.
    taken_over: bool,
}

impl DnsBehind {
    pub(crate) fn next_due(&self) -> Moment {
        self.late.values().map(|late| late.retry.due()).min().unwrap_or(Moment::NEVER)
    }

    /// Returns the number of servers being polled.
    pub(crate) fn size(&self) -> usize {
        self.late.len()
    }

    /// Once a switchover has ended, starts polling the servers that its record lists as not yet
    /// following.
    pub(crate) fn on_switchover(&mut self, cx: &Context, id: SwitchoverId) {
        let Some(switchover) = cx.ledger.switchovers().get(&id) else { return };
        let Some(config) = cx.ledger.config() else { return };
        if !switchover.state.ended() {
            return;
        }
        // This switchover supersedes the group's earlier ones.
        self.late.retain(|_, late| late.group != switchover.group);
        for word in &switchover.converging {
            let controller =
                config.serving().find(|controller| word.is(&reasons::member(&controller.name)));
            let Some(controller) = controller.map(|controller| controller.id) else { continue };
            let known = self.late.get(&controller);
            if known.is_none_or(|known| known.switchover < id) {
                let group = switchover.group.clone();
                let last_answer = DnsAnswer::Nothing;
                let late =
                    LateDnsServer { switchover: id, group, last_answer, retry: Retry::at(cx.now) };
                self.late.insert(controller, late);
            }
        }
    }

    /// Queries the servers that are due.
    pub(crate) fn ask(&mut self, cx: &Context, out: &mut Sink) {
        if !std::mem::replace(&mut self.taken_over, true) {
            let last = cx.ledger.groups().values().filter_map(|state| state.switchover);
            last.for_each(|id| self.on_switchover(cx, id));
        }
        self.late.retain(|&member, late| {
            if late.retry.due() > cx.now {
                return true;
            }
            let server = cx.roster().get(member).and_then(|member| member.dns_address.clone());
            let zones = cx.ledger.config().into_iter().flat_map(|config| config.zones.values());
            let name = zones.flat_map(|zone| &zone.names).find(|name| name.group == late.group);
            let (Some(server), Some(name)) = (server, name.map(|name| name.name.clone())) else {
                return false;
            };
            late.retry.wait_until(cx.now + limits::DNS_BEHIND_PAUSE);
            late.retry.order(cx, out, Effect::AskDns { member, server, name }, limits::DNS_ASKED);
            true
        });
    }

    /// Handles the runtime's result (receipt) of a query. Returns false for any other result.
    pub(crate) fn on_receipt(&mut self, ledger: &Ledger, receipt: &Receipt) -> bool {
        let found = self.late.iter_mut().find(|(_, late)| late.retry.awaits(receipt));
        let Some((controller, late)) = found else { return false };
        late.retry.finish(receipt.outcome.is_ok());
        let current = ledger.routes().get(&late.group).map(|route| route.epoch);
        late.last_answer = match &receipt.outcome {
            Ok(ReceiptOutcome::Dns(record)) if current.is_none_or(|now| record.epoch >= now) => {
                let controller = *controller;
                self.late.remove(&controller);
                return true;
            }
            Ok(ReceiptOutcome::Dns(record)) => DnsAnswer::Old(record.plane.clone(), record.epoch),
            Ok(ReceiptOutcome::Absent) => DnsAnswer::Absent,
            Ok(_) => DnsAnswer::Silent(reasons::dns_answer_unexpected()),
            Err(why) => DnsAnswer::Silent(why.as_str().into()),
        };
        true
    }

    /// Returns an alarm for each server that is behind or silent, as (controller name, group,
    /// text).
    pub(crate) fn troubles(&self, ledger: &Ledger) -> Vec<(String, GroupName, Reason)> {
        let Some(config) = ledger.config() else { return Vec::new() };
        let overdue = self.late.iter().filter_map(|(controller, late)| {
            let name = config.name_of(*controller)?;
            let group = &late.group;
            let route = ledger.routes().get(group)?;
            let text = match &late.last_answer {
                DnsAnswer::Nothing | DnsAnswer::Absent => return None,
                DnsAnswer::Old(plane, epoch) => {
                    reasons::dns_behind(&name, &group, &plane, &epoch, &route.plane, &route.epoch)
                }
                DnsAnswer::Silent(why) => {
                    reasons::dns_unconfirmed(&name, &group, &route.plane, &why)
                }
            };
            Some((name.to_string(), group.clone(), text))
        });
        overdue.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;
    use crate::switchover::{Kind, State};

    #[test]
    fn new_leader_polls_late_server_until_it_serves_route() {
        let mut f = Fixture::new(shared());
        let mut behind = DnsBehind::default();
        let old = f.dns();
        f.switch(Kind::Forced, State::Verifying);
        f.verified(vec![reasons::member(&"b")]);
        for (answer, late) in [(old, 1), (f.dns(), 0)] {
            behind.ask(&f.cx, &mut f.out);
            let [id] = f.effects();
            assert!(behind.on_receipt(&f.cx.ledger, &passed(id, answer)));
            assert_eq!((behind.size(), behind.troubles(&f.cx.ledger).len()), (late, late));
            behind.ask(&f.cx, &mut f.out);
            assert_eq!(f.effects(), []);
            f.pass(limits::DNS_BEHIND_PAUSE);
        }
    }
}
