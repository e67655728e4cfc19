//! Fencing devices. The leader has them cut off the hosts of holders that have not returned their
//! lease. Each request is logged before it is sent, and its result afterwards. A response that is
//! late or belongs to an earlier request is not accepted.
//!
//! The runtime sends each request to its device, and reports the outcome in a *receipt*.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{DeviceName, GroupName, HostName, Moment, Pairs, PlaneName, Reason, reasons};
use serde::{Deserialize, Serialize};

use super::waits::LeaseWaits;
use crate::controller::retry::backoff;
use crate::controller::round::standby::is_up_by_reports;
use crate::controller::{
    Context, Effect, EffectId, FenceOrder, Receipt, ReceiptOutcome, Sink, limits,
};
use crate::lease::{GroupLease, RegistrationState};
use crate::ledger::{Command, Device, Ledger};
use crate::switchover::{Kind, State, Switchover};

/// The log index of each group's fence: the entry that ended a plane's right to run the group.
type Fences = BTreeMap<GroupName, u64>;

/// A device and the host that it is to cut off.
type Key = (DeviceName, HostName);

/// The progress of a request to a device.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
enum Stage {
    /// No request is in flight.
    #[default]
    Idle,
    /// A command for this request was proposed at this time and is not yet applied.
    Proposed(Moment),
    /// The request was sent to the device.
    UnderWay {
        effect: EffectId,
        /// The log index of the request.
        asked: u64,
        /// The deadline. A later confirmation does not count.
        until: Moment,
    },
}

/// The state of cutting off one host with one device.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct CutOffRequest {
    fences: Fences,
    stage: Stage,
    not_before: Moment,
    failures: u32,
    why: Reason,
}

/// The leader's requests to fencing devices.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Devices {
    #[serde(with = "Pairs")]
    by_host: BTreeMap<Key, CutOffRequest>,
    /// The time of the next check.
    due: Moment,
}

impl Default for Devices {
    fn default() -> Self {
        Self { by_host: BTreeMap::new(), due: Moment::NEVER }
    }
}

/// Returns an unfenced plane that has a live agent on `host`. Cutting off such a host could take
/// down the switchover's target.
fn unfenced_plane_on(ledger: &Ledger, host: &HostName, fences: &Fences) -> Option<PlaneName> {
    let fenced = fences.keys().find_map(|group| ledger.last_tenure(group)?.fence_standing());
    let fenced = fenced.map(|fence| &fence.plane);
    let mut holders = ledger.tenures().values().flat_map(|lease| lease.seats());
    let needed = holders.find(|(holder, known)| {
        let agent = !known.gateway && known.standing == RegistrationState::Live {};
        agent && known.host == *host && Some(&holder.plane) != fenced
    });
    needed.map(|(holder, _)| holder.plane.clone())
}

impl Devices {
    pub(crate) const fn next_due(&self) -> Moment {
        self.due
    }

    /// Returns the number of hosts to cut off.
    pub(crate) fn size(&self) -> usize {
        self.by_host.len()
    }

    /// Returns the number of requests that are proposed or in flight.
    pub(crate) fn under_way(&self) -> usize {
        let busy = |request: &&CutOffRequest| !matches!(request.stage, Stage::Idle);
        self.by_host.values().filter(busy).count()
    }

    /// Returns the failing requests as (device, host, groups, reason).
    pub(crate) fn failing(
        &self,
    ) -> impl Iterator<Item = (&DeviceName, &HostName, Vec<&GroupName>, &Reason)> {
        let failing = self.by_host.iter().filter(|(_, request)| request.failures > 0);
        failing.map(|((device, host), request)| {
            (device, host, request.fences.keys().collect(), &request.why)
        })
    }

    /// Schedules an immediate check, after a change that may require a device.
    pub(crate) const fn wake(&mut self, cx: &Context) {
        self.due = cx.now;
    }

