//! Gateways copy users' requests to the standby plane, and the controllers judge it by them.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::config::run_ok;
use super::storefront::Storefront;
use crate::process::until;
use crate::world::{EAST, LIMIT, WEST};

#[test]
fn copies_find_a_broken_page_on_the_standby_and_slow_pages_on_the_active_plane() {
    let site = Storefront::start("", "mirror = { paths = [\"/api\"], percent = 50 }");
    let (ready, compare) = (["ready", "shop"], ["compare", "shop"]);
    site.says(&ready, "no request has been copied to west");
    let users = site.users(&["GET /api/cart", "GET /api/items/7", "POST /api/order"]);
    assert_eq!(site.says(&ready, "west answered 100.0 % of").0, Some(0));

    site.pages[WEST].cart_status.store(404, Ordering::Relaxed);
    let broken = "as east did; /api/cart fails there with status 404";
    let (code, output) = site.says(&ready, broken);
    assert!(code == Some(1) && output.contains("no record of users on west"), "{output}");
    let (_, output) =
        site.says(&["explain", "shop"], "switching to west would not help: west answered");
    assert!(output.contains(broken), "{output}");
    site.pages[WEST].cart_status.store(200, Ordering::Relaxed);
    until(LIMIT, || {
        let (code, output) = site.world.biplane(&ready);
        if code == Some(0) { Ok(()) } else { Err(output) }
    });

    // The health checks stay quick, so only the copies can show this.
    let learned = site.pages[WEST].requests() + 500;
    until(3 * LIMIT, || {
        (site.pages[WEST].requests() > learned).then_some(()).ok_or_else(|| "learning".to_owned())
    });
    // A busy machine widens the learned range, so `tests/run` runs nothing beside this test.
    site.pages[EAST].delay_ms.store(100, Ordering::Relaxed);
    let (_, output) = site.says(&compare, "mirrored traffic of shop is slow on east");
    assert!(output.contains("the active plane east is worse"), "{output}");

    run_ok(&site.world, &["exclude", "west", "--reason", "test"]);
    until(LIMIT, || {
        let before = site.pages[WEST].requests();
        std::thread::sleep(Duration::from_secs(1));
        (site.pages[WEST].requests() == before)
            .then_some(())
            .ok_or_else(|| "west gets copies".to_owned())
    });

    let is_from_east = |it: &String| it.starts_with("HTTP/1.1 200") && it.contains("x-plane: east");
    assert_eq!(users.take().into_iter().find(|it| !is_from_east(it)), None);
    let is_copy = |it: &String| it.starts_with("get ") && it.contains("biplane-mirror: gateway-");
    assert!(site.pages[WEST].heads.lock().unwrap().iter().all(is_copy));
    assert!(!site.pages[EAST].heads.lock().unwrap().iter().any(is_copy));
    let log = std::fs::read_to_string(site.world.file("access.log")).unwrap();
    assert!(log.contains("/api/cart") && !log.contains("west"));
    let metrics = site.metrics();
    assert!(
        metrics.contains("mirrored_requests_total{route=\"shop\",plane=\"west\",result=\"worse\"}")
    );
    assert!(metrics.contains("mirror_duration_seconds_count{route=\"shop\",plane=\"west\"}"));
    assert!(!metrics.contains("gateway_requests_total{route=\"shop\",plane=\"west\""), "{metrics}");
}
