//! Fencing devices: the leader asks them to cut off the hosts of holders that have not returned. A request stands in the log
//! before it is made, and its answer after it; what comes late, or is about an earlier request, counts for nothing.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::waits::LeaseWaits;
use crate::controller::question::standby::is_up_by_reports;
use crate::controller::retry::backoff;
use crate::controller::{Context, Sink, limits};
use crate::controller::{Effect, EffectId, FenceOrder, Receipt, ReceiptOutcome};
use crate::domain::{DeviceName, GroupName, HostName, Moment, PlaneName, Reason, pairs, reasons};
use crate::lease::{GroupLease, RegistrationState};
use crate::ledger::{Command, Device, Ledger};
use crate::mutants::{self, Mutant};
use crate::switchover::{Kind, State, Switchover};

/// The entries that fenced, by group.
type Fences = BTreeMap<GroupName, u64>;

/// Which device is to cut off which host.
type Key = (DeviceName, HostName);

/// How far a request is.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
enum Stage {
    /// Nothing is under way.
    #[default]
    Idle,
    /// A command about it was proposed then, and is not applied.
    Proposed(Moment),
    /// The device was asked.
    UnderWay {
        effect: EffectId,
        /// The entry that says so.
        asked: u64,
        /// What it says later counts for nothing.
        until: Moment,
    },
}

/// One host that a device is to cut off.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Request {
    fences: Fences,
    stage: Stage,
    not_before: Moment,
    failures: u32,
    why: Reason,
}

/// The leader's requests to fencing devices.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Devices {
    #[serde(with = "pairs")]
    by_host: BTreeMap<Key, Request>,
    /// When the leader looks again.
    due: Moment,
}

impl Default for Devices {
    fn default() -> Self {
        Self { by_host: BTreeMap::new(), due: Moment::NEVER }
    }
}

/// A plane that is not fenced, of which an agent says that it runs on this host: whoever cuts that off may cut off the target.
fn needed_on(ledger: &Ledger, host: &HostName, fences: &Fences) -> Option<PlaneName> {
    let fenced = fences.keys().find_map(|group| ledger.last_tenure(group)?.fence_standing());
    let fenced = fenced.map(|fence| &fence.plane);
    let mut seats = ledger.tenures().values().flat_map(|tenure| tenure.seats());
    let needed = seats.find(|(seat, known)| {
        let agent = !known.gateway && known.standing == RegistrationState::Live {};
        agent && known.host == *host && Some(&seat.plane) != fenced
    });
    needed.map(|(seat, _)| seat.plane.clone())
}

impl Devices {
    pub(crate) const fn next_due(&self) -> Moment {
        self.due
    }

    /// How many hosts are to be cut off.
    pub(crate) fn size(&self) -> usize {
        self.by_host.len()
    }

    /// How many requests stand in the log, or are about to.
    pub(crate) fn under_way(&self) -> usize {
        let busy = |request: &&Request| !matches!(request.stage, Stage::Idle);
        self.by_host.values().filter(busy).count()
    }

    /// Hosts that a device did not cut off when it was asked: which, for which groups, and why.
    pub(crate) fn failing(
        &self,
    ) -> impl Iterator<Item = (&DeviceName, &HostName, Vec<&GroupName>, &Reason)> {
        let failing = self.by_host.iter().filter(|(_, request)| request.failures > 0);
        failing.map(|((device, host), request)| {
            (device, host, request.fences.keys().collect(), &request.why)
        })
    }

    /// Something changed that devices may be asked for.
    pub(crate) const fn wake(&mut self, cx: &Context) {
        self.due = cx.now;
    }

    /// The leader's look, when it is due: writes into the log whom it is about to ask.
    pub(crate) fn ask(&mut self, cx: &Context, out: &mut Sink, waits: &LeaseWaits) {
        if cx.now < self.due {
            return;
        }
        let (wanted, mut due) = devices_wanted(cx, waits);
        self.end_late_requests(cx, out);
        let busy = |request: &Request| matches!(request.stage, Stage::UnderWay { .. });
        self.by_host.retain(|key, request| wanted.contains_key(key) || busy(request));
        let mut free = limits::DEVICES_AT_ONCE.saturating_sub(self.under_way());
        for (key, fences) in wanted {
            let request = self.by_host.entry(key.clone()).or_default();
            if !matches!(request.stage, Stage::Idle) {
                continue;
            }
            request.fences.clone_from(&fences);
            if let Some(plane) = needed_on(&cx.ledger, &key.1, &fences) {
                request.failures = request.failures.max(1);
                request.why = reasons::device_host_shared(&plane);
                due = due.min(cx.now + limits::DEVICE_PAUSE);
            } else if request.not_before > cx.now {
                due = due.min(request.not_before);
            } else if free > 0 {
                free -= 1;
                request.stage = Stage::Proposed(cx.now);
                let (device, host) = key;
                out.propose(Command::AskDevice { device, host, fences });
            }
        }
        let ends = self.by_host.values().map(|request| match request.stage {
            Stage::Idle => Moment::NEVER,
            Stage::Proposed(at) => at + limits::RECEIPT_LOST,
            Stage::UnderWay { until, .. } => until + limits::DEVICE_LOST,
        });
        self.due = ends.min().unwrap_or(Moment::NEVER).min(due);
    }

