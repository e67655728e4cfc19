//! Tests every page (view) of the web console at desktop and phone size, with HTML markup in every
//! text that operators or checked services can supply.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;

use super::page::{DESKTOP, PHONE, Page};
use super::{admin, cluster, run, token};
use crate::world::{WEST, World};

const MARKUP: &str = "<img src=x onerror=alert(1)><b>'x'</b>";

/// Starts a service that redirects every request to `MARKUP`, which the check's error then quotes.
/// Returns the service's configuration.
fn hostile_service() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let _ = stream.read(&mut [0; 2048]);
            let _ =
                write!(stream, "HTTP/1.1 302 x\r\nlocation: {MARKUP}\r\ncontent-length: 0\r\n\r\n");
        }
    });
    format!(
        "[services.ads]\ncritical = false\nendpoints = {{ east = \"{address}\", west = \"localhost:{}\" }}\n\
         [services.ads.checks.page]\nkind = \"http\"\npath = \"/\"\n",
        address.port()
    )
}

fn marked_up_world() -> World {
    let world = World::steady_of(cluster);
    let text = std::fs::read_to_string(world.file("cluster.toml")).unwrap();
    let text = text.replace("services = [\"web\"]", "services = [\"web\", \"ads\"]");
    let file = world.file("new.toml");
    std::fs::write(&file, format!("# {MARKUP}\n{text}{}", hostile_service())).unwrap();
    run(&world, &["config", "apply", file.to_str().unwrap(), "--reason", MARKUP]);
    run(&world, &["drill", "start", "pay", "--kind", "dry-run", "--reason", MARKUP]);
    run(&world, &["freeze", "cart", "--reason", MARKUP]);
    run(&world, &["switch", "shop", "--reason", MARKUP]);
    world.wait_for_users_on(WEST);
    world
}

/// Returns the address of each view, with a text that only that view shows.
fn views() -> [(String, String); 10] {
    [
        ("", format!("Frozen by admin: {MARKUP}")),
        ("groups", "Find a group".to_owned()),
        ("group/shop", format!("(to {MARKUP})")),
        ("practice", "dry-run drill, by admin".to_owned()),
        ("history", "planned, by admin".to_owned()),
        ("switchover/last", format!("was started by admin ({MARKUP})")),
        ("audit", format!("cart frozen, by admin: {MARKUP}")),
        ("cluster", "2 (active)".to_owned()),
        ("advanced", "Dependencies".to_owned()),
        ("wall", "1 frozen".to_owned()),
    ]
    .map(|(address, text)| (address.to_owned(), text))
}

#[test]
#[ignore = "needs chromium and BIPLANE_AXE"]
fn every_view_is_accessible_at_both_sizes_and_shows_markup_as_text() {
    let mut page = Page::open(DESKTOP);
    let world = marked_up_world();
    page.visit(&format!("https://{}/", world.api_address(1)));
    page.shows("Log in to Biplane");
    page.is_accessible("the login");
    page.log_in(world.api_address(1), &admin(&world));
    assert_eq!(page.0.value("document.cookie"), "", "no script can read the token");
    assert_eq!(page.texts("nav a"), ["Now", "Groups", "Drills", "History", "Cluster", "Advanced"]);
    for (address, text) in views() {
        page.view(&address, &text);
        page.unfold();
        for (size, scheme) in [(PHONE, "dark"), (DESKTOP, "light")] {
            page.resize(size, scheme);
            page.is_accessible(&format!("#/{address} at {size:?}"));
        }
        assert_eq!(page.0.value("document.images.length"), 0, "#/{address}");
    }
    page.resize((1920, 1080), "dark");
    let sizes = "[...document.querySelectorAll('main, main *')].map(it => parseFloat(getComputedStyle(it).fontSize))";
    assert!(
        page.0.value(&format!("Math.min(...{sizes})")).as_f64() >= Some(57.0),
        "the wall's type"
    );
    assert_eq!(page.0.value("document.querySelectorAll('button, input').length"), 0);
    page.resize(PHONE, "light");
    page.view("advanced", "Wall view");
    page.press("Audit");
    page.shows("Hash chain");
    page.fill("group", " CART");
    page.wait_until("document.querySelector('tbody')?.innerText.includes('cart frozen') && !document.querySelector('tbody').innerText.includes('shop')");
    page.view("groups", "Find a group");
    page.fill("search", "A");
    page.wait_until("document.querySelectorAll('tbody tr').length === 2");
    page.logged_no_error(false);
    // Names taken from the URL are escaped too.
    page.view("group/<b>x", "There is no group with this name.");
    assert_eq!(page.0.value("document.querySelectorAll('main b').length"), 0);
    page.shows("<b>x");

    viewers_and_scoped_operators(&mut page, &world);
    page.logged_no_error(true);
}

fn viewers_and_scoped_operators(page: &mut Page, world: &World) {
    let viewer = token(world, "vic", &["viewer"]);
    let scoped = token(world, "olga", &["operator", "--group", "pay"]);
    page.press("Log out");
    page.shows("Log in to Biplane");
    page.log_in(world.api_address(1), &viewer);
    for (address, text) in views() {
        page.view(&address, &text);
        assert_eq!(page.enabled_actions(), [""; 0], "#/{address}");
    }
    page.view("group/shop", "vic is a viewer. Ask an operator to do this.");
    run(world, &["token", "revoke", "vic"]);
    page.shows("You were logged out: the token of vic was revoked.");
    assert_eq!(page.0.value("document.body.innerText.includes('shop')"), false);

    page.log_in(world.api_address(1), &token(world, "bot", &["proposer"]));
    for (address, text) in views() {
        page.view(&address, &text);
        let offers = page.enabled_actions();
        assert!(
            offers.iter().all(|it| it.starts_with("Propose a switch")),
            "#/{address}: {offers:?}"
        );
    }
    page.view("group/pay", "bot is a proposer. Ask an operator to do this.");
    page.press("Propose a switch to west…");
    page.shows("--with-approval");
    page.press("Request approval");
    page.shows("The request waits for an operator.");
    run(world, &["deny", "pay"]);
    page.press("Log out");
    page.shows("Log in to Biplane");

    page.log_in(world.api_address(1), &scoped);
    page.view("group/shop", "olga can act only on pay.");
    assert_eq!(page.enabled_actions(), [""; 0]);
    page.press("Groups");
    page.press("pay");
    page.press("Freeze pay…");
    page.shows("biplane freeze pay");
}
