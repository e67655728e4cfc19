//! Applies the confirmations that hosts are cut off. They come from fencing devices, whose requests
//! are logged before they are sent, or from the certification of two operators.
//!
//! A *certification* is the operators' statement that the service has stopped on the fenced plane.

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::{AskId, DeviceName, Field, GroupName, HostName, PlaneName, Reason, reasons};

use super::fence::change_lease;
use crate::lease::{DeviceRequestId, FencedBy, GroupLease};
use crate::ledger::approval::apply::{close_request, forget_old_asks, insert_ask};
use crate::ledger::author::{Attribution, shortened};
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{
    Applied, ApprovalRequest, AskState, Certifies, EventKind, Outcome, RefusalReason, Refused,
};
use crate::policy::ASK_EXPIRES;
use crate::switchover::Fencing;

/// The log index of each group's fence.
pub(crate) type Fences = BTreeMap<GroupName, u64>;

/// The response of a fencing device, or the reason for its failure.
#[derive(Debug)]
pub(crate) struct DeviceReport {
    pub(crate) device: DeviceName,
    pub(crate) host: HostName,
    /// The index of the `AskDevice` entry.
    pub(crate) asked: u64,
    pub(crate) fences: Fences,
    pub(crate) said: Reason,
}

/// Records the leader's request to a fencing device, before the leader calls the device.
pub(crate) fn ask_device(
    ledger: &mut Ledger,
    entry: &mut Entry,
    device: DeviceName,
    host: HostName,
    fences: Fences,
) {
    let asked = DeviceRequestId { index: entry.index, term: entry.term };
    let mut taken = Fences::new();
    for (group, fence) in fences {
        let known = ledger.config().and_then(|config| config.device_for(&group, &host));
        let done = if known.is_some_and(|(name, _)| *name == device) {
            change_lease(&mut ledger.leases, entry, &group, |lease| {
                lease.ask_device(&host, fence, asked)
            })
        } else {
            Err(RefusalReason::NoSuchDevice(device.clone(), host.clone()))
        };
        match done {
            Ok(()) => {
                let text = reasons::device_asked(&device, &host, &group);
                ledger.emit(entry, EventKind::Lease, Some(group.clone()), text);
                taken.insert(group, fence);
            }
            Err(why) => entry.refuse(Refused::Lease(group), why),
        }
    }
    if !taken.is_empty() {
        entry.applied.push(Applied::DeviceAsked(device, host, taken));
    }
}

/// Records that a device has cut off a host. This counts only for the logged request, and only from
/// the leader that made it.
pub(crate) fn confirm(ledger: &mut Ledger, entry: &mut Entry, word: DeviceReport) {
    let DeviceReport { device, host, asked, fences, said: output } = word;
    let asked = DeviceRequestId { index: asked, term: entry.term };
    let output = ledger.bounded(output);
    for (group, fence) in fences {
        let done = change_lease(&mut ledger.leases, entry, &group, |lease| {
            lease.confirmed(&host, fence, asked)
        });
        if let Err(why) = done {
            entry.refuse(Refused::Lease(group), why);
            continue;
        }
        ledger.routing.revise(entry.index);
        let by = FencedBy::Device { device: device.clone() };
        note_fencing(ledger, &group, host.clone(), by, true, &output);
        let text = reasons::device_confirmed(&host, &device, &output);
        ledger.emit(entry, EventKind::Lease, Some(group), text);
    }
}

/// Records that a device has failed to cut off a host, or that the result is unknown.
pub(crate) fn device_failed(ledger: &mut Ledger, entry: &mut Entry, word: DeviceReport) {
    let DeviceReport { device, host, asked, fences, said: output } = word;
    let output = ledger.bounded(output);
    for group in fences.into_keys() {
        let last = ledger.last_tenure(&group).and_then(|lease| lease.asked(&host));
        if last != Some(DeviceRequestId { index: asked, term: entry.term }) {
            continue;
        }
        let by = FencedBy::Device { device: device.clone() };
        note_fencing(ledger, &group, host.clone(), by, false, &output);
        let text = reasons::device_failed(&device, &host, &output);
        ledger.emit(entry, EventKind::Lease, Some(group), text);
    }
}

