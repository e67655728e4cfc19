//! Tests single sign-on in Chromium. Each controller has its own host name, and so its own cookies.

use biplane_harness::retry::retried;

use super::provider::{self, Path, console};
use crate::console::page::{DESKTOP, PHONE, Page};
use crate::console::run;
use crate::process::until;
use crate::world::{EAST, LIMIT, WEST};

/// Fills in the provider's form. An empty `login` gives up.
pub(super) fn sign_in(page: &mut Page, login: &str) {
    page.fill("login", login);
    page.press("Sign in");
}

/// Opens a URL as from a chat message: nothing of the previous page comes along.
fn open(page: &mut Page, url: &str) {
    page.visit("about:blank");
    page.wait_until("location.href === 'about:blank'");
    page.visit(url);
}

/// Approves the open request. It presses again only if the dialog asks for that, as it does when the
/// controller was slow to answer. A dialog that closes without an approval fails the test.
fn approve(page: &mut Page) {
    const APPROVED: &str = "Approved. Biplane checks west again";
    const ALERT: &str = "document.querySelector('dialog[open] [role=alert]')?.innerText";
    page.press("Fail over to west…");
    page.shows("Dry run at epoch 1.");
    retried("the approval", || {
        page.press("Fail over to west");
        let is_approved = format!("document.body.innerText.includes('{APPROVED}')");
        page.wait_until(&format!("{is_approved} || {ALERT}"));
        match page.0.value(&format!("{is_approved} ? null : {ALERT}")).as_str() {
            Some(alert) => Err(alert.to_owned()),
            None => Ok(()),
        }
    });
}

#[test]
#[ignore = "needs chromium, BIPLANE_AXE and BIPLANE_OIDC_PROVIDER"]
fn login_survives_its_provider_and_its_controller_and_approves_a_failover_at_another() {
    let mut page = Page::open(DESKTOP);
    let (mut world, mut provider) = provider::start(Path::Direct, |text| text);
    let [a, b, c] = [0, 1, 2].map(|node| console(&world, node));
    page.visit(&format!("{a}/#/group/shop"));
    page.shows("Log in with single sign-on");
    page.is_accessible("the login page");
    page.resize(PHONE, "light");
    page.is_accessible("the login page on a phone");
    page.picture("console-login");

    page.press("Log in with single sign-on");
    sign_in(&mut page, "");
    page.shows("did not log you in: the person gave up");
    provider.control("spoil?flaw=nonce");
    page.press("Log in with single sign-on");
    sign_in(&mut page, "ann");
    page.shows("Invalid nonce");
    open(&mut page, &format!("{a}/login/callback?code=stolen&state=of-another-browser"));
    page.shows("this login did not begin in this browser");

    // The provider remembers Ann. Controller `c` is down during her login.
    world.kill_node(2);
    open(&mut page, &format!("{a}/#/group/shop"));
    page.press("Log in with single sign-on");
    page.shows("Your login did not get to controller c.");
    page.shows("Logged in as ann-sso-");
    assert_eq!(page.0.value("location.href"), format!("{a}/#/group/shop"));
    assert_eq!(page.0.value("document.cookie"), "");
    page.is_accessible("a page with a long name");
    world.start_node(2);
    until(LIMIT, || world.api_of(2).get("/v1/status"));
    world.wait_until_healthy(EAST);

    provider.process.kill();
    world.kill_node(0);
    world.kill_plane(EAST);
    open(&mut page, &b);
    approve(&mut page);
    world.wait_for_users_on(WEST);
    assert!(run(&world, &["events"]).contains("approved by ann-sso-"));

    open(&mut page, &c);
    page.press("Log in with single sign-on");
    page.shows("cannot reach the identity provider");

    // The link carries the login from a dead controller to one that has no quorum.
    open(&mut page, &b);
    page.shows("Logged in as ann-sso-");
    page.wait_until("performance.getEntriesByName(location.origin + '/v1/login/passes').length");
    world.kill_node(1);
    page.press("Open controller c");
    page.shows("No quorum: nothing can be switched");
    page.shows("Logged in as ann-sso-");
    assert_eq!(page.0.value("location.href"), format!("{c}/#/"));

    world.start_node(1);
    until(LIMIT, || world.api_of(1).get("/v1/status"));
    page.shows("2 of 3 controllers");
    page.press("Log out");
    page.shows("Log in to Biplane");
    until(LIMIT, || world.api_of(1).get("/v1/status"));
    open(&mut page, &b);
    page.shows("has logged out");
    page.logged_no_error(true);
}

#[test]
#[ignore = "needs chromium and BIPLANE_OIDC_PROVIDER"]
fn console_link_carries_a_login_to_all_controllers_and_a_viewer_can_end_it_everywhere() {
    let mut page = Page::open(DESKTOP);
    let (world, provider) = provider::start(Path::Direct, |text| text);
    let ticket = super::log_in(&world, &provider, 0, "vic").unwrap();
    let laptop = super::Laptop::with_ticket(&world, "vic", &ticket);
    let link = laptop.says(&["console"], 0, ".localhost:");
    page.visit(link.lines().next().unwrap());
    page.shows("Logged in as vic-sso-");
    page.logged_no_error(false);
    for node in 0..3 {
        open(&mut page, &console(&world, node));
        page.shows("Logged in as vic-sso-");
    }
    page.press("Log out everywhere");
    page.shows("Log in to Biplane");
    open(&mut page, &console(&world, 0));
    page.shows("were ended");
    laptop.says(&["status"], 1, "were ended");
}