    /// What was proposed and got lost, or was asked and is not answered.
    fn end_late_requests(&mut self, cx: &Context, out: &mut Sink) {
        let now = cx.now;
        let late: Vec<(Key, u64)> = self
            .by_host
            .iter_mut()
            .filter_map(|(key, request)| match request.stage {
                Stage::Proposed(at) if now.since(at) >= limits::RECEIPT_LOST => {
                    request.stage = Stage::Idle;
                    None
                }
                Stage::UnderWay { until, asked, .. } if now >= until + limits::DEVICE_LOST => {
                    Some((key.clone(), asked))
                }
                _ => None,
            })
            .collect();
        for (key, asked) in late {
            self.failed(cx, out, &key, asked, reasons::device_timed_out());
        }
    }

    /// The request stands in the log, and this leader has written it: now the device is asked.
    pub(crate) fn on_asked(&mut self, cx: &Context, out: &mut Sink, key: Key, fences: &Fences) {
        let device = cx.ledger.config().and_then(|config| config.devices.get(&key.0));
        let Some(timeout) = device.map(|device| device.timeout) else { return };
        let orders = fences.iter().filter_map(|(group, index)| {
            let fence = cx.ledger.last_tenure(group)?.fence_standing()?;
            let (group, plane, fence, epoch) =
                (group.clone(), fence.plane.clone(), *index, fence.epoch);
            Some(FenceOrder { group, plane, epoch, fence })
        });
        let orders: Vec<FenceOrder> = orders.collect();
        let (asked, until) = (cx.ledger.index(), cx.now + timeout);
        let (device, host) = key.clone();
        let effect = out.perform(Effect::CutOff { device, host, orders }, timeout);
        let request = self.by_host.entry(key).or_default();
        request.fences.clone_from(fences);
        request.stage = Stage::UnderWay { effect, asked, until };
        self.wake(cx);
    }

    /// Takes a device's answer; false when it is none that is waited for.
    pub(crate) fn on_receipt(&mut self, cx: &Context, out: &mut Sink, receipt: &Receipt) -> bool {
        let by_host = self.by_host.iter();
        let mut known = by_host.filter_map(|(key, request)| match request.stage {
            Stage::UnderWay { effect, asked, until } if effect == receipt.id => {
                Some((key.clone(), asked, until))
            }
            _ => None,
        });
        let Some((key, asked, until)) = known.next() else {
            return matches!(receipt.outcome, Ok(ReceiptOutcome::CutOff { .. }))
                && mutants::active(Mutant::M55AnyAnswerOfDevice)
                && self.take_any_answer(cx, out, receipt);
        };
        match &receipt.outcome {
            Ok(ReceiptOutcome::CutOff { said, .. }) if cx.now <= until => {
                self.confirmed(cx, out, key, asked, said.clone());
            }
            Ok(_) => {
                let why = reasons::device_confirmed_late();
                self.failed(cx, out, &key, asked, why);
            }
            Err(why) => self.failed(cx, out, &key, asked, why.as_str().into()),
        }
        true
    }

    /// Under M55 alone: whatever says that this host was cut off, at any time.
    fn take_any_answer(&mut self, cx: &Context, out: &mut Sink, receipt: &Receipt) -> bool {
        let Ok(ReceiptOutcome::CutOff { host, said }) = &receipt.outcome else { return false };
        let key = self.by_host.keys().find(|(_, of)| of == host).cloned();
        if let Some(key) = key {
            self.confirmed(cx, out, key, 0, said.clone());
        }
        true
    }

    fn confirmed(&mut self, cx: &Context, out: &mut Sink, key: Key, asked: u64, said: String) {
        let Some(request) = self.by_host.get_mut(&key) else { return };
        (request.failures, request.stage) = (0, Stage::Proposed(cx.now));
        let fences = request.fences.clone();
        let (device, host) = key;
        out.propose(Command::Confirm { device, host, asked, fences, said });
        self.wake(cx);
    }

    fn failed(&mut self, cx: &Context, out: &mut Sink, key: &Key, asked: u64, why: Reason) {
        let now = cx.now;
        let Some(request) = self.by_host.get_mut(key) else { return };
        request.stage = Stage::Idle;
        request.failures = request.failures.saturating_add(1);
        let (first, max) = (limits::DEVICE_PAUSE, limits::DEVICE_PAUSE_MAX);
        request.not_before = now + backoff(request.failures, first, limits::DEVICE_DOUBLINGS, max);
        request.why.clone_from(&why);
        let (fences, (device, host)) = (request.fences.clone(), key.clone());
        out.propose(Command::DeviceFailed { device, host, asked, fences, why });
        self.wake(cx);
    }
}

