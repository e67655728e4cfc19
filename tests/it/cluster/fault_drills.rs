//! Drills in which two gateways fail or delay real requests.

use super::config::run_ok;
use super::storefront::{Storefront, request};
use crate::process::until;
use crate::world::{EAST, LIMIT};

const REQUESTS: &[&str] = &["GET /api/cart", "GET /api/items/7", "POST /api/order"];
const SETTINGS: &str = "max_errors = 10\nwhen_slow = \"auto\"";

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// Returns whether a gateway fails an order for a drill.
fn injects(site: &Storefront, gateway: usize) -> bool {
    request(site.gateways[gateway], "POST /api/order").unwrap().contains("biplane-drill: d")
}

#[test]
fn injected_errors_are_noticed_and_marked_and_end_without_controllers() {
    let mut site = Storefront::start(SETTINGS, "");
    let (code, output) = site.says(&words("drill start shop --kind delay"), "set `mirror`");
    assert_eq!(code, Some(1), "{output}");

    let users = site.users(REQUESTS);
    until(LIMIT, || {
        (site.pages[EAST].requests() > 50).then_some(()).ok_or_else(|| "no users".to_owned())
    });
    let drill = words("drill start shop --kind errors --percent 50 --goal 50s --stay 1s");
    let output = run_ok(&site.world, &drill);
    println!("{output}");
    let report = site.world.api().get("/v1/drills/last").unwrap();
    let id = report["id"].as_str().unwrap();
    assert!(report["fault"]["evidence"].as_str().unwrap().contains("passed on west"), "{report:#}");
    assert!(report["there"]["drill"] == id && report["there"]["kind"] == "automatic", "{report:#}");
    let responses = users.take();
    let failed = Vec::from_iter(responses.iter().filter(|it| !it.starts_with("HTTP/1.1 200")));
    let mark = format!("biplane-drill: {id}");
    assert!(!failed.is_empty() && responses.iter().any(|it| it.contains("x-plane: west")));
    assert_eq!(
        failed.iter().find(|it| !it.contains(&mark) || !it.contains("A failover drill")),
        None
    );
    let log = std::fs::read_to_string(site.world.file("access.log")).unwrap();
    assert!(log.contains(&format!("\"drill\":\"{id}\"")));
    assert!(
        site.metrics()
            .contains("drill_faults_total{route=\"shop\",plane=\"east\",fault=\"error\"}")
    );
    drop(users);

    // Without users nothing is noticed, so these faults last.
    let lasting = words("drill start shop --kind errors --percent 100 --for 10s --no-wait");
    let expect = |site: &Storefront, gateway, wanted| {
        until(LIMIT, || {
            (injects(site, gateway) == wanted).then_some(()).ok_or_else(|| format!("not {wanted}"))
        });
    };
    run_ok(&site.world, &lasting);
    expect(&site, 1, true);
    site.says(&["status"], "is a drill of shop: gateways fail 100 %");
    run_ok(&site.world, &["drill", "abort"]);
    expect(&site, 1, false);

    run_ok(&site.world, &lasting);
    (0..2).for_each(|gateway| expect(&site, gateway, true));
    site.restart_second_gateway();
    assert!(!injects(&site, 1));
    (0..3).for_each(|node| site.world.kill_node(node));
    expect(&site, 0, false);
    site.restart_second_gateway();
    assert!(!injects(&site, 1), "it serves its stored routes");
}

#[test]
fn injected_delay_is_noticed_through_mirroring_and_cured_by_a_shift() {
    let site = Storefront::start(SETTINGS, "mirror = { paths = [\"/api\"], percent = 50 }");
    let _users = site.users(REQUESTS);
    // The load varies from window to window, and each level of it needs a baseline.
    until(6 * LIMIT, || {
        (site.pages[EAST].requests() > 3_000).then_some(()).ok_or_else(|| "learning".to_owned())
    });
    site.says(&words("drill plan shop --kind delay"), "no obstacles");
    let drill = words("drill start shop --kind delay --delay 60ms --for 150s --stay 1s");
    let output = run_ok(&site.world, &drill);
    println!("{output}");
    let report = site.world.api().get("/v1/drills/last").unwrap();
    assert!(report["fault"]["evidence"].as_str().unwrap().contains("slow on east"), "{report:#}");
    assert!(report["fault"]["shift"].is_string(), "{report:#}");
    assert_eq!(report["there"]["drill"], report["id"]);
    site.world.wait_for_users_on(EAST);
}
