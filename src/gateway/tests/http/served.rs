//! Tests that a gateway counts what its users get, and checks pages for another gateway.

use biplane_kernel::controller::CarrierChecks;
use biplane_kernel::served::{FailureKind, Page, PagesToCheck, ServedReport, Share};
use biplane_model::MemberName;

use super::*;

pub(super) fn response_of_controller() -> CarrierChecks {
    CarrierChecks {
        controller: name(MemberName::new("a")),
        config: 1,
        routes: BTreeMap::new(),
        accepts_served: true,
        usual: BTreeMap::new(),
        pages: BTreeMap::new(),
    }
}

/// Returns a site whose group has `max_errors`.
async fn watched() -> Site {
    let site = Site::start().await;
    site.world.publish_entry(2, "east", |entry| entry.max_errors = Some(5)).await;
    site.world.gateway().learn(&response_of_controller());
    site
}

pub(super) fn served(site: &Site) -> ServedReport {
    site.world.gateway().report().served.remove("shop").unwrap_or_default()
}

#[tokio::test]
async fn record_is_not_sent_to_controllers_that_would_refuse_it() {
    let site = Site::start().await;
    site.world.client().await.get().await;
    assert!(site.world.gateway().report().served.is_empty());
    site.world.gateway().learn(&response_of_controller());
    until(|| served(&site).totals.users.requests == 1).await;
}

#[tokio::test]
async fn failed_saved_and_cut_requests_are_counted_when_they_end() {
    let site = watched().await;
    let mut client = site.world.client().await;
    assert_eq!([client.get().await, client.post().await], ["200 east"; 2]);
    site.east.set(Behaviour::Status(500));
    assert_eq!([client.get().await, client.post().await], ["200 west", "500 east"]);
    until(|| served(&site).totals.users == Share { requests: 4, failed: 1 }).await;
    assert_eq!(served(&site).totals.saved, 1);

    site.east.set(Behaviour::Status(200));
    let response = client.send("GET /cut", "").await;
    assert_eq!(response.status(), 200);
    assert!(in_time(response.into_body().collect()).await.is_err());
    until(|| served(&site).totals.users == Share { requests: 5, failed: 2 }).await;
    assert_eq!(site.world.gateway().report().traffic["shop"].planes["east"].failed, 3);
}

#[tokio::test]
async fn user_who_leaves_a_download_was_served() {
    let site = watched().await;
    let mut client = site.world.client().await;
    drop((client.send("GET /endless", "").await, client));
    until(|| served(&site).totals.users == Share { requests: 1, failed: 0 }).await;
}

#[tokio::test]
async fn sample_that_the_standby_refuses_goes_to_the_active_plane() {
    let site = watched().await;
    let mut client = site.world.client().await;
    assert_eq!([client.get().await, client.post().await], ["200 east"; 2]);
    site.west.set(Behaviour::Status(401));
    in_time(async {
        while site.west.requests() < 10 {
            site.east.set(Behaviour::Status(500));
            client.post().await;
            site.east.set(Behaviour::Status(200));
            assert_eq!(client.get().await, "200 east");
        }
    })
    .await;
    assert_eq!(served(&site).totals.commonest(), FailureKind::ServerError);
}

#[tokio::test]
async fn idle_gateway_checks_the_failing_pages_on_both_planes() {
    let site = watched().await;
    site.east.set(Behaviour::Status(500));
    let (route, epoch) = (name(ServiceName::new("web")), Epoch { generation: 1, counter: 2 });
    let page =
        |path: &str| Page { route: route.clone(), host: "shop.test".into(), path: path.into() };
    // The second one needs a login.
    let pages = vec![page("/cart"), page("/mail")];
    let asked = PagesToCheck { plane: name(PlaneName::new("east")), epoch, pages };
    let pages = [(name(GroupName::new("shop")), asked)].into();
    site.world.gateway().learn(&CarrierChecks { pages, ..response_of_controller() });
    until(|| served(&site).checked.is_some_and(|it| it.results.here.requests >= 3)).await;
    let ServedReport { checked, totals, .. } = served(&site);
    let results = checked.expect("results").results;
    assert_eq!((results.here.passed(), results.there.failed), (0, 0));
    assert_eq!(totals.users.requests, 0, "checks are no users");
}
