//! Tests the experiment that a gateway runs while a plane fails its users.

use biplane_kernel::experiment::Observation;

use super::*;

/// Returns a site whose group has `max_errors`, and whose east plane has just begun to fail.
async fn failing(status: u16, change: impl FnOnce(&mut RouteEntry)) -> (Site, Client) {
    let site = Site::start_with(|_, it| it.retry_statuses = vec![500]).await;
    let watched = |entry: &mut RouteEntry| {
        entry.max_errors = Some(5);
        change(entry);
    };
    site.world.publish_entry(2, "east", watched).await;
    let mut client = site.world.client().await;
    assert_eq!([client.get().await, client.post().await], ["200 east", "200 east"]);
    site.east.set(Behaviour::Status(status));
    (site, client)
}

/// Sends a GET and a POST request at a time, until the gateway's observation meets `enough`.
/// Asserts what they get.
async fn observe(
    (site, client): &mut (Site, Client),
    responses: [&str; 2],
    enough: impl Fn(&Observation) -> bool,
) -> Observation {
    in_time(async {
        loop {
            assert_eq!([client.get().await, client.post().await], responses);
            let report = site.world.gateway().report();
            if let Some(observation) = report.users.into_values().flatten().find(&enough) {
                return observation;
            }
        }
    })
    .await
}

#[tokio::test]
async fn sample_and_control_never_cost_a_safe_request_or_move_an_unsafe_one() {
    let mut lab = failing(500, |_| {}).await;
    let enough =
        |it: &Observation| it.results.there.requests > 5 && it.results.control.requests > 0;
    let results = observe(&mut lab, ["200 west", "500 east"], enough).await.results;
    assert_eq!([results.here.passed(), results.control.passed()], [0, 0]);
    assert_eq!([results.there.failed, results.retried.failed], [0, 0]);
    assert!(results.here.requests > 0 && results.retried.requests > 0);
}

#[tokio::test]
async fn excluded_plane_gets_no_sample() {
    let mut lab = failing(500, |entry| entry.excluded = vec![name(PlaneName::new("west"))]).await;
    let observation = observe(&mut lab, ["500 east"; 2], |it| it.failing_ms > 0).await;
    assert_eq!((observation.results.there.requests, lab.0.west.requests()), (0, 0));
}

#[tokio::test]
async fn status_that_is_not_retried_starts_no_experiment() {
    let mut lab = failing(503, |_| {}).await;
    let observation = observe(&mut lab, ["503 east"; 2], |it| it.recent.rejected > 5).await;
    assert_eq!((observation.recent.failed, lab.0.west.requests()), (0, 0));
}

#[tokio::test]
async fn failures_of_one_client_count_only_against_target_of_relief() {
    for (relief, expected) in [(false, [1, 1]), (true, [0, 1])] {
        let (site, mut client) = failing(500, |entry| entry.relief = relief).await;
        site.west.set(Behaviour::Status(500));
        client.ask("GET /never-served", "").await;
        let planes = &site.world.gateway().report().traffic["shop"].planes;
        assert_eq!(["east", "west"].map(|plane| planes[plane].failed), expected);
    }
}
