//! Tells a leader whether the agents of a plane have fallen silent.

use biplane_model::{GroupName, Moment, PlaneName};

use crate::controller::Context;

/// Number of renewal intervals without a renewal after which an agent counts as silent.
const MISSED_RENEWALS: u32 = 2;

/// The last renewal of a group by any agent of one plane.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LastRenewal {
    /// Absent if there was none since this leader's election.
    pub(crate) seen: Option<Moment>,
    /// The end of their last silence, if each of them has had one.
    pub(crate) resumed: Option<Moment>,
    /// The time from which the agents count as silent, unless they renew.
    pub(crate) silent_from: Moment,
    /// The time by which they must begin to stop, unless they renew.
    pub(crate) stop_at: Moment,
}

impl LastRenewal {
    /// Returns `None` if a wait for these agents must count from the fence.
    pub(crate) fn of(cx: &Context, group: &GroupName, plane: &PlaneName) -> Option<Self> {
        let (config, lease) = cx.ledger.config().zip(cx.ledger.last_tenure(group))?;
        let agents =
            || lease.seats().iter().filter(|(it, known)| it.plane == *plane && !known.gateway);
        // An agent may have given up the lease of an unhealthy service, and a device needs its time.
        let is_awaited = agents().any(|(_, known)| {
            known.unwell.is_some() || config.device_for(group, &known.host).is_some()
        });
        if is_awaited || lease.keeps() {
            return None;
        }
        let names = || agents().map(|(it, _)| &it.holder.name);
        let (last, terms) = (cx.renewals.last_of(names())?, lease.terms());
        let missed = terms.renew * MISSED_RENEWALS;
        let resumed =
            |name| Some(cx.silences.last_of(name).filter(|it| it.length >= missed)?.ended);
        Some(Self {
            resumed: names().map(resumed).min().flatten(),
            seen: names().filter_map(|it| cx.renewals.seen(it)).max(),
            silent_from: last + missed,
            stop_at: last + terms.act_for(),
        })
    }
}
