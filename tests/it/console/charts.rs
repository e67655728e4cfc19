//! Tests the charts: their data against what a client has sent, and their pages in a browser.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde_json::{Value, json};

use super::page::{DESKTOP, PHONE, Page};
use super::{admin, cluster, run};
use crate::process::until;
use crate::world::{EAST, LIMIT, WEST, World, get};

/// Starts a cluster in which `shop` has a gateway and `pay` has none. Both fail over automatically.
/// The route has no `front_door`, so every request at the gateway is one of the test's.
fn world() -> World {
    let edit = |text| {
        let text = cluster(text).replace("mode = \"ask\"", "mode = \"auto\"");
        text.replacen("[groups.shop]\n", "[groups.shop]\nboth_planes_write = true\n", 1)
    };
    // `biplane init` takes the gateway's address from `front_door`, so it is removed afterwards.
    World::steady_of_prepared(edit, |world| {
        let file = world.file("cluster.toml");
        let text = std::fs::read_to_string(&file).unwrap();
        std::fs::write(file, text.replace("front_door =", "# front_door =")).unwrap();
    })
}

/// Returns the numbers in a list of a series, without its nulls.
fn numbers(series: &Value, plane: &str, list: &str) -> Vec<u64> {
    let values = series["planes"][plane][list].as_array().into_iter().flatten();
    values.filter_map(Value::as_u64).collect()
}

/// The requests that a plane has answered, and those that have failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Totals {
    answered: u64,
    failed: u64,
}

fn totals(series: &Value, plane: &str) -> Totals {
    let [all, failed] = ["requests", "failed"].map(|it| numbers(series, plane, it).iter().sum());
    Totals { answered: all - failed, failed }
}

/// Waits until the chart at `path` satisfies `holds` at every controller, and returns the last one.
fn everywhere(world: &World, path: &str, holds: impl Fn(&Value) -> bool) -> Value {
    let at = |node| {
        until(LIMIT, || {
            let chart = world.api_of(node).get(path)?;
            if holds(&chart) { Ok(chart) } else { Err(format!("node {node}: {chart}")) }
        })
    };
    world.running_nodes().map(at).collect::<Vec<_>>().remove(0)
}

#[test]
fn every_controller_charts_exactly_what_a_client_has_sent() {
    const SHOP: &str = "/v1/groups/shop/chart";
    let mut world = world();
    // A controller counts from a gateway's second report on, so wait for each to count something.
    for node in 0..3 {
        until(LIMIT, || {
            world.through_gateway().is(EAST)?;
            let chart = world.api_of(node).get(SHOP)?;
            chart.get("gateways").map(drop).ok_or_else(|| chart.to_string())
        });
    }
    // West has had no request so far. It gets some just before the route changes again, which
    // resets the gateway's counts.
    run(&world, &["switch", "shop"]);
    let counted = |chart: &Value| totals(&chart["gateways"], "west");
    (0..40).for_each(|_| world.through_gateway().is(WEST).unwrap());
    world.api().switch(EAST, "back").unwrap();
    let sent = Totals { answered: 40, failed: 0 };
    let chart = everywhere(&world, SHOP, |chart| counted(chart) == sent);
    let medians = numbers(&chart["gateways"], "west", "median_us");
    assert!(!medians.is_empty() && medians.iter().all(|us| (64..1_100_000).contains(us)));
    everywhere(&world, &format!("{SHOP}?last_ms=86400000"), |chart| {
        chart["gateways"]["step_ms"] == 300_000 && counted(chart) == sent
    });

    // The gateway tries east, and then serves this request from west.
    world.last_ended();
    world.kill_plane(EAST);
    world.through_gateway().is(WEST).unwrap();
    let chart = everywhere(&world, SHOP, |chart| {
        let east = chart["health"]["east"].as_array().and_then(|periods| periods.last());
        east.is_some_and(|period| period["health"] == "down")
            && chart["marks"].as_array().is_some_and(|marks| marks.len() == 3)
            && totals(&chart["gateways"], "east").failed == 1
            && counted(chart).answered == sent.answered + 1
    });
    let marks = chart["marks"].as_array().unwrap().iter().map(|it| json!([it["kind"], it["to"]]));
    let expected = json!([["switchover", "west"], ["switchover", "east"], ["failover", "west"]]);
    assert_eq!(marks.collect::<Value>(), expected);
    everywhere(&world, "/v1/groups/pay/chart", |chart| {
        let [east, west] = ["east", "west"].map(|plane| totals(&chart["checks"], plane));
        chart.get("gateways").is_none() && east.failed >= 3 && west.answered > east.answered
    });

    let report =
        run(&world, &["report", chart["marks"][2]["id"].as_str().unwrap(), "--format=html"]);
    assert!(report.contains("Requests a second") && report.contains(">to west<"), "{report}");
    let refusal = world.api().get(&format!("{SHOP}?from=9&until=9")).unwrap_err();
    assert!(refusal.contains("would cover no time"), "{refusal}");
    let refusal = world.api().get("/v1/groups/shpo/chart").unwrap_err();
    assert!(refusal.contains("there is no group called"), "{refusal}");
}

/// Waits until the page has an element that matches `selector` and whose text contains `text`.
fn has(page: &mut Page, selector: &str, text: &str) {
    let [selector, text] = [selector, text].map(|it| json!(it));
    page.wait_until(&format!(
        "[...document.querySelectorAll({selector})].some(it => it.textContent.includes({text}))"
    ));
}

