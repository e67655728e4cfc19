//! Tests approvals, switchovers, drills and settings in the console, by mouse and by keyboard.

use serde_json::json;

use super::page::{DESKTOP, PHONE, Page};
use super::{admin, cluster, run, token};
use crate::process::until;
use crate::world::{EAST, LIMIT, WEST, World};

#[test]
#[ignore = "needs chromium and BIPLANE_AXE"]
fn failover_is_approved_on_phone_and_its_timeline_is_shared() {
    let mut page = Page::open(DESKTOP);
    let mut world = World::steady_of(cluster);
    run(&world, &["switch", "cart", "--reason", "new release"]);
    page.log_in(world.api_address(2), &token(&world, "ann", &["operator"]));
    page.shows("All 3 groups are healthy");
    world.kill_plane(EAST);
    for text in [
        "shop is down on east. Fail over to west?",
        "3 of 3 observers report web",
        "pay failed over",
        "The check of web on east failed with",
    ] {
        page.shows(text);
    }
    page.resize(DESKTOP, "light");
    page.is_accessible("a request");
    page.picture("console");
    page.resize((1280, 720), "dark");
    page.view("wall", "users");
    assert_eq!(page.0.value("document.documentElement.scrollHeight"), 720, "the wall fits");
    page.is_accessible("the wall");
    page.picture("console-wall");

    page.resize(PHONE, "dark");
    page.view("", "Your decision is needed");
    page.is_accessible("a request on a phone");
    let bottom =
        "[...document.querySelectorAll('.urgent button')].at(-1).getBoundingClientRect().bottom";
    assert_eq!(page.0.value(&format!("{bottom} < document.querySelector('nav').offsetTop")), true);
    page.picture("console-phone");
    page.press("Fail over to west…");
    page.shows("Dry run at epoch 1.");
    page.fill("reason", "INC-4711, it's down");
    page.shows("--reason 'INC-4711, it'\\''s down'");
    page.is_accessible("a confirmation");
    page.picture("console-confirm");
    page.press("Fail over to west");
    page.shows("shop failed over from east to west");
    world.wait_for_users_on(WEST);
    assert_eq!(world.last_ended()["by"], "ann");

    page.press("Timeline to share");
    page.shows("Approval request approved by ann: INC-4711, it's down");
    incident_is_a_timeline_below_its_impact(&mut page);
    page.0.value("navigator.clipboard.writeText = async text => { window.shared = text }; 0");
    page.press("Share this incident");
    page.shows("on the clipboard");
    let shared = page.0.value("shared").to_string();
    for part in [
        "Requests failed for users: ",
        "UTC  web failed on east.",
        "ann approved the failover",
        "web is down on east",
        "/#/switchover/s",
    ] {
        assert!(shared.contains(part), "{part}: {shared}");
    }
    page.view("history", "goal 10 min");
    page.logged_no_error(false);
}

fn incident_is_a_timeline_below_its_impact(page: &mut Page) {
    page.shows("Share this incident");
    assert_eq!(page.texts("main h2")[..2], ["Impact", "Timeline"]);
    let figures = page.texts(".impact dt");
    assert_eq!(figures.first().unwrap(), "Requests failed for users");
    assert_eq!(figures.last().unwrap(), "Recovered within");
    let milestones = [
        "web failed on east",
        "ann approved the failover to west",
        "The route changed to west",
        "Verified on west",
    ];
    assert_eq!(page.texts(".milestones b"), milestones);
    assert_eq!(page.texts("h1 .fine"), ["shop failed over from east to west"]);
}

#[test]
#[ignore = "needs chromium and BIPLANE_AXE"]
fn switches_drills_and_settings_show_their_dry_run_first() {
    let mut page = Page::open(DESKTOP);
    let world = World::steady_of(cluster);
    page.log_in(world.api_address(0), &admin(&world));
    a_switch_by_keyboard(&mut page, &world);
    check_outdated_plan(&mut page, &world);
    a_drill_and_a_shift(&mut page, &world);
    check_two_person_approval(&mut page, &world);
    settings(&mut page, &world);
    page.logged_no_error(false);
}

fn a_switch_by_keyboard(page: &mut Page, world: &World) {
    page.tab_to("Groups");
    page.tab_to("shop");
    page.tab_to("Switch to west…");
    page.wait_until("document.activeElement.textContent === 'Switch shop to west?'");
    page.0.key("Escape", 27);
    page.wait_until("!document.querySelector('dialog') && document.activeElement.textContent === 'Switch to west…'");
    page.tab_to("Switch to west…");
    page.shows("biplane switch shop --to west --epoch 1.1");
    page.tab_to("Switch to west");
    page.shows("shop switched from east to west");
    world.wait_for_users_on(WEST);
}

