//! Tests logging out while other requests of the page are in flight.

use super::page::{DESKTOP, Page};
use super::{cluster, run, token};
use crate::world::World;

/// A script that simulates a slow browser. It queues other requests until the logout has removed
/// the cookie, and withholds the logout's response until `release()` is called.
const SLOW: &str = "{
    const real = fetch;
    const gone = Promise.withResolvers(), told = Promise.withResolvers();
    Object.assign(window, { queued: 0, release: told.resolve });
    window.fetch = async (path, options) => {
        if (path !== '/v1/logout') {
            queued++;
            return gone.promise.then(() => real(path, options)).finally(() => queued--);
        }
        const answer = await real(path, options);
        window.cookieGone = true;
        gone.resolve();
        return told.promise.then(() => answer);
    };
}; 0";

#[test]
#[ignore = "needs chromium and BIPLANE_AXE"]
fn logout_causes_no_failed_login_and_failed_logout_keeps_session() {
    let mut page = Page::open(DESKTOP);
    let world = World::steady_of(cluster);
    page.log_in(world.api_address(0), &token(&world, "vic", &["viewer"]));

    page.0.value(
        "{ const real = fetch; window.restore = () => { window.fetch = real };
           window.fetch = (path, options) => path === '/v1/logout' ? Promise.reject() : real(path, options) }; 0",
    );
    page.press("Log out");
    page.shows("You are still logged in.");
    page.0.value("restore(); 0");
    run(&world, &["freeze", "shop"]);
    page.view("group/shop", "Frozen by admin");

    page.0.value(SLOW);
    page.0.value("location.hash = '#/history'");
    page.wait_until("queued > 0");
    page.press("Log out");
    page.wait_until("window.cookieGone");
    // Both of these events would start requests in a page that is logged in.
    page.0
        .value("location.hash = '#/audit'; document.dispatchEvent(new Event('visibilitychange'))");
    page.0.value("new Promise(done => setTimeout(done, 300, 0))");
    page.wait_until("queued === 0");
    page.logged_no_error(false);
    page.shows("Logging out…");
    page.0.value("release(); 0");
    page.shows("Log in to Biplane");
    assert_eq!(page.0.value("document.querySelectorAll('.notice').length"), 0);
}
