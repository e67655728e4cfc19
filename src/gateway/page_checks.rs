//! Requests the pages that another gateway's users fail to get from both planes, as a second point
//! of view. The requests are probes: they have no query, cookie or other header of any user.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use biplane_io::probe::PathProber;
use biplane_kernel::controller::{HttpCheck, PathCheck};
use biplane_kernel::served::limits::PAGE_CHECKS;
use biplane_kernel::served::{Page, PagesToCheck};
use biplane_model::{GroupName, PlaneName, RouteEntry};
use tokio::time::{Instant, sleep, timeout};

use super::http::Sample;
use super::limits;
use super::path_check::{Dialing, check_one_server};
use super::shared::GatewayState;

/// The checks that the controllers have last asked for a group.
#[derive(Clone)]
struct Order {
    asked: PagesToCheck,
    /// The pages of the routes that this gateway serves.
    pages: Vec<(Page, Dialing)>,
    until: Instant,
}

/// The groups whose pages are being checked. Each has a task.
#[derive(Default)]
pub(super) struct PageChecks(Mutex<BTreeMap<GroupName, Order>>);

impl PageChecks {
    fn orders(&self) -> MutexGuard<'_, BTreeMap<GroupName, Order>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a group's order, or removes it once it has expired.
    fn current(&self, group: &GroupName) -> Option<Order> {
        let mut orders = self.orders();
        let order = orders.get(group).filter(|it| Instant::now() < it.until).cloned();
        order.or_else(|| orders.remove(group).and(None))
    }
}

/// Starts checking a group's pages, or goes on with that for longer.
pub(super) fn renew(
    shared: &Arc<GatewayState>,
    prober: &Arc<PathProber>,
    group: &GroupName,
    asked: &PagesToCheck,
    pages: Vec<(Page, Dialing)>,
) {
    let mut orders = shared.page_checks.orders();
    if pages.is_empty()
        || (orders.len() >= limits::PAGE_CHECK_GROUPS && !orders.contains_key(group))
    {
        return;
    }
    let order =
        Order { asked: asked.clone(), pages, until: Instant::now() + limits::PAGES_CHECKED_FOR };
    if orders.insert(group.clone(), order).is_none() {
        tracing::info!(%group, plane = %asked.plane, "another gateway's users fail: requesting their pages from both planes");
        let checks = keep_checking(Arc::clone(shared), Arc::clone(prober), group.clone());
        tokio::spawn(shared.closing.clone().run_until_cancelled_owned(checks));
    }
}

async fn keep_checking(shared: Arc<GatewayState>, prober: Arc<PathProber>, group: GroupName) {
    let faulted = Sample::default();
    let mut public = VecDeque::new();
    for turn in 0.. {
        let Some(Order { asked, pages, .. }) = shared.page_checks.current(&group) else { break };
        let pause = sleep(limits::PAGE_CHECK_EVERY * if turn < PAGE_CHECKS { 1 } else { 5 });
        let (page, dialing) = &pages[turn % pages.len()];
        let entry = shared.route(&page.route).and_then(|route| route.entry.borrow().clone());
        if let Some(entry) =
            entry.filter(|it| it.epoch == asked.epoch && it.group == group && !it.exclusive)
            && let Some(other) = entry.upstream.keys().find(|it| **it != asked.plane)
            && !entry.excluded.contains(other)
        {
            let checker =
                Checker { shared: &shared, prober: &prober, entry: &entry, page, dialing, turn };
            let (here, there) = tokio::join!(checker.passes(&asked.plane), checker.passes(other));
            // A drill's fault is in the gateways, so this one must meet it too.
            let fault =
                entry.fault.as_ref().filter(|it| it.delay_ms.is_none() && it.plane == asked.plane);
            let here = here && !fault.is_some_and(|fault| faulted.picks(fault.percent));
            // A page behind a login passes on neither plane, and would blur their difference.
            if (here || there) && !public.contains(page) {
                public.truncate(PAGE_CHECKS);
                public.push_front(page.clone());
            }
            if public.contains(page) {
                let record = shared.records.of_entry(&entry);
                record.with(|record, _| record.add_check(&asked, [here, there]));
            }
        }
        pause.await;
    }
    if let Some(record) = shared.records.of(&group) {
        record.with(|record, _| record.end_checks());
    }
}

#[derive(Clone, Copy)]
struct Checker<'a> {
    shared: &'a GatewayState,
    prober: &'a PathProber,
    entry: &'a RouteEntry,
    page: &'a Page,
    dialing: &'a Dialing,
    /// Selects the server.
    turn: usize,
}

impl Checker<'_> {
    /// Returns whether the whole page arrives with a 2xx status.
    async fn passes(self, plane: &PlaneName) -> bool {
        let Page { host, path, .. } = self.page.clone();
        let http = HttpCheck { host, path, statuses: vec![(200, 299)], ..HttpCheck::default() };
        let check = PathCheck { http: Some(http), other_plane: None };
        let Self { shared, prober, entry, dialing, turn, .. } = self;
        let checked = check_one_server(shared, prober, entry, (plane, turn), dialing, &check);
        timeout(limits::PAGE_CHECK_TIMEOUT, checked).await.is_ok_and(|result| result.passed())
    }
}
