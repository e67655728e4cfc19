//! Sends the path reports of a carrier of user traffic (a gateway or a driver's target) to each
//! controller, and stores the check definitions in their responses.
//!
//! Each controller is contacted separately, which shows which of them the carrier could follow
//! after the loss of a site.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use biplane_api::client::ApiClient;
use biplane_kernel::controller::limits::PATH_REPORT_LIFE;
use biplane_kernel::controller::{CarrierChecks, CarrierReport};
use biplane_model::{Address, MemberName};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

type Reports = watch::Receiver<Option<Arc<CarrierReport>>>;

/// The last response of each controller, and when it arrived.
type ControllerResponses = BTreeMap<MemberName, (Arc<CarrierChecks>, Instant)>;

pub(super) struct Senders {
    client: Arc<ApiClient>,
    /// The controllers and the credentials with which the tasks were started.
    started: Option<(Vec<Address>, ApiClient)>,
    tasks: JoinSet<()>,
    reports: Reports,
    answers: watch::Sender<ControllerResponses>,
    news: watch::Receiver<ControllerResponses>,
}

impl Senders {
    pub(super) fn new(client: Arc<ApiClient>, reports: Reports) -> Self {
        let (answers, news) = watch::channel(ControllerResponses::new());
        Self { client, started: None, tasks: JoinSet::new(), reports, answers, news }
    }

    /// Starts the tasks, and restarts them when the client's controllers, CA certificates or token
    /// have changed.
    pub(super) fn follow_client(&mut self) {
        let controllers = self.client.controllers();
        if self.started.as_ref().is_some_and(|(known, access)| {
            *known == controllers && access.has_access_of(&self.client)
        }) {
            return;
        }
        let send = |controller: &Address| {
            send(self.client.of(controller.clone()), self.reports.clone(), self.answers.clone())
        };
        self.tasks = controllers.iter().map(send).collect();
        self.started = controllers
            .first()
            .map(|first| self.client.of(first.clone()))
            .map(|access| (controllers, access));
    }

    /// Returns the controllers that have accepted a report recently.
    pub(super) fn reached(&self) -> BTreeSet<MemberName> {
        let answers = self.answers.borrow();
        answers
            .iter()
            .filter(|(_, (_, at))| at.elapsed() < PATH_REPORT_LIFE)
            .map(|(name, _)| name.clone())
            .collect()
    }

    /// Returns the checks of the newest configuration that a controller has sent recently. If none
    /// has, the last ones remain.
    pub(super) fn checks(&self) -> Option<Arc<CarrierChecks>> {
        let answers = self.answers.borrow();
        let newest = answers
            .values()
            .max_by_key(|(checks, at)| (at.elapsed() < PATH_REPORT_LIFE, checks.config, *at));
        newest.map(|(checks, _)| Arc::clone(checks))
    }

    /// Returns the response that has arrived last.
    pub(super) fn latest(&self) -> Option<Arc<CarrierChecks>> {
        self.answers
            .borrow()
            .values()
            .max_by_key(|(_, at)| *at)
            .map(|(checks, _)| Arc::clone(checks))
    }

    /// Completes when a controller responds for the first time, or with different checks.
    pub(super) async fn answered(&mut self) {
        // This cannot fail, because `self` owns the sender.
        let _ = self.news.changed().await;
    }
}

async fn send(
    client: ApiClient,
    mut reports: Reports,
    answers: watch::Sender<ControllerResponses>,
) {
    reports.mark_changed();
    while reports.changed().await.is_ok() {
        let Some(report) = reports.borrow_and_update().clone() else { continue };
        let path = format!("/v1/gateways/{}/paths", report.gateway);
        match client.put_json_for::<_, CarrierChecks>(&path, &report, Duration::MAX).await {
            Ok(checks) => drop(answers.send_if_modified(|answers| {
                let checks = Arc::new(checks);
                let before = answers
                    .insert(checks.controller.clone(), (Arc::clone(&checks), Instant::now()));
                before.is_none_or(|(known, _)| known != checks)
            })),
            // The route report already logs unreachable controllers.
            Err(error) => tracing::debug!("a controller did not take the report of paths: {error}"),
        }
    }
}
