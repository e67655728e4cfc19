//! Derives the state of the site from those of its members.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use biplane_model::{DatabaseRole, DatabaseState, Duty};
use futures_util::StreamExt as _;
use futures_util::future::{OptionFuture, join_all, select_ok};
use futures_util::stream::FuturesUnordered;

use super::Patroni;
use super::api::{Api, Status};
use super::dynamic::{Dynamic, Mode};
use super::miss::{Miss, within};
use super::progress::Progress;
use super::record::{LastPrimary, Stage};
use super::server::{Reading, Server};
use crate::postgresql::concerns;

/// The time for which a member's Patroni and PostgreSQL are each waited for.
pub(super) const LOOK_TIMEOUT: Duration = Duration::from_millis(900);

/// The time in which a Patroni site's last leader may answer before the other members are asked too.
const HEAD_START: Duration = Duration::from_millis(200);

#[derive(Clone, Debug)]
pub(super) struct Member {
    pub(super) api: Arc<Api>,
    pub(super) server: Arc<Server>,
}

/// The answers of one member.
#[derive(Debug)]
pub(super) struct Look {
    pub(super) member: Member,
    pub(super) patroni: Result<Status, Miss>,
    pub(super) postgres: Result<Reading, Miss>,
}

impl Member {
    pub(super) async fn look(&self) -> Look {
        let status = within(LOOK_TIMEOUT, self.api.status());
        let (patroni, postgres) = tokio::join!(status, self.server.read(LOOK_TIMEOUT));
        Look { member: self.clone(), patroni, postgres }
    }
}

impl Look {
    pub(super) fn is_primary(&self) -> bool {
        self.postgres.as_ref().is_ok_and(|it| it.is_primary)
    }

    pub(super) fn leads(&self) -> bool {
        self.patroni.as_ref().is_ok_and(|it| it.leads)
    }

    pub(super) fn streams(&self) -> bool {
        self.postgres.as_ref().is_ok_and(|it| it.streaming)
    }

    pub(super) fn progress(&self) -> Option<&Progress> {
        self.postgres.as_ref().ok()?.progress.as_ref()
    }

    pub(super) fn replayed(&self) -> Option<&Progress> {
        self.postgres.as_ref().ok()?.replayed.as_ref()
    }

    /// Returns whether this member leads a site that follows another one.
    pub(super) fn is_standby_leader(&self) -> bool {
        self.patroni.as_ref().is_ok_and(|it| it.leads && it.role == "standby_leader")
            && self.postgres.as_ref().is_ok_and(|it| !it.is_primary && !it.fenced)
    }

    fn problem(&self) -> Option<String> {
        match (&self.patroni, &self.postgres) {
            (Err(miss), _) => Some(format!("{} {miss}", self.member.api)),
            (_, Err(miss @ Miss::Failed(_))) => Some(format!("{} {miss}", self.member.server)),
            (Ok(status), Err(_)) => Some(format!("{} reports `{}`", self.member.api, status.state)),
            (Ok(_), Ok(_)) => None,
        }
    }

    fn state(&self, role: DatabaseRole) -> DatabaseState {
        DatabaseState {
            history: self.progress().map(Progress::history).unwrap_or_default(),
            position: self.progress().map(|it| it.position),
            streaming: role == DatabaseRole::Standby && self.streams(),
            note: self.problem(),
            ..DatabaseState::of_role(role)
        }
    }
}

/// Returns the member that has replayed the most WAL.
pub(super) fn furthest(looks: &[Look]) -> Option<(&Look, &Progress)> {
    let known = looks.iter().filter_map(|look| Some((look, look.replayed()?)));
    known.max_by_key(|(_, progress)| (progress.lineage.current.number, progress.position))
}

/// Describes the first member that has a problem.
pub(super) fn problem(looks: &[Look]) -> Option<String> {
    looks.iter().find_map(Look::problem)
}

impl Patroni {
    pub(super) async fn look_at_all(&self) -> Vec<Look> {
        join_all(self.members().iter().map(Member::look)).await
    }

    /// Returns whether the members that answered have every write that the site acknowledged.
    pub(super) fn has_all_writes(&self, looks: &[Look]) -> bool {
        let last = self
            .last_primary
            .get()
            .filter(|_| self.site().knows_last_primary())
            .map(|it| it.member);
        let was_last = |look: &Look| last == Some(look.member.api.url.origin());
        let answered = || looks.iter().filter(|look| look.progress().is_some());
        answered().count() == self.members().len() || answered().any(was_last)
    }

    pub(super) fn remember_primary(&self, look: &Look) {
        let Some(progress) = look.progress() else { return };
        let member = look.member.api.url.origin();
        let run = look.postgres.as_ref().ok().and_then(|it| it.run.clone());
        let last = LastPrimary { member, history: progress.history(), run };
        if let Err(error) = self.last_primary.set(Some(&last)) {
            tracing::warn!("{error}");
        }
    }