pub(crate) fn certify(
    ledger: &mut Ledger,
    entry: &mut Entry,
    by: &str,
    group: &GroupName,
    plane: &PlaneName,
    fence: Option<u64>,
    reason: String,
) -> Result<AskId, RefusalReason> {
    let not_exclusive = || RefusalReason::NotExclusive(group.clone());
    let lease = ledger.last_tenure(group).ok_or_else(not_exclusive)?;
    let (fence, hosts) = lease.may_be_certified(plane, fence).map_err(RefusalReason::Lease)?;
    let open = ledger.approvals.live_certifications().find(|ask| ask.group == *group);
    if let Some((ask, certifies)) = open.and_then(|ask| Some((ask, ask.certifies.as_ref()?))) {
        // This is a retry if the same operator sent it. Another operator must approve the open
        // request instead.
        let same = certifies.by == by;
        return if same { Ok(ask.id) } else { Err(RefusalReason::AskOpen(ask.id)) };
    }
    let config = ledger.config().ok_or(RefusalReason::NotConfigured)?;
    // A removed group can be certified too, which frees its name.
    let expires = config.groups.get(group).map_or(ASK_EXPIRES, |group| group.policy.ask_expires);
    let to = config.other_plane(plane).ok_or_else(not_exclusive)?.clone();
    let base = ledger.routes().get(group).map_or_else(|| lease.last(), |route| route.epoch);

    let reason = shortened(reason);
    let cause = if lease.awaits_certificate() {
        reasons::restore_certified(&by, &reason)
    } else {
        reasons::fence_certified(&by, &hosts, &reason)
    };
    let id = AskId { index: entry.index, nth: entry.approvals_opened };
    entry.approvals_opened += 1;
    let certifies = Certifies { by: by.to_owned(), plane: plane.clone(), fence };
    let ask = ApprovalRequest {
        id,
        group: group.clone(),
        to,
        base,
        cause: ledger.bounded(cause),
        at: ledger.wall,
        until: ledger.time + expires,
        state: AskState::Open {},
        certifies: Some(certifies),
        shifts: None,
        proposes: None,
    };
    insert_ask(ledger, entry, ask);
    forget_old_asks(ledger);
    ledger.set_timers();
    Ok(id)
}

/// Applies a second operator's approval of a certification.
pub(crate) fn approve_certificate(
    ledger: &mut Ledger,
    entry: &mut Entry,
    ask: &ApprovalRequest,
    certifies: &Certifies,
    done: Attribution,
    reason: &str,
) -> Outcome {
    let Certifies { by, plane, fence } = certifies;
    if ledger.is_same_person(by, &done.by) {
        return Outcome::Refused(RefusalReason::SamePerson(ask.id));
    }
    if let Err(why) = ledger.check_comparable(ask.id, by, &done.by) {
        return Outcome::Refused(why);
    }
    let mut hosts = BTreeSet::new();
    let index = entry.index;
    let restored = ledger.last_tenure(&ask.group).is_some_and(GroupLease::awaits_certificate);
    let certified = |lease: &mut GroupLease| {
        hosts = lease.certified(plane, *fence)?;
        if restored {
            lease.certify_restore(index);
        }
        Ok(())
    };
    if let Err(why) = change_lease(&mut ledger.leases, entry, &ask.group, certified) {
        close_request(ledger, entry, ask.id, AskState::Over { why: why.reason() });
        return Outcome::Refused(why);
    }
    ledger.routing.revise(entry.index);
    if restored {
        entry.applied.push(Applied::Waits(ask.group.clone(), index));
    }
    let by = FencedBy::People { certified: by.clone(), approved: done.by.clone() };
    for host in hosts {
        note_fencing(ledger, &ask.group, host, by.clone(), true, &reason.into());
    }
    close_request(ledger, entry, ask.id, AskState::Certified { done });
    ledger.set_timers();
    Outcome::Done {}
}

/// Adds a fencing attempt to the record of the group's latest switchover.
fn note_fencing(
    ledger: &mut Ledger,
    group: &GroupName,
    host: HostName,
    by: FencedBy,
    well: bool,
    output: &Reason,
) {
    let fencing = Fencing { host, by, well, said: output.clone(), wall: ledger.wall };
    if let Some(last) = ledger.groups().get(group).and_then(|state| state.switchover) {
        ledger.switchovers.note_fencing(last, fencing);
    }
}
