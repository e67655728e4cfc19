//! The `site-lost` alarm: a single notification for a site whose observers are silent and whose
//! plane is down.
//!
//! The symptoms of a lost site appear seconds apart. The alarms that they would raise are therefore
//! delayed, for a bounded time, until the leader knows whether the site is lost and what has
//! happened to its groups.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_model::{
    AlarmId, Collect as _, Field, GroupName, MemberId, Moment, ProbeFault, Reason, ServiceName,
    SiteName, reasons,
};
use serde::{Deserialize, Serialize};

use super::conditions::Conditions;
use crate::controller::soft_state::SoftState;
use crate::controller::{Context, limits};
use crate::health::Verdict;
use crate::ledger::{
    Alarm, AlarmKind, Audience, Cluster, Condition, Evidence, Ledger, Phase,
    limits as ledger_limits,
};

/// The leader's record of sites that may be lost.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Sites {
    /// When most of each site's services began to fail.
    failing: BTreeMap<SiteName, Moment>,
    /// When each failing site's observers were first found silent as well.
    suspected: BTreeMap<SiteName, Moment>,
    /// The sites whose alarms are delayed in the current check.
    undecided: BTreeSet<SiteName>,
}

impl Sites {
    /// Adds a condition for each lost site.
    pub(crate) fn look(&mut self, cx: &Context, soft: &SoftState, all: &mut Conditions) {
        let before = std::mem::take(self);
        let Some(config) = cx.ledger.config() else { return };
        for name in config.sites().into_keys() {
            let site = Site { cx, soft, config, name };
            if !site.is_in_trouble() {
                continue;
            }
            let failing = before.failing.get(name).copied().unwrap_or(cx.now);
            self.failing.insert(name.clone(), failing);
            // Checks can fail before a heartbeat is missed, so only a message received after the
            // failure proves that the site is up.
            if !site.is_silent_for(cx.now.since(failing).min(limits::HEARTBEAT)) {
                continue;
            }
            let since = before.suspected.get(name).copied().unwrap_or(cx.now);
            self.suspected.insert(name.clone(), since);
            let groups = site.is_lost().then(|| site.groups(all));
            let decided = groups.as_ref().is_some_and(|groups| groups.decided);
            let reported = cx.ledger.alarms_kept().about(AlarmKind::SiteLost, name.as_str());
            let patient = cx.now.since(since) < cx.timing().observer_silence + limits::SITE_WAIT;
            if !decided && patient && reported.is_none() {
                self.undecided.insert(name.clone());
            } else if let Some(groups) = groups {
                let condition = all.add(AlarmKind::SiteLost, name.as_str(), site.text(&groups));
                condition.plane = site.planes().next().map(|at| config.planes[at].name.clone());
            }
        }
    }

    /// Removes the new alarms of undecided sites from `raised`. Puts a newly lost site first,
    /// followed by every alarm that it explains. The ledger suppresses the notifications for
    /// approval requests and held groups only if their alarms are in the same log entry as the
    /// site's.
    pub(crate) fn arrange(
        &self,
        ledger: &Ledger,
        all: &Conditions,
        raised: Vec<Condition>,
    ) -> Vec<Condition> {
        if self.suspected.is_empty() {
            return raised;
        }
        let is_new = |it: &Condition| ledger.alarms_kept().about(it.kind, &it.subject).is_none();
        let (mut first, mut rest): (Vec<_>, Vec<_>) =
            raised.into_iter().partition(|it| it.kind == AlarmKind::SiteLost && is_new(it));
        let newly_lost = |site: &SiteName| first.iter().any(|it| it.subject == site.as_str());
        rest.retain(|it| ledger.site_behind(it).is_none_or(|site| !self.undecided.contains(site)));
        for kind in [AlarmKind::Ask, AlarmKind::Held] {
            let explained = (all.0.values())
                .filter(|it| it.kind == kind && ledger.site_behind(it).is_some_and(newly_lost))
                .take(ledger_limits::ALARMS_OF_KIND);
            let early: Vec<Condition> =
                explained.filter(|it| !rest.contains(it)).cloned().collect();
            rest.extend(early);
        }
        first.append(&mut rest);
        first
    }
}

