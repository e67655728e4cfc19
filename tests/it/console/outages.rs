//! Tests the console while controllers or planes fail.

use rustix::process::Signal;

use super::page::{PHONE, Page};
use super::{admin, cluster, run};
use crate::world::{EAST, WEST, World};

#[test]
#[ignore = "needs chromium and BIPLANE_AXE"]
fn stale_page_disables_actions_and_session_works_on_other_controllers() {
    let mut page = Page::open(PHONE);
    let mut world = World::steady_of(cluster);
    let output = run(&world, &["console"]);
    let link = output.lines().next().unwrap();
    let first = (0..3).find(|node| link.contains(&world.api_address(*node).to_string())).unwrap();
    let (second, third) = ((first + 1) % 3, (first + 2) % 3);
    page.visit(link);
    page.shows("All 3 groups are healthy");
    assert_eq!(page.0.value("location.hash"), "#/", "the code does not stay in the address");
    // Opening the one-time login link a second time must not end the session that it created.
    page.visit("about:blank");
    page.wait_until("location.href === 'about:blank'");
    page.visit(link);
    // The used code is refused, but the session from the first visit is still valid.
    page.shows("Logged in as admin");
    page.view("group/shop", "What a failover needs");
    page.press("Switch to west…");
    page.shows("Nothing prevents this.");

    // A paused controller does not close its connections, so the page must detect the silence.
    world.signal_node(first, Signal::STOP);
    page.shows("The page is not live, so actions are off.");
    page.wait_until("document.querySelector('dialog .main').disabled");
    page.press("Cancel");
    world.kill_node(first);
    page.shows("does not answer");
    assert_eq!(page.enabled_actions(), [""; 0]);
    page.is_accessible("a dead controller");
    page.press(&format!("Open controller {}", crate::world::NODES[second]));
    page.shows("2 of 3 controllers");
    page.press("Freeze shop…");
    page.press("Cancel");

    world.kill_node(third);
    page.shows("No quorum: nothing can be switched");
    page.shows("There is no quorum, so nothing can be changed.");
    assert_eq!(page.enabled_actions(), [""; 0]);
    page.is_accessible("no quorum");
    page.press("Log out");
    page.shows("Log in to Biplane");
    page.log_in(world.api_address(second), &admin(&world));
    page.view("audit", "Hash chain");
    page.view("wall", "No quorum");

    world.start_node(first);
    page.view("group/shop", "What a failover needs");
    page.press("Freeze shop…");
    page.press("Freeze shop");
    page.shows("Frozen by admin");
    page.press("Log out");
    page.shows("Log in to Biplane");
    // The first logout had no quorum. It ends the session at the first controller all the same.
    page.visit(&format!("https://{}/", world.api_address(first)));
    page.shows("admin has logged out");
    page.visit("about:blank");
    page.wait_until("location.href === 'about:blank'");
    // The page then tries that session's cookie, whose refusal must not hide what is wrong with the link.
    page.visit(link);
    page.wait_until("performance.getEntriesByName(`${location.origin}/v1/login`).length === 2");
    page.shows("this link was already used");
    page.logged_no_error(true);
}

#[test]
#[ignore = "needs chromium and BIPLANE_AXE"]
fn outage_and_switchover_pages_show_health_check_errors() {
    let mut page = Page::open(PHONE);
    let mut world = World::steady();
    world.kill_plane(EAST);
    world.wait_for_users_on(WEST);
    let switchover = world.last_ended()["id"].as_str().unwrap().to_owned();
    world.start_plane(EAST);
    world.wait_until_healthy(WEST);
    for args in [&["report", &switchover][..], &["explain", "last"], &["events"]] {
        assert!(run(&world, args).contains("connection refused"), "{args:?}");
    }

    page.log_in(world.api_address(0), &admin(&world));
    page.view("history", "the group moved");
    page.0.value("document.querySelector('a[href^=\"#/outage/\"]').click()");
    page.shows("shop failed on east");
    page.shows("connection refused");
    page.is_accessible("an outage");
    page.press(&switchover);
    page.shows("shop failed over from east to west");
    page.shows("What the checks saw");
    page.shows("connection refused");
    page.logged_no_error(false);
}

#[test]
#[ignore = "needs chromium and BIPLANE_AXE"]
fn broken_path_is_shown_in_readiness_and_switchover() {
    let mut page = Page::open(PHONE);
    let world = World::steady_of(|text| {
        // No path leads to `batch`, so nothing can verify its switchover.
        let endpoints = text.lines().find(|it| it.starts_with("endpoints = ")).unwrap();
        let batch = format!(
            "[services.batch]\n{endpoints}\n[services.batch.checks.port]\nkind = \"tcp\"\n\
             [groups.batch]\nservices = [\"batch\"]\n"
        );
        // Give west a DNS address on which nothing listens.
        cluster(text).replace("west = [\"127.0.0.12\"]", "west = [\"127.0.0.13\"]") + &batch
    });
    page.log_in(world.api_address(0), &admin(&world));
    page.view("group/shop", "No, it is not ready to fail over to west.");
    page.shows("127.0.0.13 of west does not answer");
    page.is_accessible("a group that is not ready");
    let (code, output) =
        world.biplane(&["switch", "shop", "--to", "west", "--forced", "--reason", "test"]);
    assert_eq!(code, Some(1), "{output}");
    let id = world.last_ended()["id"].as_str().unwrap().to_owned();
    page.view(&format!("switchover/{id}"), "Not all users were served on west");
    page.is_accessible("a broken switchover");
    page.view("history", "needs attention");

    run(&world, &["switch", "batch"]);
    page.shows("not verified");
    assert_eq!(page.texts("[data-label=Result] .fine"), [""; 0]);
    let title = "batch switched from east to west, not verified";
    for view in ["", "switchover/last"] {
        page.view(view, title);
        assert!(page.texts(":is(h1, h2) .warn").contains(&title.to_owned()), "#/{view}");
        assert_eq!(page.texts(":is(h1, h2, .milestones) .fine"), [""; 0], "no green tick");
    }
}
