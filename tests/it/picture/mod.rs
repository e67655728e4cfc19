//! Tests the page from `biplane simulate --trace FILE.html` in a browser: its rendering, controls,
//! search and zoom. The page is a timeline, with a row (lane) for each member, plane and so on.

mod reports;

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use biplane_harness::chromium::{self, Tab};
use biplane_sim::cluster::{Shape, cluster};
use biplane_sim::picture::{Class, Fate, Head, Recorder, html};
use serde_json::{Value, json};

use crate::evidence::TestDir;
use crate::process::{BIPLANE, until};

const PAGE_TIMEOUT: Duration = Duration::from_secs(60);

fn browser() -> Tab {
    let program = chromium::installed().expect("this test needs chromium");
    Tab::open(program, 1280, 720)
}

fn written(dir: &Path) -> std::path::PathBuf {
    let page = dir.join("run.html");
    let ended = Command::new(BIPLANE)
        .args(["simulate", "leader-cut-off-in-mid-switch.txt", "--trace"])
        .arg(&page)
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/simulations"))
        .output()
        .unwrap();
    assert!(ended.status.success(), "{ended:?}");
    page
}

fn wait_until(tab: &mut Tab, expression: &str) {
    until(PAGE_TIMEOUT, || {
        let value = tab.value(expression);
        if value == json!(true) { Ok(()) } else { Err(format!("{expression}: {value}")) }
    });
}

/// Returns the colour that the page reports for a lane at a time, and asserts that it is the one
/// actually painted.
fn colour(tab: &mut Tab, lane: &str, seconds: u32, strip: &str) -> String {
    let at = format!("'{lane}', {seconds}e6, '{strip}'");
    let output = tab.value(&format!("biplane.laneColourAt({at})"));
    let painted = tab.value(&format!("biplane.paintedAt({at})"));
    assert_eq!(output, painted, "{at}");
    output.as_str().unwrap().to_owned()
}

fn place(tab: &mut Tab, of: &str) -> (f64, f64) {
    let place = tab.value(&format!("biplane.place({of})"));
    (place["x"].as_f64().unwrap(), place["y"].as_f64().unwrap())
}

/// Like `place`, but waits until the layout has settled: the position must be the same in twelve
/// consecutive polls.
fn settled_position(tab: &mut Tab, of: &str) -> (f64, f64) {
    let (mut last, mut seen) = (place(tab, of), 0);
    until(PAGE_TIMEOUT, || {
        let now = place(tab, of);
        seen = if now == last { seen + 1 } else { 0 };
        last = now;
        if seen < 12 { Err(format!("{now:?} moves")) } else { Ok(now) }
    })
}

#[test]
#[ignore = "needs chromium"]
fn trace_page_shows_routes_and_supports_search_and_zoom() {
    let mut tab = browser();
    let dir = TestDir::new();
    tab.load(&written(dir.path()));

    // The leader, west, is partitioned from 10 s to 20 s, and shows east until it learns of the
    // switchover.
    let at = |tab: &mut Tab, lane: &str, strip: &str| {
        [5, 15, 25].map(|seconds| colour(tab, lane, seconds, strip))
    };
    let [east, west, _] = at(&mut tab, "member east", "shop");
    assert_ne!(east, west);
    assert_eq!(at(&mut tab, "member west", "shop"), [&east, &east, &west].map(String::clone));
    assert_eq!(at(&mut tab, "member third", "shop"), [&east, &west, &west].map(String::clone));
    assert_eq!(at(&mut tab, "group shop", "route"), [&east, &west, &west].map(String::clone));
    let [follows, leads, _] = at(&mut tab, "member east", "role");
    let [led, cut_off, follows_too] = at(&mut tab, "member west", "role");
    assert!(follows != leads && led == leads && follows_too == follows);
    assert!(cut_off != leads && cut_off != follows);
    let [all, some, none] = at(&mut tab, "plane east", "shop");
    assert!(all == east && some != all && some != none && none != all);

    // Messages are drawn only while their toggle is on.
    assert_eq!(tab.value("biplane.messagesDrawn()"), 0);
    tab.click_on("messages");
    wait_until(&mut tab, "biplane.messagesDrawn() > 100");
    tab.click_on("messages");
    wait_until(&mut tab, "biplane.messagesDrawn() === 0");

    // The wheel zooms around the pointer, so the point under it does not move.
    let before = settled_position(&mut tab, "'member east', 10.2e6");
    tab.wheel(before, -1200.0);
    wait_until(&mut tab, "biplane.view().until - biplane.view().from < 10e6");
    let (x, _) = before;
    wait_until(&mut tab, &format!("Math.abs(biplane.place('member east', 10.2e6).x - {x}) < 8"));
    tab.click_on("fit");
    wait_until(&mut tab, "biplane.view().from === 0 && biplane.view().until === 40e6");
    tab.click_on("zoom-in");
    tab.click_on("zoom-in");
    wait_until(&mut tab, "Math.round(biplane.view().until - biplane.view().from) === 10e6");
    tab.click_on("zoom-out");
    wait_until(&mut tab, "Math.round(biplane.view().until - biplane.view().from) === 20e6");

    search(&mut tab);

    // Hovering over a decision shows its reason.
    tab.click_on("fit");
    wait_until(&mut tab, "biplane.view().until === 40e6");
    let decided = settled_position(&mut tab, "'group shop', 10.12e6");
    tab.point(decided);
    wait_until(&mut tab, "!document.getElementById('tip').hidden");
    let tip = tab.value("document.getElementById('tip').textContent");
    let tip = tip.as_str().unwrap();
    assert!(tip.contains("probe failed") || tip.contains("by quorum"), "{tip}");
}