    /// Runs the check when due, and proposes a log entry for each request that is about to be sent.
    pub(crate) fn ask(&mut self, cx: &Context, out: &mut Sink, waits: &LeaseWaits) {
        if cx.now < self.due {
            return;
        }
        let (wanted, mut due) = devices_wanted(cx, waits);
        self.end_late_requests(cx, out);
        let busy = |request: &CutOffRequest| matches!(request.stage, Stage::UnderWay { .. });
        self.by_host.retain(|key, request| wanted.contains_key(key) || busy(request));
        let mut free = limits::DEVICES_AT_ONCE.saturating_sub(self.under_way());
        for (key, fences) in wanted {
            let request = self.by_host.entry(key.clone()).or_default();
            if !matches!(request.stage, Stage::Idle) {
                continue;
            }
            request.fences.clone_from(&fences);
            if let Some(plane) = unfenced_plane_on(&cx.ledger, &key.1, &fences) {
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

    /// Expires proposals that were lost and requests that got no response.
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

    /// Sends a request to its device, once this leader's entry for it has been applied.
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
        let asked = cx.ledger.index();
        let until = cx.now + timeout;
        let (device, host) = key.clone();
        let effect = out.perform(Effect::CutOff { device, host, orders }, timeout);
        let request = self.by_host.entry(key).or_default();
        request.fences.clone_from(fences);
        request.stage = Stage::UnderWay { effect, asked, until };
        self.wake(cx);
    }

    /// Handles a device's response. Returns false if no request awaits this receipt.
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
            Ok(ReceiptOutcome::CutOff { said: output, .. }) if cx.now <= until => {
                self.confirmed(cx, out, key, asked, output.clone());
            }
            Ok(_) => {
                let why = reasons::device_confirmed_late();
                self.failed(cx, out, &key, asked, why);
            }
            Err(why) => self.failed(cx, out, &key, asked, why.as_str().into()),
        }
        true
    }

    /// Accepts any confirmation for the host, however late. This is a deliberate bug for mutation
    /// testing (M55 in `docs/mutants.md`).
    fn take_any_answer(&mut self, cx: &Context, out: &mut Sink, receipt: &Receipt) -> bool {
        let Ok(ReceiptOutcome::CutOff { host, said: output }) = &receipt.outcome else {
            return false;
        };
        let key = self.by_host.keys().find(|(_, of)| of == host).cloned();
        if let Some(key) = key {
            self.confirmed(cx, out, key, 0, output.clone());
        }
        true
    }

    fn confirmed(&mut self, cx: &Context, out: &mut Sink, key: Key, asked: u64, output: String) {
        let Some(request) = self.by_host.get_mut(&key) else { return };
        (request.failures, request.stage) = (0, Stage::Proposed(cx.now));
        let fences = request.fences.clone();
        let (device, host) = key;
        out.propose(Command::Confirm { device, host, asked, fences, said: output });
        self.wake(cx);
    }

    fn failed(&mut self, cx: &Context, out: &mut Sink, key: &Key, asked: u64, why: Reason) {
        let now = cx.now;
        let Some(request) = self.by_host.get_mut(key) else { return };
        request.stage = Stage::Idle;
        request.failures = request.failures.saturating_add(1);
        let first = limits::DEVICE_PAUSE;
        let max = limits::DEVICE_PAUSE_MAX;
        request.not_before = now + backoff(request.failures, first, limits::DEVICE_DOUBLINGS, max);
        request.why.clone_from(&why);
        let (fences, (device, host)) = (request.fences.clone(), key.clone());
        out.propose(Command::DeviceFailed { device, host, asked, fences, why });
        self.wake(cx);
    }
}