/// Keeps the alarm of a recovered site open while an alarm that it suppresses is about to clear.
/// Otherwise that alarm would be sent to receivers just before it clears.
pub(crate) fn clear_sites_last(ledger: &Ledger, all: &Conditions, cleared: &mut Vec<AlarmId>) {
    let kept = ledger.alarms_kept();
    let stands = |it: &Condition| all.0.contains_key(&(it.kind, it.subject.clone()));
    let ending = kept.covered.iter().filter(|(id, _)| {
        !cleared.contains(id) && kept.open.get(*id).is_some_and(|alarm| !stands(&alarm.condition))
    });
    let waiting: BTreeSet<AlarmId> = ending.map(|(_, site)| *site).collect_set();
    cleared.retain(|id| !waiting.contains(id));
}

/// Adds the site to `text` if the silent observer is alone there. Biplane cannot tell the loss of
/// such a site from the loss of one process.
pub(super) fn with_site(ledger: &Ledger, site: &SiteName, text: Reason) -> Reason {
    let alone = ledger.config().is_some_and(|config| {
        config.planes.iter().all(|plane| plane.site != *site)
            && config.all_observers().filter(|(.., at)| *at == site).count() == 1
    });
    if alone { text.with_detail(reasons::only_observer_at(site)) } else { text }
}

/// Returns the text of a `site-lost` alarm for a receiver that serves only some groups, so that it
/// names no others.
pub(super) fn text_for_audience(
    config: &Cluster,
    audience: &Audience,
    alarm: &Alarm,
    phase: Phase,
) -> Option<Reason> {
    if alarm.needing_person.is_empty() || !audience.is_limited() || phase == Phase::Cleared {
        return None;
    }
    let of_kind = |kind, words| {
        let own = alarm
            .needing_person
            .iter()
            .filter(|(it, is)| **is == kind && audience.serves(config, it));
        clause(
            &Vec::from_iter(own.map(|(group, _)| group)),
            ledger_limits::TEAM_GROUPS_NAMED,
            words,
        )
    };
    let clauses = [
        of_kind(AlarmKind::Ask, reasons::groups_waiting),
        of_kind(AlarmKind::Held, reasons::groups_staying),
    ];
    let clauses: Vec<Reason> = clauses.into_iter().flatten().collect();
    Some(reasons::site_lost_for_receiver(&alarm.condition.subject, &clauses))
}

/// Returns `words` about the groups, of which it names at most `most`.
pub(super) fn clause(
    groups: &[&GroupName],
    most: usize,
    words: fn(&dyn Field, &dyn Field) -> Reason,
) -> Option<Reason> {
    let named = groups.len().min(most);
    let more = Some(groups.len() - named).filter(|more| *more > 0);
    (named > 0).then(|| words(&reasons::first_names(&&groups[..named], &more), &groups.len()))
}

/// The groups that were active at a lost site, by outcome.
#[derive(Default)]
struct GroupOutcomes<'a> {
    moved: Vec<&'a GroupName>,
    moving: Vec<&'a GroupName>,
    waiting: Vec<&'a GroupName>,
    staying: Vec<&'a GroupName>,
    /// Whether every group in `staying` is known to be held.
    decided: bool,
}

/// One site that has observers, as the leader sees it.
struct Site<'a> {
    cx: &'a Context,
    soft: &'a SoftState,
    config: &'a Cluster,
    name: &'a SiteName,
}

impl<'a> Site<'a> {
    fn observers(&self) -> impl Iterator<Item = MemberId> {
        self.config.all_observers().filter(|(.., site)| *site == self.name).map(|(id, ..)| id)
    }

    fn planes(&self) -> impl Iterator<Item = usize> {
        (0..2).filter(|plane| self.config.planes[*plane].site == *self.name)
    }

    /// Returns each critical service on each plane of the site.
    fn services(&self) -> impl Iterator<Item = (&'a ServiceName, usize)> {
        let critical = self.config.services.iter().filter(|(_, service)| service.critical);
        critical.flat_map(|(name, _)| self.planes().map(move |plane| (name, plane)))
    }

    /// Returns whether most of the site's services fail. Not all need to, because a check may
    /// target a server at another site. A site without a plane qualifies if it has at least two
    /// observers.
    fn mostly(&self, fails: impl Fn(&ServiceName, usize) -> bool) -> bool {
        if self.planes().next().is_none() {
            return self.observers().count() > 1;
        }
        let failing = self.services().filter(|(service, plane)| fails(service, *plane)).count();
        2 * failing > self.services().count()
    }