    pub(super) async fn site_state(&self) -> DatabaseState {
        if self.listed.get().is_none() {
            self.discover().await;
        }
        let own =
            OptionFuture::from(self.settings.names_only_own_member().then(|| self.own.look()));

        let (mut state, own, ()) = tokio::join!(self.members_state(), own, self.discover());
        if let Some(own) = own {
            self.see_own(&own, &state);
        }
        if self.site().duty == Duty::Spare {
            self.forget_past(&state);
        }
        let Some(rejoin) = self.rejoin.get().filter(|_| state.role != DatabaseRole::Primary) else {
            return state;
        };
        match rejoin.stage {
            Stage::Forked => state = DatabaseState { role: DatabaseRole::Forked, ..state },
            Stage::Discarding => {
                let note = Some("Patroni rewinds or copies the site".to_owned());
                state = DatabaseState { note, ..DatabaseState::of_role(DatabaseRole::Rejoining) };
            }
            Stage::Done => {}
        }
        DatabaseState { fork: Some(rejoin.fork), ..state }
    }

    /// Drops the records that the steps of the leader's agent have made obsolete.
    fn forget_past(&self, state: &DatabaseState) {
        let forgotten = match state.role {
            DatabaseRole::Primary => self.rejoin.set(None),
            DatabaseRole::Standby if state.streaming => {
                self.rejoin.set(None).and_then(|()| self.last_primary.set(None))
            }
            _ => Ok(()),
        };
        if let Err(error) = forgotten {
            tracing::warn!("{error}");
        }
    }

    fn standby_state(&self, leader: &Look) -> DatabaseState {
        let positions = leader.progress().zip(leader.replayed()).filter(|_| leader.streams());
        let (received, applied) =
            positions.map_or((0, 0), |(all, some)| (all.position, some.position));
        let mut watch = self.replay.lock().unwrap_or_else(PoisonError::into_inner);
        let slow = watch.judge(received, applied, concerns::SLOW_REPLAY);
        let is_paused = leader.postgres.as_ref().is_ok_and(|it| it.is_paused);
        let concern = is_paused.then(concerns::paused_replay).or(slow);
        DatabaseState { concerns: Vec::from_iter(concern), ..leader.state(DatabaseRole::Standby) }
    }

    async fn members_state(&self) -> DatabaseState {
        let members = self.members();
        let last_leader = &self.site().leader.take();
        let look = async |member: Member| {
            if last_leader.as_ref().is_some_and(|it| *it != member.api.url) {
                tokio::time::sleep(HEAD_START).await;
            }
            member.look().await
        };
        let mut pending = FuturesUnordered::new();
        for member in members.iter() {
            pending.push(look(member.clone()));
        }
        let mut looks = Vec::new();
        // The leader's answer is enough, so a dead replica does not slow the samples down.
        while let Some(look) = pending.next().await {
            if look.leads() || look.is_primary() {
                self.site().leader = Some(look.member.api.url.clone());
            }
            if look.is_primary() {
                self.remember_primary(&look);
                return look.state(DatabaseRole::Primary);
            }
            if look.is_standby_leader() && self.last_primary.get().is_none() {
                return self.standby_state(&look);
            }
            looks.push(look);
        }
        let configs = members.iter().map(|it| Box::pin(it.api.cached_config()));
        let config = within(LOOK_TIMEOUT, select_ok(configs)).await.ok().map(|(it, _)| it);
        let (mode, lost) = (
            config.as_ref().map(Dynamic::mode),
            self.site().see_no_leader(config.as_ref(), &looks),
        );
        let refused = |look: &Look| {
            matches!((&look.patroni, &look.postgres), (Err(Miss::Refused), Err(Miss::Refused)))
        };
        let failed = |look: &Look| matches!(look.postgres, Err(Miss::Failed(_)));
        let role = if let Some(leader) = looks.iter().find(|look| look.is_standby_leader())
            && mode == Some(Mode::Standby)
        {
            return self.standby_state(leader);
        } else if looks.iter().all(failed) {
            DatabaseRole::Unknown
        } else if looks.iter().all(refused) {
            DatabaseRole::Stopped
        } else if mode == Some(Mode::Fenced) {
            if let Some((look, end)) = furthest(&looks).filter(|_| self.has_all_writes(&looks)) {
                let position = Some(end.position);
                return DatabaseState { position, ..look.state(DatabaseRole::Stopped) };
            }
            DatabaseRole::Stopped
        } else if lost.is_some() {
            DatabaseRole::Stopped
        } else {
            // Patroni is restarting PostgreSQL or electing a leader, and must be left to it.
            DatabaseRole::Unresponsive
        };
        let note = lost
            .map(str::to_owned)
            .or_else(|| problem(&looks))
            .unwrap_or_else(|| "Patroni is choosing a leader".to_owned());
        DatabaseState { note: Some(note), ..DatabaseState::of_role(role) }
    }
}