/// Whom to ask now, for which fences, and when the next of those comes that are not due yet.
fn devices_wanted(cx: &Context, waits: &LeaseWaits) -> (BTreeMap<Key, Fences>, Moment) {
    let (mut wanted, mut due) = (BTreeMap::<Key, Fences>::new(), Moment::NEVER);
    let Some(config) = cx.ledger.config().filter(|config| !config.devices.is_empty()) else {
        return (wanted, due);
    };
    for (group, tenure) in cx.ledger.tenures() {
        let Some(fence) = tenure.fence_standing() else { continue };
        // A switchover of one that is shared now waits for nobody.
        if cx.ledger.tenure(group).is_none() {
            continue;
        }
        let state = cx.ledger.groups().get(group).and_then(|state| state.switchover);
        let switchover = state.and_then(|id| cx.ledger.switchovers().get(&id));
        // On the way back a host may be needed: it is cut off only where no time would ever end the wait for it.
        let asks = |s: &&Arc<Switchover>| match s.state {
            State::Fencing => true,
            State::Undoing => tenure.keeps(),
            _ => false,
        };
        let Some(switchover) = switchover.filter(asks) else { continue };
        for host in tenure.hosts_waited_for() {
            let Some((name, device)) = config.device_for(group, host) else { continue };
            match device_due(cx, waits, switchover, tenure, device) {
                at if at <= cx.now => {
                    let key = (name.clone(), host.clone());
                    wanted.entry(key).or_default().insert(group.clone(), fence.index);
                }
                at => due = due.min(at),
            }
        }
    }
    (wanted, due)
}

/// When a device is asked to cut off the hosts of this switchover's source. A holder has its time to stop and say so; what a
/// person has planned waits for as long as leases do, so that nobody's host is cut off for a move that had time. Nor is any
/// when every lease has ended, if that is enough, or while the target is not up: the source may be needed.
fn device_due(
    cx: &Context,
    waits: &LeaseWaits,
    switchover: &Switchover,
    tenure: &GroupLease,
    device: &Device,
) -> Moment {
    let Some(fence) = tenure.fence_standing() else { return Moment::NEVER };
    let Switchover { group, kind, to, .. } = switchover;
    let grace = tenure.terms().stop + device.after;
    let patient = switchover.graceful() || switchover.state == State::Undoing;
    let grace = if patient { grace.max(tenure.wait()) } else { grace };
    let (due, ended) = (
        waits.lease_due(group, fence.index, grace),
        waits.lease_due(group, fence.index, tenure.wait()),
    );
    if !tenure.keeps() && cx.now.max(due) >= ended {
        return Moment::NEVER;
    }
    let to = if switchover.state == State::Undoing { &switchover.from } else { to };
    if due <= cx.now && *kind != Kind::Forced && !is_up_by_reports(&cx.ledger, group, to) {
        return cx.now + limits::RESEND;
    }
    due
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;

    fn host() -> HostName {
        HostName::new("host-1").unwrap()
    }

    /// A request that is in the log and has been made. The device has a second to answer.
    fn asked() -> (Fixture, Devices, EffectId) {
        let (mut cluster, rack) = (exclusive(), DeviceName::new("rack").unwrap());
        let device =
            Device { hosts: [host()].into(), groups: [].into(), timeout: MS * 1_000, after: MS };
        cluster.devices.insert(rack.clone(), device);
        let (mut f, mut devices, mut waits) =
            (Fixture::new(cluster), Devices::default(), LeaseWaits::default());
        f.register();
        f.switch(Kind::Forced, State::Fencing);
        waits.on_restored(&f.cx);
        devices.wake(&f.cx);
        devices.ask(&f.cx, &mut f.out, &waits);
        assert_eq!(f.out.commands(), [], "the holder has time to stop");
        f.cx.now = devices.next_due();
        devices.ask(&f.cx, &mut f.out, &waits);
        assert_eq!(f.effects(), [], "the request is logged first");
        let Command::AskDevice { fences, .. } = f.out.commands()[0].clone() else {
            panic!("a request")
        };
        f.commit();
        devices.on_asked(&f.cx, &mut f.out, (rack, host()), &fences);
        let [id] = f.effects();
        (f, devices, id)
    }

    #[test]
    fn a_confirmation_counts_only_until_the_deadline() {
        for (millis, counts) in [(1_000, true), (1_001, false)] {
            let (mut f, mut devices, id) = asked();
            f.pass(MS * millis);
            let done = ReceiptOutcome::CutOff { host: host(), said: String::new() };
            assert!(devices.on_receipt(&f.cx, &mut f.out, &passed(id, done)));
            assert_eq!(matches!(f.out.commands(), [Command::Confirm { .. }]), counts);
        }
    }

    #[test]
    fn a_failure_is_logged_once_and_shown() {
        let (mut f, mut devices, id) = asked();
        assert!(devices.on_receipt(&f.cx, &mut f.out, &failed(id)));
        assert!(!devices.on_receipt(&f.cx, &mut f.out, &failed(id)));
        assert!(matches!(f.out.commands(), [Command::DeviceFailed { .. }]));
        assert_eq!(devices.failing().next().unwrap().3, "broken");
    }
}
