//! Tests the live picture of the first page and the wall against real clusters.

use std::time::Duration;

use biplane_harness::process::signal_to;
use rustix::process::Signal;
use serde_json::json;

use super::page::{DESKTOP, PHONE, Page};
use super::{admin, cluster};
use crate::evidence::TestDir;
use crate::process::{Running, until};
use crate::world::{EAST, LIMIT, World};

const EAST_SITE: &str = ".site[data-plane=east]";
const WEST_SITE: &str = ".site[data-plane=west]";
const TO_EAST: &str = ".route[data-plane=east]";
const TO_WEST: &str = ".route[data-plane=west]";

/// Waits until a part of the picture contains each text. Line breaks count as blanks.
fn part_shows(page: &mut Page, selector: &str, texts: &[&str]) {
    let part = format!("document.querySelector('.picture {selector}')");
    page.wait_until(&format!(
        "{}.every(text => {part}?.innerText.replace(/\\s+/g, ' ').includes(text))",
        json!(texts)
    ));
}

fn count(page: &mut Page, selector: &str) -> u64 {
    page.0.value(&format!("document.querySelectorAll('{selector}').length")).as_u64().unwrap()
}

fn is_accessible_at_both_sizes(page: &mut Page, what: &str) {
    for (size, scheme) in [(PHONE, "light"), (DESKTOP, "dark")] {
        page.resize(size, scheme);
        page.is_accessible(&format!("{what} at {size:?}"));
    }
}

#[test]
#[ignore = "needs chromium and BIPLANE_AXE"]
fn picture_follows_a_quiet_cluster_through_a_lost_site_and_a_lost_quorum() {
    let mut page = Page::open(DESKTOP);
    page.0.call("Emulation.setTimezoneOverride", json!({ "timezoneId": "Asia/Kolkata" }));
    let mut world = World::steady_of(cluster);
    page.log_in(world.api_address(2), &admin(&world));
    quiet(&mut page);
    clock_is_local(&mut page);
    marks_turn_only_if_motion_is_welcome(&mut page);

    world.kill_node(0);
    world.kill_plane(EAST);
    lost_site(&mut page);
    wall_cuts_no_word(&mut page);
    alarms_of_a_lost_site_are_one_group(&mut page, &world);
    site_and_history(&mut page);

    page.view("", "Site east is unreachable");
    world.kill_node(1);
    page.shows("No quorum: nothing can be switched");
    part_shows(&mut page, WEST_SITE, &["west unknown", "b unreachable"]);
    part_shows(&mut page, TO_WEST, &["Last known: Users of pay"]);
    assert_eq!(count(&mut page, ".picture [data-shape=up]"), 0, "nothing is known to be up");
    page.is_accessible("no quorum");
    page.logged_no_error(true);
}

fn quiet(page: &mut Page) {
    part_shows(page, ".entrance", &["DNS 3 servers", "Gateways 1 in sync"]);
    part_shows(page, &format!("{TO_EAST}.used.intact"), &["All users"]);
    part_shows(page, &format!("{TO_WEST}:not(.used)"), &["Standby"]);
    part_shows(page, EAST_SITE, &["east up", "shop users up"]);
    part_shows(page, WEST_SITE, &["west up", "shop up"]);
    part_shows(page, ".between", &["cart: manual", "pay: ready", "shop: ready"]);
    part_shows(page, ".elsewhere > :last-child", &["SITE UNKNOWN", "Gateway gateway-1 reports"]);
    assert_eq!(count(page, ".picture .members [data-shape=up]"), 4);
    page.tab_to("Site west");
    page.shows("Groups on west");
    assert_eq!(page.enabled_actions(), ["Exclude west…"], "west has no users to evacuate");
    page.tab_to("Now");
}

fn clock_is_local(page: &mut Page) {
    let is_local = "(({ dateTime, title, textContent }) => {
        const local = new Date(Date.parse(dateTime) + 5.5 * 3600000).toISOString().slice(11, 19);
        return textContent === `${local} GMT+5:30` && title.endsWith(`${dateTime.slice(11, 23)} UTC`);
    })(document.querySelector('.fresh time'))";
    page.wait_until(is_local);
}

