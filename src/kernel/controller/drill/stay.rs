//! Ends a drill whose users do not reach the other plane, or fall back to the plane that it has
//! left. Also ends one whose fault the gateways cannot inject or notice.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{DrillId, LedgerTime, Moment, reasons};
use serde::{Deserialize, Serialize};

use crate::controller::switchover::witnesses::RouteEvidence;
use crate::controller::{Context, Sink, limits};
use crate::drill::State;
use crate::ledger::Command;

/// The leader's path checks for drills that keep a group on the other plane.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Stays {
    next_look: Moment,
    /// When a path problem was first seen for each drill.
    doubted: BTreeMap<DrillId, Moment>,
}

impl Stays {
    /// Proposes to abort drills with a lasting path problem. A lost proposal is repeated in the
    /// next check; the ledger ignores duplicates.
    pub(crate) fn watch(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        witnesses: &RouteEvidence<'_>,
        now: Option<LedgerTime>,
    ) {
        let drills = cx.ledger.drills();
        if (drills.live.is_empty() && self.doubted.is_empty()) || cx.now < self.next_look {
            return;
        }
        self.next_look = cx.now + limits::VERIFY_PAUSE;
        let doubted = std::mem::take(&mut self.doubted);
        let Some((survey, now)) = witnesses.survey(cx).zip(now) else { return };
        for drill in drills.running().filter(|it| it.trouble.is_none() && it.cut_short.is_none()) {
            let against = if drill.state == State::Away && drill.to != drill.home {
                let against = |group| {
                    let route = cx.ledger.routes().get(group).filter(|it| it.plane == drill.to)?;
                    let users = || {
                        witnesses
                            .served
                            .against_stay(cx, group)
                            .filter(|_| cx.ledger.reported(group, &route.plane).down == 0)
                    };
                    survey.reason_to_end_drill(group, &route.plane, route.epoch).or_else(users)
                };
                // The failure of the drilled group's own checks is a failover's business.
                let of_follower = |group| {
                    let health = cx.ledger.reported(group, &drill.to);
                    let why = against(group).or_else(|| health.fails().then(|| health.reason()))?;
                    Some(reasons::application_follower_failed(group, &why))
                };
                against(&drill.group)
                    .or_else(|| cx.ledger.followers_of(&drill.group).find_map(of_follower))
            } else {
                // A scheduled drill has started without this check, and gateways may have left.
                let injects = drill.live_fault().filter(|_| drill.away.is_none());
                injects.and_then(|_| survey.against_fault(&drill.group, drill.kind))
            };
            let Some(why) = against else { continue };
            let since = doubted.get(&drill.id).copied().unwrap_or(cx.now);
            self.doubted.insert(drill.id, since);
            // Gateways notice a dead plane before the health checks do. Wait for the health checks,
            // so that a real outage is recorded as interrupting the drill.
            let detection = cx.ledger.seen_within_ms(&drill.group).unwrap_or_default();
            let time_limit = Duration::from_millis(detection) + limits::RESEND;
            let ends_soon = drill.until.is_some_and(|until| until <= now + 2 * limits::RESEND);
            if cx.now.since(since) >= time_limit || ends_soon {
                self.next_look = cx.now + limits::RESEND;
                out.propose(Command::CutShort { drill: drill.id, why });
            }
        }
    }
}