/// Waits until the first plot has pixels in the colour that the theme gives to the first plane.
fn has_line_of_first_plane(page: &mut Page) {
    page.wait_until(
        "(canvas => {
            const rgb = getComputedStyle(document.querySelector('.plane-key.first')).color.match(/\\d+/g);
            const { data } = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
            const matches = at => data[at + 3] > 200 && rgb.every((it, part) => Math.abs(data[at + part] - it) < 4);
            return data.some((_, at) => at % 4 === 0 && matches(at));
        })(document.querySelector('.charts canvas'))",
    );
}

fn quiet_group_has_charts_and_addresses(page: &mut Page, world: &World) {
    page.view("group/pay", "No gateway has reported");
    has(page, ".charts h3", "Failed health checks");
    page.view("group/shop", "counted by gateways");
    has_line_of_first_plane(page);
    page.press("Addresses");
    has(page, "[open] .addresses", "shop.world.test");
    has(page, ".addresses", "http://127.0.0.1");
    has(page, "button.main", "Switch to west…");
    assert_eq!(page.0.value("document.querySelectorAll('.chart-mark').length"), 0);
    page.is_accessible("quiet charts");

    page.tab_to("1 hour");
    has(page, "[aria-pressed=true]", "1 hour");
    // The cluster is much younger than an hour, and still its data fills the time axis.
    page.wait_until("document.querySelector('.health-strip span')?.dataset.from < 0.5");
    until(LIMIT, || {
        page.0.key("Tab", 9);
        let there = page.0.value("document.activeElement.matches('.chart-frame')") == true;
        there.then_some(()).ok_or_else(|| "Tab does not reach the chart".to_owned())
    });
    page.0.key("End", 35);
    page.0.key("ArrowLeft", 37);
    has(page, ".chart-tip", "Requests a second");
    // The selected time and the plots must outlast new data.
    let time = "document.querySelector('.chart-tip time').dateTime";
    let selected = page.0.value(time);
    page.0.value("window.canvas = document.querySelector('.charts canvas'), 0");
    run(world, &["freeze", "shop"]);
    page.shows("Thaw shop…");
    run(world, &["thaw", "shop"]);
    page.shows("Freeze shop…");
    // A first step is shown from the start of its controller's data, which differs between controllers.
    let step = |time: &str| format!("Math.floor(Date.parse({time}) / 5000)");
    let is_kept =
        format!("canvas.isConnected && {} == {}", step(time), step(&selected.to_string()));
    assert_eq!(page.0.value(&is_kept), true);
    // A new cluster may not have a second step yet.
    until(LIMIT, || {
        page.0.key("ArrowRight", 39);
        let moved = page.0.value(&format!("{time} > {selected}")) == true;
        moved.then_some(()).ok_or_else(|| "the arrow key selects no later time".to_owned())
    });
    page.tab_to("Show as a table");
    has(page, ".charts tbody th", ":");
    page.is_accessible("the table of a chart");
}

fn drill_and_failover_have_marks(page: &mut Page, world: &mut World) {
    run(world, &["drill", "start", "shop", "--stay", "1s"]);
    page.view("practice/last", "Drill of shop: succeeded");
    has(page, ".chart-mark", "Drill");
    page.is_accessible("a drill");

    world.kill_plane(EAST);
    page.view("group/shop", "Addresses");
    has(page, ".chart-mark", "Failover to west");
    page.wait_until("document.querySelector('.health-strip [data-health=down]')");
    has(page, "button:not(.main)", "Switch to east…");
    for scheme in ["dark", "light"] {
        page.resize(PHONE, scheme);
        has_line_of_first_plane(page);
        page.is_accessible(&format!("a failover on a {scheme} phone"));
    }
    page.resize(DESKTOP, "dark");
    page.0.value("[...document.querySelectorAll('.chart-mark')].at(-1).click()");
    page.shows("shop failed over from east to west");
    has(page, ".chart-mark", "Failover to west");
    let newest = page.0.value(
        "(plot => {
            plot.scrollIntoView({ block: 'center' });
            const { right, y } = plot.getBoundingClientRect();
            return [right - 3, y + 9];
        })(document.querySelector('.u-over'))",
    );
    page.0.point(serde_json::from_value(newest).unwrap());
    has(page, ".chart-tip", "Health");
    page.is_accessible("a failover in the dark");
}

#[test]
#[ignore = "needs chromium and BIPLANE_AXE"]
fn charts_show_traffic_and_marks_and_work_on_a_phone_and_by_keyboard() {
    /// Stops the user's requests, also when the test fails.
    struct Leave<'a>(&'a AtomicBool);
    impl Drop for Leave<'_> {
        fn drop(&mut self) {
            self.0.store(true, Ordering::Relaxed);
        }
    }

    let mut page = Page::open(DESKTOP);
    let mut world = world();
    let (gateway, left) = (world.gateway(), AtomicBool::new(false));
    std::thread::scope(|scope| {
        let _leave = Leave(&left);
        scope.spawn(|| {
            while !left.load(Ordering::Relaxed) {
                get(gateway);
                std::thread::sleep(Duration::from_millis(100));
            }
        });
        page.log_in(world.api_address(0), &admin(&world));
        quiet_group_has_charts_and_addresses(&mut page, &world);
        drill_and_failover_have_marks(&mut page, &mut world);
    });
    page.logged_no_error(false);

    world.kill_node(0);
    world.start_node(0);
    page.visit("about:blank");
    page.wait_until("location.href === 'about:blank'");
    until(LIMIT, || world.api_of(0).get("/v1/status"));
    page.visit(&format!("https://{}/#/outage/last", world.api_address(0)));
    page.shows("has no data from before");
}