/// A switchover is too short to catch, so this draws the mark of one outside the page's own nodes.
fn marks_turn_only_if_motion_is_welcome(page: &mut Page) {
    let animation = "Promise.all(['dom', 'parts'].map(name => import(`/console/${name}.js`))).then(([{ render }, { moving }]) => {
        const box = document.body.appendChild(document.createElement('div'));
        render(box, moving('moving'));
        const { animationName } = getComputedStyle(box.querySelector('svg'));
        box.remove();
        return animationName;
    })";
    for (operation, expected) in [("no-preference", "turn"), ("reduce", "none")] {
        let features = json!([{ "name": "prefers-reduced-motion", "value": operation }]);
        page.0.call("Emulation.setEmulatedMedia", json!({ "features": features }));
        assert_eq!(page.0.value(animation), expected);
    }
}

fn lost_site(page: &mut Page) {
    page.shows("Site east is unreachable: shop is down on east. Fail over to west?");
    let texts = ["east down", "shop users down connection refused", "a unreachable"];
    part_shows(page, &format!("{EAST_SITE}.lost"), &texts);
    part_shows(page, &format!("{TO_EAST}.broken"), &["Users of cart, shop"]);
    part_shows(page, &format!("{TO_WEST}.intact"), &["Users of pay"]);
    part_shows(page, ".between", &["shop: needs approval"]);
    part_shows(page, ".entrance", &["DNS 2 of 3 servers"]);
    is_accessible_at_both_sizes(page, "a lost site");

    page.resize((1280, 720), "light");
    page.view("wall", "site unreachable");
    let colour = "getComputedStyle(document.querySelector('.site.lost .total')).backgroundColor";
    assert_eq!(page.0.value(colour), "rgb(184, 31, 26)", "a lost site is solid red");
    assert_eq!(page.0.value("document.documentElement.scrollHeight"), 720, "the wall fits");
    page.is_accessible("a lost site on the wall");
}

/// Checks each piece of text against the window and every box around it, also in a wide font.
fn wall_cuts_no_word(page: &mut Page) {
    let cut = "[...document.querySelectorAll('.wall :not(.unseen)')].flatMap(it => [...it.childNodes]).filter(node => {
        if (!node.data?.trim()) return false;
        const range = new Range();
        range.selectNode(node);
        const text = range.getBoundingClientRect();
        for (let box = node.parentElement; box && text.width > 0; box = box.parentElement) {
            const { left, right } = box.getBoundingClientRect();
            if (text.left < left - 2 || text.right > right + 2 || text.bottom > innerHeight) return true;
        }
    })";
    page.0.value("document.body.style.fontFamily = 'DejaVu Sans, monospace'");
    for size in [(1440, 900), (1920, 1080), (1280, 720)] {
        page.resize(size, "light");
        page.wait_until(&format!("innerWidth === {} && {cut}.length === 0", size.0));
        let share =
            "parseFloat(getComputedStyle(document.querySelector('.wall')).fontSize) / innerWidth";
        assert!(page.0.value(share).as_f64() > Some(0.02), "the type stays large at {size:?}");
    }
    page.0.value("document.body.style.fontFamily = ''");
}

fn alarms_of_a_lost_site_are_one_group(page: &mut Page, world: &World) {
    const FIRST: &str = ".alarms > li:first-child";
    page.view("", "Alarms");
    page.wait_until(&format!("document.querySelectorAll('{FIRST} .alarm').length > 1"));
    assert_eq!(page.texts(&format!("{FIRST} h3")), ["Site east is unreachable"]);
    assert_eq!(page.texts(".severity")[0], "page");
    let button = format!("document.querySelector('{FIRST} > .actions button:enabled')");
    page.wait_until(&format!("(it => (it?.click(), it))({button})"));
    page.shows("biplane ack a");
    let command = page.texts("dialog .command code").remove(0);
    let ids: Vec<_> = command.split(' ').skip(2).collect();
    page.press(&format!("Acknowledge {} alarms", ids.len()));
    page.shows("You have acknowledged");
    let alarms = until(LIMIT, || world.api_of(2).get("/v1/alarms"));
    for alarm in alarms.as_array().unwrap() {
        let is_named = ids.iter().any(|id| alarm["id"] == *id);
        assert_eq!(alarm["acknowledged"]["by"] == "admin", is_named, "{command}: {alarm}");
    }
    page.shows("acknowledged by admin");
}