/// Returns the requests that are due, with their fences, and the time at which the next one becomes
/// due.
fn devices_wanted(cx: &Context, waits: &LeaseWaits) -> (BTreeMap<Key, Fences>, Moment) {
    let (mut wanted, mut due) = (BTreeMap::<Key, Fences>::new(), Moment::NEVER);
    let Some(config) = cx.ledger.config().filter(|config| !config.devices.is_empty()) else {
        return (wanted, due);
    };
    for (group, lease) in cx.ledger.tenures() {
        let Some(fence) = lease.fence_standing() else { continue };
        // The group has become shared, so its switchover waits for no holder.
        if cx.ledger.tenure(group).is_none() {
            continue;
        }
        let state = cx.ledger.groups().get(group).and_then(|state| state.switchover);
        let switchover = state.and_then(|id| cx.ledger.switchovers().get(&id));
        // While the switchover is being undone, the host may be needed, so it is cut off only if
        // the lease would never expire.
        let asks = |s: &&Arc<Switchover>| match s.state {
            State::Fencing => true,
            State::Undoing => lease.keeps(),
            _ => false,
        };
        let Some(switchover) = switchover.filter(asks) else { continue };
        for host in lease.hosts_waited_for() {
            let Some((name, device)) = config.device_for(group, host) else { continue };
            match device_due(cx, waits, switchover, lease, device) {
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

/// Returns when a device should cut off the hosts of the switchover's source plane.
///
/// A holder first gets its time to stop and report that. A planned switchover waits for the full
/// lease time, so that no host is cut off for a move that is not urgent. No host is cut off once
/// all leases have expired, if expiry is sufficient, or while the target is not up, because the
/// source may still be needed.
fn device_due(
    cx: &Context,
    waits: &LeaseWaits,
    switchover: &Switchover,
    lease: &GroupLease,
    device: &Device,
) -> Moment {
    let Some(fence) = lease.fence_standing() else { return Moment::NEVER };
    let Switchover { group, kind, to, .. } = switchover;
    let grace = lease.terms().stop + device.after;
    let patient = switchover.graceful() || switchover.state == State::Undoing;
    let grace = if patient { grace.max(lease.wait()) } else { grace };
    let due = waits.lease_due(group, fence.index, grace);
    let ended = waits.lease_due(group, fence.index, lease.wait());
    if !lease.keeps() && cx.now.max(due) >= ended {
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

    fn rack() -> DeviceName {
        DeviceName::new("rack").unwrap()
    }

    /// Returns a fence whose holder has used up its time to stop.
    fn overdue() -> (Fixture, Devices, LeaseWaits) {
        let mut cluster = exclusive();
        let device =
            Device { hosts: [host()].into(), groups: [].into(), timeout: MS * 1_000, after: MS };
        cluster.devices.insert(rack(), device);
        let mut f = Fixture::new(cluster);
        let mut devices = Devices::default();
        let mut waits = LeaseWaits::default();
        f.register();
        f.switch(Kind::Forced, State::Fencing);
        waits.on_restored(&f.cx);
        devices.wake(&f.cx);
        devices.ask(&f.cx, &mut f.out, &waits);
        assert_eq!(f.out.commands(), [], "the holder has time to stop");
        f.cx.now = devices.next_due();
        (f, devices, waits)
    }

    /// Returns a request that has been logged and sent. The device has one second to respond.
    fn asked() -> (Fixture, Devices, EffectId) {
        let (mut f, mut devices, waits) = overdue();
        devices.ask(&f.cx, &mut f.out, &waits);
        assert_eq!(f.effects(), [], "the request is logged first");
        let Command::AskDevice { fences, .. } = f.out.commands()[0].clone() else {
            panic!("a request")
        };
        f.commit();
        devices.on_asked(&f.cx, &mut f.out, (rack(), host()), &fences);
        let [id] = f.effects();
        (f, devices, id)
    }

    #[test]
    fn device_confirmation_counts_only_until_deadline() {
        for (millis, counts) in [(1_000, true), (1_001, false)] {
            let (mut f, mut devices, id) = asked();
            f.pass(MS * millis);
            let done = ReceiptOutcome::CutOff { host: host(), said: String::new() };
            assert!(devices.on_receipt(&f.cx, &mut f.out, &passed(id, done)));
            assert_eq!(matches!(f.out.commands(), [Command::Confirm { .. }]), counts);
        }
    }

    #[test]
    fn device_failure_is_logged_once_and_reported() {
        let (mut f, mut devices, id) = asked();
        assert!(devices.on_receipt(&f.cx, &mut f.out, &failed(id)));
        assert!(!devices.on_receipt(&f.cx, &mut f.out, &failed(id)));
        assert!(matches!(f.out.commands(), [Command::DeviceFailed { .. }]));
        assert_eq!(devices.failing().next().unwrap().3, "broken");
    }

    #[test]
    fn host_with_an_agent_of_the_target_is_checked_again_after_a_pause() {
        let (mut f, mut devices, waits) = overdue();
        f.register_agent("copied", "west");
        devices.ask(&f.cx, &mut f.out, &waits);
        assert_eq!(f.out.commands(), []);
        assert_eq!(devices.next_due(), f.cx.now + limits::DEVICE_PAUSE);
    }
}
