//! Tests a drill whose abort condition is a query to a real Prometheus.

use super::prometheus::{Prometheus, free_address};
use crate::process::until;
use crate::world::{EAST, LIMIT, World};

#[test]
#[ignore = "needs prometheus"]
fn drill_fails_and_returns_when_prometheus_abort_check_fails() {
    crate::process::require_programs(&["prometheus"]);
    let address = free_address();
    // The switchover raises the epoch to 2, so the abort check fails as soon as the group has
    // moved.
    let abort = format!(
        "\n[groups.shop.abort.check]\nkind = \"prometheus\"\nendpoint = \"{address}\"\n\
         query = \"biplane_route_epoch{{group='shop'}}\"\nbelow = 2\n"
    );
    let world = World::steady_of(|text| text + &abort);
    let prometheus = Prometheus::start_at(address, &world, &[]);
    prometheus.knows("biplane_route_epoch");
    let (code, output) = world.biplane(&["drill", "start", "shop", "--stay", "1h"]);
    assert!(
        code == Some(1)
            && output.contains("the check of `abort` fails")
            && output.contains("not below 2"),
        "{output}"
    );
    until(LIMIT, || {
        let drill = world.api().get("/v1/drills/last")?;
        if drill["verdict"] == "failed" { Ok(()) } else { Err(drill.to_string()) }
    });
    world.wait_until_healthy(EAST);
}
