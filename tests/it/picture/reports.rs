//! Tests the HTML reports of drills and outages in a browser. They must be complete, fit the window
//! and load no external resources.

use serde_json::json;

use super::browser;
use crate::world::{EAST, WEST, World};

/// Opens the page that a command prints. Asserts that it shows `words`, references nothing external
/// and fits the window.
fn shows(world: &World, tab: &mut super::Tab, args: &[&str], words: &[&str]) {
    let (code, page) = world.biplane(args);
    assert_eq!(code, Some(0), "{page}");
    let file = world.file("report.html");
    std::fs::write(&file, page).unwrap();
    tab.load_until(&file, "location.protocol === 'file:'");
    let shown = tab.value("document.body.innerText").as_str().unwrap_or_default().to_owned();
    for word in words {
        assert!(shown.contains(word), "`{word}` is not shown: {shown}");
    }
    let outside = "[...document.querySelectorAll('[src],[href]')].filter(it => !(it.src || it.href).startsWith('file:')).length";
    assert_eq!(tab.value(outside), json!(0), "it fetches something");
    let fits = "document.documentElement.scrollWidth <= window.innerWidth";
    assert_eq!(tab.value(fits), json!(true), "it is wider than its window");
}

#[test]
#[ignore = "needs chromium"]
fn drill_and_outage_reports_are_self_contained_pages() {
    let mut tab = browser();
    let mut world = World::steady();
    let (code, output) =
        world.biplane(&["drill", "start", "shop", "--stay", "1s", "--goal", "10s"]);
    assert_eq!(code, Some(0), "{output}");
    let words = ["shop", "succeeded", "west"];
    shows(&world, &mut tab, &["drill", "report", "last", "--html"], &words);
    world.wait_for_users_on(EAST);
    world.kill_plane(EAST);
    world.wait_for_users_on(WEST);
    world.last_ended();
    let words = ["shop", "recovered", "in time"];
    shows(&world, &mut tab, &["report", "--format", "html"], &words);
}
