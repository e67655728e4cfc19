//! Health checks that an observer cannot run ("unmade" checks). Each observer reports them to the
//! controllers with the cause, because the ledger only shows that it has no result for a service.
//! They feed alarms and warnings, but no decision.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{
    CheckName, Collect as _, MemberId, MemberName, Moment, PlaneName, Reason, ServiceName, reasons,
};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::seen::{seen_frame, unmade_of};
use super::turn::LocalObserver;
use crate::controller::alarm::conditions::Conditions;
use crate::controller::{Context, Sink, limits};
use crate::health::{CheckSeen, ObservedChecks, Prober};
use crate::ledger::{AlarmKind, Cluster, Ledger};

/// Request id of an unsolicited `Seen` message. Real requests count from 1.
pub(crate) const UNASKED: u64 = 0;

/// The schedule on which an observer reports its unrunnable checks.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct UnrunnableReportTimer {
    due: Moment,
    /// Whether the last report listed any check.
    some: bool,
}

impl UnrunnableReportTimer {
    /// Returns the report if one is due: periodically while some checks cannot run, and once when
    /// all can run again.
    pub(crate) fn frame(
        &mut self,
        now: Moment,
        prober: &Prober,
        config: &Cluster,
    ) -> Option<Bytes> {
        if now < self.due {
            return None;
        }
        self.due = now + limits::CARD;
        let unmade = unmade_of(prober, config, now);
        let before = std::mem::replace(&mut self.some, !unmade.is_empty());
        (before || self.some).then(|| seen_frame(UNASKED, &unmade))
    }
}

/// One check on one plane.
type CheckOnPlane = (ServiceName, PlaneName, CheckName);

/// The unrunnable checks of all observers.
#[derive(Default)]
struct UnrunnableSummary {
    /// For each check, the observers that cannot run it and the first one's reason.
    checks: BTreeMap<CheckOnPlane, (Vec<MemberName>, Reason)>,
    /// The observers with too many unrunnable checks to list, each with the reason for its first.
    blind: Vec<(MemberName, Reason)>,
}

/// The other observers' reports of unrunnable checks.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct UnrunnableChecks {
    #[serde(with = "biplane_model::AsText")]
    #[serde(rename = "told")]
    reported: BTreeMap<MemberId, (Moment, Arc<ObservedChecks>)>,
    #[serde(rename = "telling")]
    report_timer: UnrunnableReportTimer,
}

impl UnrunnableChecks {
    /// Sends this controller's report to the others when due.
    pub(crate) fn report_to_controllers(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        local: &LocalObserver,
    ) {
        let Some(config) = cx.ledger.config() else { return };
        let Some(frame) = self.report_timer.frame(cx.now, local.prober(), config) else { return };
        cx.others().for_each(|to| out.send(to, frame.clone()));
    }

    /// Stores another observer's report of unrunnable checks.
    pub(crate) fn on_controller_report(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        from: MemberId,
        seen: &str,
    ) {
        // Ignore a report from a newer version that this one cannot parse.
        let Ok(seen) = serde_json::from_str::<ObservedChecks>(seen) else { return };
        out.view_changed();
        if seen.is_empty() {
            self.reported.remove(&from);
        } else {
            self.reported.insert(from, (cx.now, Arc::new(seen)));
        }
    }

