//! Builds the overview, the cluster's state on one screen. Every group is ranked, but only those on
//! the page are rendered.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use biplane_model::{
    Collect as _, GroupName, HealthState, Moment, PlaneName, ServiceName, TeamName, WallTime,
    whole_ms,
};

use crate::controller::drill::next::next_drill;
use crate::controller::lease::contacts::HolderLiveness;
use crate::controller::paths::readiness::Inspector;
use crate::controller::view::overview::{
    Counts, GatewayRow, GoalsShown, GroupOrder, GroupPage, GroupRow, OpenAsk, Overview, PlaneHealth,
};
use crate::controller::{
    AlarmStatus, CarrierKind, DatabaseSummary, MemberStatus, SwitchoverRecord, UserRates, View,
    limits,
};
use crate::health::Verdict;
use crate::ledger::{AlarmKind, ApprovalRequest, AskState, Cluster, Evidence, GroupState};
use crate::switchover::{State, Switchover};

/// All verdicts, from worst to best.
const VERDICTS: [Verdict; 5] =
    [Verdict::Down, Verdict::Degraded, Verdict::Partial, Verdict::NoData, Verdict::Up];

impl View {
    /// Serves `GET /v1/overview`, as of `now` on this node's clock.
    pub fn overview(&self, now: Moment, page: &GroupPage) -> Overview {
        let status = self.summary(now);
        let team = page.team.as_ref();
        let mut overview = Overview {
            cluster: status.cluster,
            node: status.node,
            quorum: status.quorum,
            config_version: status.config_version,
            goals: GoalsShown::default(),
            warnings: status.warnings,
            reasons: status.reasons,
            planes: status.planes,
            members: (status.members.into_iter())
                .map(|controller| MemberStatus { clock_ms: None, lag: None, ..controller })
                .collect(),
            gateways: Vec::new(),
            teams: Vec::new(),
            counts: Counts::default(),
            asks: Vec::new(),
            alarms: Vec::new(),
            switchovers: Vec::new(),
            groups: Vec::new(),
            users: self.rates_by_plane(now, team),
            events: (self.ledger.events().kept.iter().rev())
                .filter(|event| event.group.as_ref().is_none_or(|it| self.is_of_team(it, team)))
                .take(limits::OVERVIEW_ITEMS)
                .map(|event| event.shown())
                .collect(),
        };
        let Some(config) = &self.cluster else { return overview };
        let goals = &config.goals;
        let counts = &mut overview.counts;
        overview.goals = GoalsShown {
            detect_ms: whole_ms(goals.detect),
            locate_ms: whole_ms(goals.locate),
            recover_ms: whole_ms(goals.recover),
        };
        overview.warnings.extend(self.evacuating().into_iter().chain(self.obstacles(now)));
        overview.warnings.truncate(limits::OVERVIEW_ITEMS);
        overview.teams = config.teams().into_iter().take(limits::OVERVIEW_TEAMS).cloned().collect();
        let survey =
            OverviewBuilder { view: self, config, inspector: self.inspector(now), now, team };
        overview.gateways = survey.gateways(counts);
        overview.asks = survey.asks(counts);
        overview.alarms = survey.alarms(counts);
        overview.switchovers = survey.switchovers(counts);
        overview.groups = survey.groups(page, counts);
        overview
    }

    /// Returns whether a group belongs to `team`. Without a team, every group does.
    pub fn is_of_team(&self, group: &GroupName, team: Option<&TeamName>) -> bool {
        team.is_none() || self.cluster.as_ref().and_then(|config| config.team_of(group)) == team
    }

    fn rates_by_plane(
        &self,
        now: Moment,
        team: Option<&TeamName>,
    ) -> BTreeMap<PlaneName, UserRates> {
        let mut planes: BTreeMap<PlaneName, UserRates> = BTreeMap::new();
        for (group, route) in self.routes.iter().filter(|(it, _)| self.is_of_team(it, team)) {
            let Some(shown) = self.paths.users(group, now) else { continue };
            let UserRates { per_minute, failed_per_minute, saved_per_minute } = shown.rates;
            let sum = planes.entry(route.plane.clone()).or_default();
            sum.per_minute = sum.per_minute.saturating_add(per_minute);
            sum.failed_per_minute = sum.failed_per_minute.saturating_add(failed_per_minute);
            sum.saved_per_minute = sum.saved_per_minute.saturating_add(saved_per_minute);
        }
        planes
    }
}