/// Checks that a search scrolls to its matches. Expects a view that is zoomed to 20 seconds.
fn search(tab: &mut Tab) {
    let found = "document.getElementById('found').textContent";
    tab.click_on("query");
    tab.write("verified: DNS");
    wait_until(tab, &format!("{found} === '1 of 1'"));
    let chosen = tab.value("biplane.chosen()");
    assert_eq!(chosen["head"], "switchover");
    let text = chosen["text"].as_str().unwrap();
    assert!(text.contains("automatic: east → west, done"), "{text}");
    wait_until(
        tab,
        "(v => v.from < biplane.chosen().at && v.until > biplane.chosen().at)(biplane.view())",
    );
    wait_until(
        tab,
        "document.querySelector('.row[aria-selected=true] mark').textContent === 'verified:'",
    );

    tab.value("document.getElementById('query').value = ''");
    tab.click_on("query");
    tab.write("cut");
    wait_until(tab, &format!("{found} !== '1 of 1' && {found}.startsWith('1 of ')"));
    tab.click_on("next");
    wait_until(tab, &format!("{found}.startsWith('2 of ')"));
    let second = tab.value("biplane.chosen().at");
    tab.key("Enter", 13);
    wait_until(tab, &format!("{found}.startsWith('3 of ')"));
    tab.click_on("previous");
    wait_until(tab, &format!("{found}.startsWith('2 of ')"));
    assert_eq!(tab.value("biplane.chosen().at"), second);
    tab.value("document.getElementById('query').value = ''");
    tab.click_on("query");
    tab.write("no such words");
    wait_until(tab, &format!("{found} === 'nothing'"));
}

/// The number of events, and of messages, on the large page.
const MANY: u64 = 100_000;
const BYTES_MAX: usize = 25_000_000;

#[test]
#[ignore = "needs chromium"]
fn page_with_100_000_events_loads_quickly_and_escapes_markup() {
    let mut tab = browser();
    let hostile = "</script><script>window.broken = 1</script><!--<script>\u{2028}<img src=x onerror='broken = 1'>";
    let mut recorder = Recorder::new(&cluster(&Shape::default()), &[hostile]);
    for number in 0..MANY {
        let at = number * 600;
        let lane = usize::try_from(number % 3).unwrap();
        let class = [Class::Word, Class::Detail, Class::Detail, Class::Decision];
        let class = class[usize::try_from(number % 4).unwrap()];
        recorder.event(at, lane, class, "write", format!("writes batch {number}: {hostile}"));
        let ways = (lane, (lane + 1) % 3);
        recorder.message((at, at + 900), ways, "append", Fate::Arrived, "");
    }
    let head = Head { title: hostile.to_owned(), ..Head::default() };
    let page = html(&head, &recorder.finish(MANY * 600));
    assert!(page.len() <= BYTES_MAX, "{} bytes", page.len());
    let dir = TestDir::new();
    let path = dir.path().join("many.html");
    std::fs::write(&path, &page).unwrap();

    tab.load(&path);
    let drawn = tab.value("Math.round(biplane.drawnAfter)").as_u64().unwrap();
    println!("{MANY} events, {MANY} messages: {} bytes, drawn after {drawn} ms", page.len());
    assert!(drawn < 30_000, "{drawn} ms");
    assert_eq!(tab.value("biplane.counts().events"), MANY);

    assert_eq!(tab.value("document.getElementById('title').textContent"), hostile);
    tab.click_on("tab-events");
    tab.click_on("query");
    tab.write("batch 77776:");
    wait_until(&mut tab, "document.getElementById('found').textContent === '1 of 1'");
    let text = tab.value("biplane.chosen().text");
    assert_eq!(text, format!("writes batch 77776: {hostile}"));
    assert_eq!(tab.value("typeof window.broken"), "undefined");
    assert_eq!(tab.value("document.scripts.length"), Value::from(2));
    assert_eq!(tab.value("document.images.length"), 0);
    for _ in 0..10 {
        tab.click_on("zoom-in");
    }
    wait_until(&mut tab, "biplane.view().until - biplane.view().from < 1e6");
}