fn check_outdated_plan(page: &mut Page, world: &World) {
    page.view("group/shop", "shop is healthy on west");
    page.press("Switch to east…");
    page.shows("Nothing prevents this.");
    page.fill("reason", "typed before");
    for to in ["east", "west"] {
        run(world, &["switch", "shop", "--to", to]);
    }
    page.shows("The cluster has changed since this plan was made.");
    let state = "(it => [it.elements.reason.value, document.activeElement.name, it.querySelector('.main').disabled])(document.forms[0])";
    assert_eq!(page.0.value(state), json!(["typed before", "reason", true]));
    page.press("Show the new plan");
    let epoch = world.last_ended()["epoch"].clone();
    page.shows(&format!("Dry run at epoch {}", epoch.as_str().unwrap()));
    page.press("More options");
    page.0.value("document.querySelector('[name=forced]').click()");
    page.shows("Type shop to confirm.");
    page.0.value("document.querySelector('dialog form').requestSubmit()");
    page.shows("Nothing was sent.");
    page.fill("typed", "Shop ");
    page.press("Switch to east");
    page.shows("A forced switchover to east was started by admin (typed before)");
    world.wait_until_healthy(EAST);
}

fn a_drill_and_a_shift(page: &mut Page, world: &World) {
    page.press("Drills");
    page.shows("Choose a group first.");
    page.fill("group", "shop");
    page.fill("stay", "1s");
    page.press("Show the plan…");
    page.shows("biplane drill start shop --kind switch --stay 1s");
    page.press("Start the drill");
    page.wait_until("document.querySelector('.calendar')?.innerText.includes('shop succeeded')");
    assert_eq!(until(LIMIT, || world.api().get("/v1/drills/last"))["verdict"], "succeeded");
    page.press("Advanced");
    page.shows("Time at each step");
    page.press("Show the plan…");
    page.shows("send 25 % of the users to west");
    page.press("Start the shift");
    page.shows("Shift: 1 % of shop on west");
    page.shows("99th percentile");
    page.is_accessible("a running shift");
    page.press("Roll back…");
    page.press("Roll back");
    page.shows("shift, by admin\tinterrupted");
}

fn check_two_person_approval(page: &mut Page, world: &World) {
    let bob = token(world, "bob", &["operator"]);
    run(world, &["switch", "pay", "--with-approval"]);
    page.view("", "You requested this, so another person must approve it.");
    let log_in = |page: &mut Page, token: &str| {
        page.press("Log out");
        page.shows("Log in to Biplane");
        page.log_in(world.api_address(0), token);
    };
    log_in(page, &bob);
    page.shows("admin wants to switch pay to west. Approve?");
    page.press("Switch to west…");
    page.shows("Nothing prevents this.");
    assert_eq!(page.0.value("document.querySelectorAll('dialog .notice').length"), 0);
    page.press("Switch to west");
    page.shows("was started by admin, approved by bob");
    log_in(page, &admin(world));
}

fn settings(page: &mut Page, world: &World) {
    page.press("Cluster");
    page.press("Open version 1");
    let text = std::fs::read_to_string(world.file("cluster.toml")).unwrap();
    page.fill("textarea", &text.replace("mode = \"observe\"", "mode = \"ask\""));
    page.press("Review the changes…");
    page.shows("groups.cart.mode changes from \"observe\" to \"ask\"");
    page.press("Apply");
    page.shows("2 (active)");
    assert_eq!(until(LIMIT, || world.api().get("/v1/groups/cart"))["mode"], "ask");

    page.press("Create a token…");
    page.fill("name", "wall");
    page.press("Create a token");
    page.shows("Copy the token of wall now.");
    let made = page.0.value("document.querySelector('.secret').textContent");
    page.press("Log out");
    page.shows("Log in to Biplane");
    page.log_in(world.api_address(0), made.as_str().unwrap());
    page.shows("Logged in as wall, with the role viewer");
}

#[test]
#[ignore = "needs chromium and BIPLANE_AXE"]
fn team_sees_its_own_requests_among_many_and_approves_them_together() {
    let mut page = Page::open(DESKTOP);
    // The requests of `auth` fill the short list of the stream.
    let auth = (1..=12).map(|number| (format!("auth-{number}"), "team = 'auth'".to_owned()));
    let docs = ["help", "wiki"].map(|name| (name.to_owned(), "team = 'docs'".to_owned()));
    let mut world =
        World::steady_of(|text| crate::faults::teams::with_groups(text, auth.chain(docs)));
    page.log_in(world.api_address(2), &token(&world, "ann", &["operator", "--team", "docs"]));
    page.shows("All 2 groups of team docs are healthy");
    world.kill_plane(EAST);
    page.shows("2 decisions are waiting for an answer");
    page.picture("console-team");
    page.is_accessible("the requests of a team");
    page.press("Fail over 2 groups…");
    page.shows("biplane approve --team docs");
    page.press("Fail over 2 groups");
    until(LIMIT, || {
        let planes = ["help", "wiki"]
            .map(|it| world.api().get(&format!("/v1/groups/{it}")).map(|it| it["plane"] == "west"));
        (planes == [Ok(true), Ok(true)]).then_some(()).ok_or_else(|| format!("{planes:?}"))
    });
    page.fill("team", "All");
    page.shows("13 decisions are waiting for an answer");
    page.shows("ann can act only on help, wiki.");
    page.logged_no_error(false);
}
