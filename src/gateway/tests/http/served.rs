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

#[tokio::test]
async fn page_that_only_the_standby_serves_has_failed() {
    for (of_standby, has_failed) in [(200, true), (404, false)] {
        let site = Site::start().await;
        site.world.gateway().learn(&response_of_controller());
        let mut client = site.world.client().await;
        for _ in 0..10 {
            client.get().await;
        }
        site.east.set(Behaviour::Status(404));
        site.west.set(Behaviour::Status(of_standby));
        in_time(async {
            while site.west.requests() < 2 || (has_failed && served(&site).totals.unsaved == 0) {
                assert_eq!(client.get().await, "404 east");
            }
        })
        .await;
        for _ in 0..10 {
            client.get().await;
        }
        assert_eq!(served(&site).totals.users.failed > 0, has_failed);
    }
}

#[tokio::test]
async fn client_that_a_limiter_holds_back_is_not_retried() {
    let site = Site::start_with(|_, it| it.retry_statuses = vec![429]).await;
    site.east.set(Behaviour::Status(429));
    assert_eq!(site.world.client().await.get().await, "429 east");
}

#[tokio::test]
async fn response_after_the_client_has_given_up_is_a_failure() {
    let site = watched().await;
    assert_eq!(site.world.client().await.post().await, "200 east");
    site.east.set(Behaviour::Hang);
    let mut stream = site.world.connect().await;
    stream.write_all(b"POST / HTTP/1.1\r\nhost: shop.test\r\n\r\n").await.expect("sends");
    until(|| site.east.requests() == 2).await;
    tokio::time::sleep(crate::limits::ABANDONED_AFTER * 3 / 2).await;
    drop(stream);
    tokio::time::sleep(Duration::from_millis(300)).await;
    site.east.set(Behaviour::Status(200));
    until(|| served(&site).totals.users == Share { requests: 2, failed: 1 }).await;
}

#[tokio::test]
async fn websocket_that_the_plane_drops_at_once_has_failed() {
    let site = watched().await;
    for (path, requests, failed) in [("/socket", 1, 0), ("/socket-dies", 2, 1)] {
        let mut stream = site.world.connect().await;
        let head = format!(
            "GET {path} HTTP/1.1\r\nhost: a\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n"
        );
        stream.write_all(head.as_bytes()).await.expect("sends");
        until(|| served(&site).totals.users == Share { requests, failed }).await;
    }
}

#[tokio::test]
async fn health_checks_and_rules_without_judge_are_no_users() {
    let (east, west) = (Server::start("east", None).await, Server::start("west", None).await);
    let (path, route) = (name("/status".parse()), name(ServiceName::new("web")));
    let rule = Rule {
        host: HostPattern::Any,
        path,
        route,
        settings: RuleSettings { unjudged: true, ..RuleSettings::default() },
    };
    let world = World::start_with([east.address, west.address], |settings| {
        settings.listeners[0].http = Some(mode(|mode, _| mode.rules = vec![rule]));
    });
    world.publish(1, "east", OnSwitch::Drain).await;
    world.gateway().learn(&response_of_controller());
    let site = Site { world, east, west };
    for (path, agent) in [("/status", "curl/8"), ("/", "kube-probe/1.31"), ("/", "curl/8")] {
        let head = format!(
            "GET {path} HTTP/1.1\r\nhost: a\r\nconnection: close\r\nuser-agent: {agent}\r\n\r\n"
        );
        assert!(site.world.exchange(&head).await.starts_with("HTTP/1.1 200"));
    }
    until(|| served(&site).totals.users.requests > 0).await;
    assert_eq!(served(&site).totals.users.requests, 1);
}