/// The inputs for building an overview: a published state (`View`) that has a configuration, at one
/// moment.
struct OverviewBuilder<'a> {
    view: &'a View,
    config: &'a Cluster,
    inspector: Option<Inspector<'a>>,
    now: Moment,
    team: Option<&'a TeamName>,
}

impl OverviewBuilder<'_> {
    fn lists(&self, group: &GroupName) -> bool {
        self.view.is_of_team(group, self.team)
    }

    fn gateways(&self, counts: &mut Counts) -> Vec<GatewayRow> {
        let View { gateways, routes, paths, .. } = self.view;
        let survey = self.view.survey(self.now);
        let rows = gateways.iter().map(|(name, (groups, at))| GatewayRow {
            name: name.clone(),
            driver: paths.last_of(name).is_some_and(|it| it.kind != CarrierKind::Gateway),
            site: survey.as_ref().and_then(|it| it.placement(name).site().cloned()),
            silent: self.now.since(*at) > limits::GATEWAY_LOST,
            behind: (groups.iter())
                .filter(|(group, epoch)| routes.get(*group).is_some_and(|it| it.epoch > **epoch))
                .count(),
        });
        let (good, bad): (Vec<_>, Vec<_>) = rows.partition(|row| !row.silent && row.behind == 0);
        counts.gateways = gateways.len();
        bad.into_iter().chain(good).take(limits::OVERVIEW_ITEMS).collect()
    }

    fn asks(&self, counts: &mut Counts) -> Vec<OpenAsk> {
        let ledger = &self.view.ledger;
        let open = || {
            ledger
                .asks()
                .values()
                .filter(|ask| ask.state == AskState::Open {} && self.lists(&ask.group))
        };
        counts.asks = open().count();
        let shown = |ask: &ApprovalRequest| {
            let mut status = self.view.ask(ask.id)?;
            let expires = ledger.wall().0.saturating_add(status.left_ms.take()?);
            let expires = WallTime(expires / 1_000 * 1_000);
            Some(OpenAsk { ask: status, expires, group: self.row(&ask.group)? })
        };
        // Switchovers proposed by clients with the `proposer` role come last, so that they cannot
        // push other approval requests off the list.
        let (others, proposed): (Vec<_>, Vec<_>) = open().partition(|ask| ask.proposer().is_none());
        others
            .into_iter()
            .chain(proposed)
            .filter_map(|ask| shown(ask))
            .take(limits::OVERVIEW_ITEMS)
            .collect()
    }

    fn alarms(&self, counts: &mut Counts) -> Vec<AlarmStatus> {
        let mut alarms = self.view.alarms();
        // A team also sees the alarms of the cluster, such as that of a lost site.
        alarms.retain(|it| {
            self.team.is_none()
                || it.team.as_ref() == self.team
                || (it.team.is_none() && it.group.is_none())
        });
        let (seen, unseen): (Vec<_>, Vec<_>) =
            alarms.into_iter().rev().partition(|alarm| alarm.acknowledged.is_some());
        counts.alarms = seen.len() + unseen.len();
        unseen.into_iter().chain(seen).take(limits::OVERVIEW_ITEMS).collect()
    }

    fn switchovers(&self, counts: &mut Counts) -> Vec<SwitchoverRecord> {
        let newest_first = self.view.ledger.switchovers().values().rev();
        let all = || newest_first.clone().filter(|it| self.lists(&it.group)).map(AsRef::as_ref);
        let oldest = self.view.wall.0.saturating_sub(whole_ms(limits::OVERVIEW_RECENT));
        // After the cluster time was set back, a record may be dated in the future. Without this
        // bound, it would stay recent until that date.
        let newest = self.view.wall.0.saturating_add(whole_ms(limits::OVERVIEW_RECENT));
        let stuck = all().filter(|s| s.state == State::Stuck && self.is_current(s));
        let open = stuck.chain(all().filter(|s| !s.state.ended() && s.state != State::Stuck));
        counts.moving = open.clone().count();
        let recent = all().filter(|s| {
            let lately =
                s.steps.last().is_some_and(|step| (oldest..=newest).contains(&step.wall.0));
            lately && s.state.ended() && s.state != State::Stuck
        });
        open.chain(recent).take(limits::OVERVIEW_SWITCHOVERS).map(|s| self.view.record(s)).collect()
    }

    /// Returns whether this is the last switchover of its group.
    fn is_current(&self, switchover: &Switchover) -> bool {
        let state = self.view.ledger.groups().get(&switchover.group);
        state.is_some_and(|state| state.switchover == Some(switchover.id))
    }

    fn groups(&self, page: &GroupPage, counts: &mut Counts) -> Vec<GroupRow> {
        let ledger = &self.view.ledger;
        let search = page.search.trim().to_lowercase();
        let mut ranked = Vec::new();
        for (name, state) in ledger.groups().iter().filter(|(it, _)| self.lists(it)) {
            let Some((unhealthy, exposed)) = self.trouble(name) else { continue };
            counts.groups += 1;
            counts.unhealthy += usize::from(unhealthy);
            counts.without_standby += usize::from(exposed && !unhealthy);
            let not_ready = !unhealthy && !exposed && self.is_not_ready(name);
            counts.not_ready += usize::from(not_ready);
            counts.frozen += usize::from(state.frozen.is_some());
            counts.unusual += usize::from(self.view.learned.is_unusual(name));
            if !name.as_str().contains(&search) {
                continue;
            }
            let rank = match page.order {
                GroupOrder::Attention => {
                    (self.rank(name, state, unhealthy, exposed || not_ready), 0)
                }
                GroupOrder::Drill => match next_drill(ledger, name) {
                    Some(next) => (0, next.at.0),
                    None => (1, state.drilled.map_or(0, |at| at.0)),
                },
            };
            // The group with exactly this name must be on the first page.
            ranked.push(Reverse(((name.as_str() != search, rank), name)));
        }
        counts.matching = ranked.len();
        let mut heap = std::collections::BinaryHeap::from(ranked);
        let in_order = std::iter::from_fn(|| heap.pop()).skip(page.skip);
        in_order.take(limits::OVERVIEW_GROUPS).filter_map(|Reverse((_, it))| self.row(it)).collect()
    }

    /// Returns whether the group has a readiness fault that the overview does not show elsewhere.
    /// In a large cluster only the alarm is consulted, because the overview is built several times
    /// a second.
    fn is_not_ready(&self, name: &GroupName) -> bool {
        let ledger = &self.view.ledger;
        if ledger.groups().len() > limits::GROUPS_INSPECTED {
            return ledger.alarms_kept().about(AlarmKind::NotReady, name.as_str()).is_some();
        }
        self.inspector.as_ref().is_some_and(|it| !it.faults(name).is_empty())
    }

    /// Returns whether a group is unhealthy on its active plane, and whether on its standby plane.
    fn trouble(&self, name: &GroupName) -> Option<(bool, bool)> {
        let ledger = &self.view.ledger;
        let active = self.config.plane_index(&ledger.routes().get(name)?.plane)?;
        let mut bad = [false; 2];
        for service in self.critical(name)? {
            let verdicts = ledger.verdicts(service);
            bad = [0, 1].map(|plane| bad[plane] || verdicts[plane] != Verdict::Up);
        }
        bad = [0, 1].map(|at| bad[at] || ledger.fails_users(name, &self.config.planes[at].name));
        let idle = ledger.tenure(name).is_some_and(|lease| {
            let contacts = &self.view.holders;
            let since = self.view.started;
            let now = self.now;
            let runs = lease.active().is_some_and(|(on, epoch)| lease.acting(on, epoch).1 > 0);
            !runs
                || ledger.closed_primary(name).is_some()
                || HolderLiveness { contacts, since, now }
                    .trouble_on_active_plane(ledger, name)
                    .is_some()
        });
        let other_has_users = bad[1 - active] && ledger.is_split(name);
        let sleeps = ledger.sleep(name, &self.config.planes[1 - active].name).is_some();
        Some((bad[active] || idle || other_has_users, bad[1 - active] && !sleeps))
    }

    fn critical(&self, group: &GroupName) -> Option<impl Iterator<Item = &ServiceName>> {
        let critical = |name: &&_| self.config.services.get(*name).is_some_and(|it| it.critical);
        Some(self.config.groups.get(group)?.services.iter().filter(critical))
    }

    /// Returns the group's rank by need for attention. Lower ranks come first.
    fn rank(&self, name: &GroupName, state: &GroupState, unhealthy: bool, exposed: bool) -> u8 {
        let ledger = &self.view.ledger;
        let last = state.switchover.and_then(|id| ledger.switchovers().get(&id));
        let asks =
            state.ask.and_then(|id| ledger.asks().get(&id)).is_some_and(|it| it.state.live());
        let waits = asks || last.is_some_and(|it| it.state == State::Stuck);
        let moves = last.is_some_and(|it| !it.state.ended())
            || ledger.drills().live.contains_key(name)
            || ledger.shifts().live.contains_key(name);
        let unusual = self.view.learned.is_unusual(name);
        let reasons = [waits, unhealthy, moves, exposed, unusual, state.frozen.is_some(), true];
        reasons.into_iter().zip(0..).find_map(|(holds, rank)| holds.then_some(rank)).unwrap_or(0)
    }

    fn row(&self, name: &GroupName) -> Option<GroupRow> {
        let ledger = &self.view.ledger;
        let group = self.view.group_status(self.config, name, self.inspector.as_ref(), self.now)?;
        let planes = self.config.planes.iter().enumerate();
        let health = planes.filter_map(|(at, it)| Some((it.name.clone(), self.health(name, at)?)));
        let is_failing = ledger.failing_on(name, &group.plane).is_some();
        Some(GroupRow {
            name: group.name,
            team: group.team,
            plane: group.plane,
            epoch: group.epoch,
            share: ledger.routes().get(name)?.share,
            split: group.split,
            mode: group.mode,
            comparison: group.comparison.filter(|it| it.result.is_unusual()),
            exclusive: group.lease.is_some(),
            unhealthy: self.trouble(name)?.0,
            decision: group.decision,
            because: group.because,
            frozen: group.frozen,
            frozen_by: group.frozen_by,
            switchover: group.switchover,
            drill: group.drill,
            shift: ledger.shifts().live.get(name).copied(),
            drilled: group.drilled,
            drill_overdue: group.drill_overdue,
            next_drill: group.next_drill,
            readiness: group.readiness,
            // An overview that changed with every report would be sent again and again.
            database: group.database.map(|database| DatabaseSummary {
                lag_ms: database.lag_ms.map(|ms| ms / 1_000 * 1_000),
                ..database
            }),
            health: health.collect_map(),
            users: self.view.paths.users(name, self.now).map(|it| it.rates),
            users_failing: ledger
                .failing(name)
                .filter(|_| is_failing)
                .map(|(_, failing)| failing.reason().to_string()),
        })
    }

    fn health(&self, group: &GroupName, plane: usize) -> Option<PlaneHealth> {
        let ledger = &self.view.ledger;
        let all: Vec<(&ServiceName, Verdict)> =
            self.critical(group)?.map(|it| (it, ledger.verdicts(it)[plane])).collect();
        let with = |verdict| all.iter().filter(move |(_, is)| *is == verdict).map(|(it, _)| *it);
        let verdict = VERDICTS.into_iter().find(|it| with(*it).next().is_some());
        let verdict = verdict.unwrap_or(Verdict::NoData);
        let times = with(verdict).map(|service| ledger.verdict_since(service, plane));
        // A plane is up since its last service recovered, and unhealthy since its first one failed.
        let since = if verdict == Verdict::Up { times.max() } else { times.min() };
        let worst = with(verdict).next().filter(|_| verdict != Verdict::Up);
        let against = |service| {
            let reported = (self.config.all_observers())
                .map(|(id, ..)| ledger.voice(id, service, plane, Evidence::Reports));
            reported
                .filter(|reported| matches!(reported, HealthState::Down | HealthState::Degraded))
                .count()
        };
        let sum = ledger.sum(group, plane, Evidence::Reports);
        let failing = || ledger.failing_on(group, &self.config.planes[plane].name);
        Some(PlaneHealth {
            verdict: verdict.to_string(),
            since: since.flatten(),
            services: all.len(),
            up: with(Verdict::Up).count(),
            worst: worst.cloned(),
            votes: worst.map_or(0, against),
            sleep: ledger.sleep(group, &self.config.planes[plane].name),
            users_fail: sum.users_fail.or_else(failing).map(|it| it.to_string()),
            no_way_in: sum.no_way_in,
        })
    }
}