    fn is_silent_for(&self, span: Duration) -> bool {
        let Self { cx, soft, .. } = self;
        self.observers().all(|id| {
            let last_contact = soft.peers.last_contact().get(&id).copied();
            // A controller that has just started has heard from no observer yet, so it uses the
            // log's record of lost observers.
            let logged =
                last_contact.is_none() && cx.ledger.observers().get(&id).is_some_and(|it| it.lost);
            id != cx.me && (logged || cx.now.since(last_contact.unwrap_or(cx.started)) >= span)
        })
    }

    fn is_down(&self, service: &ServiceName, plane: usize) -> bool {
        self.cx.ledger.verdict(service, plane, Evidence::Reports) == Verdict::Down
    }

    /// Returns whether the service is down or suspected. One failed check by the leader itself is
    /// enough.
    fn is_failing(&self, service: &ServiceName, plane: usize) -> bool {
        let suspects = self.soft.local.prober().suspects();
        suspects.get(service).is_some_and(|planes| planes[plane]) || self.is_down(service, plane)
    }

    fn is_in_trouble(&self) -> bool {
        // In a healthy cluster, this avoids a scan of all services.
        let any_sign = !self.soft.local.prober().suspects().is_empty()
            || self.is_silent_for(limits::HEARTBEAT);
        any_sign && self.mostly(|service, plane| self.is_failing(service, plane))
    }

    fn is_lost(&self) -> bool {
        self.is_silent_for(self.cx.timing().observer_silence)
            && self.mostly(|service, plane| self.is_down(service, plane))
    }

    fn groups(&self, all: &Conditions) -> GroupOutcomes<'a> {
        let ledger = &self.cx.ledger;
        let here = |plane| {
            self.config.plane_index(plane).filter(|at| self.config.planes[*at].site == *self.name)
        };
        let mut groups = GroupOutcomes { decided: true, ..GroupOutcomes::default() };
        for (group, settings) in &self.config.groups {
            let (Some(route), Some(state)) =
                (ledger.routes().get(group), ledger.groups().get(group))
            else {
                continue;
            };
            let has = |kind| all.0.contains_key(&(kind, group.to_string()));
            let other = self.config.other_plane(&route.plane).filter(|_| ledger.is_split(group));
            match here(&route.plane).or_else(|| here(other?)) {
                None if state.downtime.failed_plane().and_then(here).is_some() => {
                    groups.moved.push(group)
                }
                None => {}
                Some(_) if has(AlarmKind::Ask) => groups.waiting.push(group),
                Some(_) if has(AlarmKind::Held) => groups.staying.push(group),
                Some(_) if ledger.in_flight(group) => groups.moving.push(group),
                Some(plane) if settings.services.iter().any(|it| self.is_failing(it, plane)) => {
                    groups.staying.push(group);
                    groups.decided = false;
                }
                Some(_) => {}
            }
        }
        groups
    }

    /// Builds the alarm text, such as `site east is unreachable: web has moved, api waits for you`.
    /// It also names the silent observers and one failed check.
    fn text(&self, groups: &GroupOutcomes<'_>) -> Reason {
        let clause = |groups, words| clause(groups, ledger_limits::FAILOVERS_NAMED, words);
        let clauses = [
            clause(&groups.moved, reasons::groups_moved),
            clause(&groups.moving, reasons::groups_moving),
            clause(&groups.waiting, reasons::groups_waiting),
            clause(&groups.staying, reasons::groups_staying),
        ];
        let mut clauses: Vec<Reason> = clauses.into_iter().flatten().collect();
        if clauses.is_empty() {
            clauses.push(reasons::no_group_there());
        }
        let observer = |id| {
            let role =
                if self.config.members.contains_key(&id) { "controller" } else { "observer" };
            reasons::site_observer(&role, &self.config.name_of(id))
        };
        let observers: Vec<Reason> = self.observers().map(observer).collect();
        let mut down = self.services().filter(|(service, plane)| self.is_down(service, *plane));
        let check = down.find_map(|(service, plane)| {
            self.cx.ledger.failed_checks_of(service, plane, Evidence::Reports).into_iter().next()
        });
        // A site whose services respond, even wrongly, is reachable.
        let answers = check.as_ref().is_some_and(|it| ProbeFault::is_wrong_answer(&it.saw));
        let words = if answers { reasons::site_failed } else { reasons::site_unreachable };
        words(self.name, &clauses, &observers).with_detail(check.reason())
    }
}