    fn gather(&self, cx: &Context, local: &LocalObserver) -> UnrunnableSummary {
        let mut all = UnrunnableSummary::default();
        let Some(config) = cx.ledger.config() else { return all };
        let fresh = |at: Moment| cx.now.since(at) <= limits::CARD * limits::UNMADE_CARDS;
        let reported = self.reported.iter().filter(|(_, (at, _))| fresh(*at));
        let mut reported: BTreeMap<MemberId, Arc<ObservedChecks>> =
            reported.map(|(id, (_, seen))| (*id, Arc::clone(seen))).collect_map();
        reported.insert(cx.me, Arc::new(unmade_of(local.prober(), config, cx.now)));
        for (id, name, _) in config.all_observers() {
            let Some(seen) = reported.get(&id) else { continue };
            let mut found: Vec<(CheckOnPlane, Reason)> = Vec::new();
            for (service, planes) in seen.iter() {
                let checks = planes.iter().flat_map(|(plane, checks)| {
                    checks.iter().map(move |(check, what)| (plane, check, what))
                });
                found.extend(checks.take(limits::UNRUNNABLE_CHECKS_REPORTED).map(
                    |(plane, check, what)| {
                        ((service.clone(), plane.clone(), check.clone()), reason_of(what))
                    },
                ));
            }
            if found.len() >= limits::UNRUNNABLE_CHECKS_REPORTED {
                let why = found.swap_remove(0).1;
                all.blind.push((name.clone(), why));
                continue;
            }
            for (which, why) in
                found.into_iter().filter(|((service, ..), _)| config.services.contains_key(service))
            {
                all.checks.entry(which).or_insert_with(|| (Vec::new(), why)).0.push(name.clone());
            }
        }
        all
    }

    /// Adds a cause for an alarm for each unrunnable check, or a single one for an observer that
    /// has too many to list.
    pub(crate) fn conditions(&self, cx: &Context, local: &LocalObserver, all: &mut Conditions) {
        let UnrunnableSummary { checks, blind } = self.gather(cx, local);
        for (which, (who, why)) in checks {
            let text = unmade_in_words(&cx.ledger, &which, &who, &why);
            let (service, plane, check) = which;
            let subject = format!("{check} of {service} on {plane}");
            let condition = all.add(AlarmKind::Check, &subject, text);
            condition.group = cx.ledger.group_of(&service).cloned();
            condition.plane = Some(plane);
        }
        for (name, why) in blind {
            all.add(AlarmKind::Check, &format!("checks of {name}"), blind_in_words(&name, &why));
        }
    }

    /// Returns the same problems as warnings for `status`: the first few, and a count of the rest.
    pub(crate) fn warnings(&self, cx: &Context, local: &LocalObserver) -> Vec<String> {
        if self.reported.is_empty() && local.prober().unmade(cx.now, 1).is_empty() {
            return Vec::new();
        }
        let UnrunnableSummary { checks, blind } = self.gather(cx, local);
        let mut all: Vec<String> =
            blind.iter().map(|(name, why)| blind_in_words(name, why).to_string()).collect();
        all.extend(
            checks.iter().map(|(which, (who, why))| {
                unmade_in_words(&cx.ledger, which, who, why).to_string()
            }),
        );
        let more = all.len().saturating_sub(limits::UNMADE_SHOWN);
        all.truncate(limits::UNMADE_SHOWN);
        if more > 0 {
            all.push(format!("{more} more checks cannot run: `biplane alarms` lists them"));
        }
        all
    }
}

fn unmade_in_words(
    ledger: &Ledger,
    which: &CheckOnPlane,
    who: &[MemberName],
    why: &Reason,
) -> Reason {
    let (service, plane, check) = which;
    let config = ledger.config();
    let observers: BTreeSet<&MemberName> = config
        .iter()
        .flat_map(|config| config.all_observers())
        .map(|(_, name, _)| name)
        .collect_set();
    let names = who;
    if who.len() == observers.len() {
        return reasons::check_runs_nowhere(&check, &service, &plane, &names, &why);
    }
    reasons::check_cannot_run(&check, &service, &plane, &names, &why)
}

fn blind_in_words(name: &MemberName, why: &Reason) -> Reason {
    reasons::observer_cannot_check(&name, &limits::UNRUNNABLE_CHECKS_REPORTED, &why)
}

fn reason_of(what: &CheckSeen) -> Reason {
    let error = what.samples.first().and_then(|sample| sample.error.clone());
    error.map_or_else(reasons::probes_hang, Reason::from)
}
