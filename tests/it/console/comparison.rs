//! Tests the plane comparison with real controllers and a real Prometheus, in the CLI, the API, the
//! metrics and the console.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rustix::process::Signal;
use serde_json::Value;

use super::page::{PHONE, Page};
use super::{admin, cluster, run};
use crate::cluster::senses::Prometheus;
use crate::evidence::TestDir;
use crate::process::until;
use crate::world::{LIMIT, World};

/// Serves the metrics of a service mesh in which `web` calls `cart`. While `slow` is set, `cart` is
/// slow on east.
fn mesh(slow: Arc<AtomicBool>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let _ = stream.read(&mut [0; 4096]);
            let (web, cart) = if slow.load(Ordering::Relaxed) { (90, 80) } else { (30, 20) };
            let rows = [
                ("web", "east", web),
                ("cart", "east", cart),
                ("web", "west", 30),
                ("cart", "west", 20),
            ];
            let row = |(service, plane, ms): (&str, &str, u32)| {
                let labels = format!("{{app=\"{service}\",plane=\"{plane}\"}}");
                let rate = if plane == "east" { 240 } else { 40 };
                format!("median_seconds{labels} {ms}e-3\nrequest_rate{labels} {rate}\n")
            };
            let body = rows.map(row).concat() + "call_rate{client=\"web\",server=\"cart\"} 9\n";
            let head =
                "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-type: text/plain; version=0.0.4";
            let _ = write!(stream, "{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        }
    });
    address
}

fn settings(text: String, prometheus: SocketAddr) -> String {
    let text = cluster(text).replace("group = \"cart\"", "group = \"shop\"").replace("[groups.cart]\nservices = [\"cart\"]\nmode = \"observe\"\n[groups.cart.drill]\nat = \"0 3 * * 2\"\n", "");
    // Health checks are noisy on a busy machine. At this interval, the comparison is still learning
    // their baseline when the test ends.
    let text = text
        .replace("services = [\"web\"]", "services = [\"web\", \"cart\"]")
        .replace("\ninterval = \"1s\"", "\ninterval = \"3s\"");
    format!(
        "{text}[comparison]\nwindow = \"1s\"\nlearn = 10\nexclude = [\"pay\"]\n\
         [comparison.prometheus]\nendpoint = \"{prometheus}\"\nlabels.service = \"app\"\n\
         latency = \"\"\"\n  max by (app, plane)\n  (median_seconds)\n\"\"\"\nrequests = \"request_rate\"\ncalls = \"call_rate\"\n\
         failures = \"sum(\"\n"
    )
}

/// Waits until every controller's comparison has the result `wanted`, and returns the first
/// controller's.
fn result(world: &World, wanted: &str) -> Value {
    let of = |node| {
        until(Duration::from_secs(90), || {
            let compared = world.api_of(node).get("/v1/comparison/shop?stale=true")?;
            if compared["result"] == wanted { Ok(compared) } else { Err(compared.to_string()) }
        })
    };
    world.running_nodes().map(of).collect::<Vec<_>>().remove(0)
}

/// Repeats a command until its output, with wrapped lines joined, contains all `texts`.
fn says(world: &World, command: &[&str], texts: &[&str]) {
    until(LIMIT, || {
        let output = run(world, command).replace("\n  ", " ");
        texts
            .iter()
            .find(|text| !output.contains(**text))
            .map_or(Ok(()), |it| Err(format!("{it}: {output}")))
    });
}

#[test]
#[ignore = "needs prometheus, chromium and BIPLANE_AXE"]
fn slow_service_is_reported_everywhere_and_finding_survives_restart() {
    let (dir, slow) = (TestDir::new(), Arc::new(AtomicBool::new(false)));
    let prometheus = Prometheus::start(dir.path(), Some(mesh(Arc::clone(&slow))));
    let mut world = World::steady_of(|text| settings(text, prometheus.address));
    says(&world, &["status", "--all"], &["plane comparison: 1 group still learning"]);
    result(&world, "usual");
    slow.store(true, Ordering::Relaxed);
    assert_eq!(result(&world, "active-worse")["culprits"], serde_json::json!(["cart"]));

    let finding = "cart is slow on east: 80 ms, against 20 ms on west";
    let (advice, capacity) =
        ("switching to west would help", "it has served at most 40 requests a second well");
    says(
        &world,
        &["status", "--all"],
        &[finding, "likely culprit: cart", advice, capacity, "`biplane switch shop`"],
    );
    says(&world, &["explain", "shop"], &[finding, "the query `failures` failed"]);
    says(&world, &["compare"], &[finding, "queries"]);
    says(&world, &["alarms"], &["comparison"]);
    says(&world, &["switch", "shop", "--dry-run"], &[advice, capacity]);
    says(&world, &["drill", "plan", "shop"], &[capacity]);
    assert!(world.biplane(&["compare", "pay"]).1.contains("are not compared"));
    for line in [
        "biplane_comparison_result{group=\"shop\"} 2",
        "biplane_comparison_culprit{service=\"cart\"} 1",
        "biplane_comparison_latency_seconds{service=\"cart\",plane=\"east\",source=\"queries\"} 0.08",
        "biplane_comparison_capacity_per_second{group=\"shop\",plane=\"west\"} 40",
        "biplane_comparison_expected_load_per_second{group=\"shop\"} ",
    ] {
        until(LIMIT, || {
            world
                .api_of(0)
                .text("/metrics")?
                .contains(line)
                .then_some(())
                .ok_or_else(|| line.to_owned())
        });
    }
    let mut page = Page::open(PHONE);
    page.log_in(world.api_address(0), &admin(&world));
    page.shows("shop is worse than usual on east");
    page.shows(finding);
    page.is_accessible("a finding");
    page.view("group/shop", "Comparison of the planes");
    page.shows(capacity);
    page.is_accessible("the measurements");
    page.picture("console-comparison");
    page.logged_no_error(false);
    drop(page);

    // The baseline must survive a restart. A controller that learned it again would consider the
    // slow service normal.
    world.signal_node(0, Signal::TERM);
    world.node_ended(0);
    world.start_node(0);
    result(&world, "active-worse");
    assert!(world.switchovers().is_empty());
    run(&world, &["switch", "shop"]);
    says(&world, &["report", "last"], &[advice, finding]);
}