fn site_and_history(page: &mut Page) {
    page.view("site/east", "Site east is unreachable");
    assert_eq!(page.0.value("document.querySelector('button.main').textContent"), "Evacuate east…");
    page.is_accessible("the view of a lost site");
    // `cart` is only observed, so its outage has no switchover.
    page.view("history", "automatic failover");
    page.fill("search", "AR");
    let groups = "[...document.querySelectorAll('[data-label=Group]')].map(it => it.innerText)";
    page.wait_until(&format!("{groups}.join() === 'cart'"));
    page.0.value("document.querySelector('a[href^=\"#/outage/\"]').click()");
    page.shows("There has been no switchover.");
}

/// Splits the users of `pay`, gives the gateway a wrong address for west, and adds more groups
/// than the picture lists.
fn split_with_broken_path(text: String) -> String {
    let split = "[groups.pay]\nsplit = { east = 70, west = 30 }";
    let text = cluster(text).replace("[groups.pay]", split);
    // The gateway then falls back to east. Otherwise the switch to west would be undone.
    let text = text.replacen("[groups.shop]\n", "[groups.shop]\nboth_planes_write = true\n", 1);
    let line = |start: &str| text.lines().find(|it| it.starts_with(start)).unwrap();
    let (upstream, endpoints) = (line("upstream = "), line("endpoints = "));
    let more = (1..=6).map(|number| {
        format!(
            "[services.web{number}]\n{endpoints}\n[services.web{number}.checks.port]\nkind = \"tcp\"\n\
             [groups.web{number}]\nservices = [\"web{number}\"]\n\
             [zones.\"world.test\".names.\"web{number}.world.test\"]\ngroup = \"web{number}\"\n"
        )
    });
    text.replace(upstream, &upstream.replace("127.0.0.12", "127.0.0.13")) + &String::from_iter(more)
}

#[test]
#[ignore = "needs chromium and BIPLANE_AXE"]
fn picture_shows_a_split_a_broken_path_and_totals_of_unlisted_groups() {
    let mut page = Page::open(DESKTOP);
    let world = World::steady_of(split_with_broken_path);
    page.log_in(world.api_address(0), &admin(&world));
    part_shows(&mut page, &format!("{TO_EAST}.intact"), &["Users of 9 groups"]);
    // The broken path is one of `shop`, so it is no outage for the users of `pay`.
    let texts = ["Users of pay (30 %)", "Gateway gateway-1 cannot reach west, the standby of shop"];
    part_shows(&mut page, &format!("{TO_WEST}.used.intact"), &texts);
    part_shows(&mut page, EAST_SITE, &["pay 70 % up", "All groups: 9 up"]);
    part_shows(&mut page, WEST_SITE, &["pay 30 % up"]);
    part_shows(&mut page, ".between", &["shop: not ready", "3 more"]);
    world.biplane(&["switch", "shop", "--to", "west", "--forced", "--reason", "test"]);
    part_shows(&mut page, &format!("{TO_WEST}.used.broken"), &["gateway-1 cannot reach west"]);
    page.wait_until("document.body.innerText.includes('Next step: Check the firewall')");
    is_accessible_at_both_sizes(&mut page, "a split");
    page.logged_no_error(false);
}

#[test]
#[ignore = "needs PostgreSQL, chromium and BIPLANE_AXE"]
fn picture_follows_a_database_failover() {
    let keep = TestDir::new();
    let dir = keep.path().to_str().unwrap();
    let mut demo = Running::biplane(&["demo", "--database", "--stay", "--keep", dir]);
    let link = demo.wait_for_line("#login=", Duration::from_secs(180));
    let mut page = Page::open(DESKTOP);
    page.visit(link.trim());
    part_shows(&mut page, EAST_SITE, &["orders users up Database: primary"]);
    part_shows(&mut page, WEST_SITE, &["Database: standby", "Agent"]);
    part_shows(&mut page, ".elsewhere", &["SITE THIRD", "Gateway gateway-1"]);
    part_shows(&mut page, ".between", &["replicates to west"]);

    let server = std::fs::read_to_string(keep.path().join("east/postgres/postmaster.pid")).unwrap();
    // SIGQUIT ends PostgreSQL at once, as a crash would.
    signal_to(server.lines().next().unwrap().parse().unwrap(), Signal::QUIT);
    part_shows(&mut page, WEST_SITE, &["orders users up Database: primary"]);
    part_shows(&mut page, &format!("{TO_WEST}.used"), &["All users"]);
    page.wait_until(&format!(
        "!document.querySelector('{EAST_SITE}').innerText.includes('Database: primary')"
    ));
    is_accessible_at_both_sizes(&mut page, "a database failover");
    demo.signal(Signal::INT);
    demo.ended(LIMIT);
}
