//! State that every controller keeps outside the ledger. It is not replicated, and it survives a
//! change of leader.

use std::sync::Arc;

use biplane_model::WallTime;
use serde::{Deserialize, Serialize};

use super::Context;
use super::compare::part::Comparing;
use super::gateway::registry::Gateways;
use super::lease::holders::Holders;
use super::lease::waits::LeaseWaits;
use super::member::agreement::Agreement;
use super::member::cluster_file::ClusterFile;
use super::member::credentials::Credentials;
use super::member::health::Cards;
use super::member::peers::Peers;
use super::member::raising::Raising;
use super::member::third_site::ThirdSite;
use super::member::upkeep::Upkeep;
use super::observer::turn::LocalObserver;
use super::observer::unrunnable::UnrunnableChecks;
use super::paths::readiness::Inspector;
use super::paths::registry::Paths;
use super::paths::survey::Survey;
use super::shift::compare::Shifting;
use super::switchover::awaited::Awaited;
use super::switchover::losses::Losses;
use super::users::errors::UserReports;
use super::users::records::UserRecords;
use super::users::slow::SlowPlanes;
use crate::ledger::RULESET;

/// The components that every controller keeps current, because any controller may lead next.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct SoftState {
    pub(crate) peers: Peers,
    pub(crate) cards: Cards,
    #[serde(default)]
    pub(crate) credentials: Credentials,
    pub(crate) agreement: Agreement,
    pub(crate) file: ClusterFile,
    pub(crate) local: LocalObserver,
    pub(crate) unmade: UnrunnableChecks,
    pub(crate) waits: LeaseWaits,
    pub(crate) holders: Holders,
    pub(crate) gateways: Gateways,
    pub(crate) losses: Losses,
    pub(crate) shifting: Shifting,
    #[serde(default)]
    pub(crate) users: UserReports,
    #[serde(default)]
    pub(crate) served: UserRecords,
    #[serde(default)]
    pub(crate) slow: SlowPlanes,
    #[serde(default)]
    pub(crate) upkeep: Upkeep,
    #[serde(default)]
    pub(crate) raising: Raising,
    #[serde(default)]
    pub(crate) awaited: Awaited,
    #[serde(default)]
    pub(crate) comparing: Comparing,
    #[serde(default)]
    pub(crate) paths: Paths,
    #[serde(default)]
    pub(crate) third_site: ThirdSite,
}

impl SoftState {
    pub(crate) fn new(file_text: Arc<str>, certificate_until: Option<WallTime>, seed: u64) -> Self {
        Self {
            peers: Peers::default(),
            cards: Cards::new(certificate_until),
            credentials: Credentials::default(),
            agreement: Agreement::knowing(RULESET),
            file: ClusterFile::new(file_text),
            local: LocalObserver::new(seed),
            unmade: UnrunnableChecks::default(),
            waits: LeaseWaits::default(),
            holders: Holders::default(),
            gateways: Gateways::default(),
            losses: Losses::default(),
            shifting: Shifting::default(),
            users: UserReports::default(),
            served: UserRecords::default(),
            slow: SlowPlanes::default(),
            upkeep: Upkeep::default(),
            raising: Raising::default(),
            awaited: Awaited::default(),
            comparing: Comparing::default(),
            paths: Paths::default(),
            third_site: ThirdSite::default(),
        }
    }

    /// Returns the evidence (a survey) about the paths from users to the planes, or `None` until
    /// there is a configuration.
    pub(crate) fn survey<'a>(&'a self, cx: &'a Context) -> Option<Survey<'a>> {
        Survey::new(cx, &self.paths, self.gateways.shown())
    }

    /// Returns the readiness inspector for the leader, which is assumed to have a quorum.
    pub(crate) fn inspector<'a>(&'a self, cx: &'a Context) -> Option<Inspector<'a>> {
        Some(Inspector::new(self.survey(cx)?, self.holders.listener(cx), cx.wall_now(), true))
    }
}
