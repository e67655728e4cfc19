//! Tests when a redirect or a 4xx status is a failure, a change without a known cause, or nothing.

use super::*;

/// Returns a site that has been healthy, and whose copies get this status on the other plane.
fn copying(status: u16) -> Site {
    Site { copies_get: Some(status), ..Site::healthy(1) }
}

fn changed(site: &Site) -> Vec<String> {
    site.report().changed.into_iter().map(|it| format!("{} {}", it.name, it.status)).collect()
}

fn on_routes(routes: &'static [u32], answer: Answer) -> impl Fn(Visit) -> Answer {
    move |it| if routes.contains(&it.route) { answer } else { Success }
}

#[test]
fn refusals_that_the_other_plane_serves_are_failures_from_the_first_one() {
    let mut site = copying(200);
    assert_found_within(14, site.serve(300, on_routes(&[1, 2], Refusal)));
    let totals = site.totals();
    assert!(site.failing().is_some(), "they never become usual");
    assert!(totals.users.failed.abs_diff(300 * 8) < 150, "{totals:?}");
    assert_eq!((totals.commonest(), changed(&site)), (FailureKind::Unusual, vec![]));
    assert!(site.copies <= 2 * (300 / 2 + 3), "{}", site.copies);
    site.serve(15, |_| Success);
    assert_eq!(site.failing(), None);
}

#[test]
fn change_that_both_planes_share_is_nothing_and_needs_few_copies() {
    let mut site = copying(302);
    assert_eq!(site.serve(60, on_routes(&[0, 1, 2, 3, 4, 5, 6, 7], Redirect)), None);
    site.move_to(WEST);
    assert_eq!(site.serve(60, on_routes(&[0, 1, 2, 3, 4, 5, 6, 7], Redirect)), None);
    assert_eq!((changed(&site), site.copies), (vec![], 2 * 8));
}

#[test]
fn redirects_that_the_other_plane_serves_are_failures_from_three_paths() {
    let mut release = copying(200);
    assert_eq!(release.serve(60, on_routes(&[1, 2], Redirect)), None);
    assert_eq!(changed(&release), ["GET /1 302", "GET /2 302"]);
    assert_found_within(15, copying(200).serve(30, on_routes(&[1, 2, 3], Redirect)));
}

#[test]
fn change_that_no_copy_explains_is_reported_for_an_hour() {
    for (copies_get, route) in
        [(Some(200), &[8]), (Some(403), &[3]), (Some(500), &[3]), (None, &[3])]
    {
        let mut site = Site { copies_get, ..Site::healthy(1) };
        site.gap_ms = 100;
        assert_eq!(site.serve(30, on_routes(route, Refusal)), None);
        assert_eq!(changed(&site), [format!("GET /{} 403", route[0])]);
        site.ms += 3_600_000;
        assert_eq!(site.serve(30, on_routes(route, Refusal)), None);
        assert_eq!(site.report().changed, []);
    }
}

#[test]
fn plane_that_refuses_everybody_or_every_write_fails_them_without_a_copy() {
    for answer in [Refusal, Redirect] {
        let mut site = Site::healthy(1);
        assert_found_within(13, site.serve(300, |_| answer));
        let UserTotals { users, .. } = site.totals();
        assert!(users.failed * 100 >= 300 * 40 * 99, "{users:?}");
        assert!(site.failing().is_some());
        assert_found_within(16, Site::healthy(1).serve(30, on_routes(&[8, 9], answer)));
    }
}

#[test]
fn open_tabs_whose_sessions_expire_at_night_are_not_everybody() {
    let mut site = Site { clients: 10, gap_ms: 500, ..Site::healthy(1) };
    assert_eq!(site.serve(300, |_| Refusal), None);
}

#[test]
fn file_that_a_release_lacks_is_found_and_a_missing_icon_is_not() {
    for (status, is_found) in [(200, true), (403, false)] {
        let mut site = copying(status);
        let request = |site: &mut Site| {
            if site.ms.is_multiple_of(200) {
                site.send(read(&site.entry, site.ms / 200, 77), Refusal);
            }
        };
        assert_eq!(site.serve_beside(60, |_| Success, request).is_some(), is_found);
        assert!(is_found || (site.copies, changed(&site)) == (2, vec![]));
    }
}

#[test]
fn plane_that_has_got_the_users_is_held_to_the_answers_of_the_other() {
    for (route, before) in [(&[3], Success), (&[8], Redirect)] {
        let mut site = Site::new(1);
        site.serve(60, on_routes(route, before));
        site.move_to(WEST);
        assert_found_within(15, site.serve(30, on_routes(route, Refusal)));
    }
}

#[test]
fn service_that_always_redirects_a_third_is_served_by_both_planes() {
    let by_chance = |it: Visit| if it.luck < 33 { Redirect } else { Success };
    let by_route = |it: Visit| if it.route < 3 { Refusal } else { Success };
    for seed in 0..3 {
        for plane in [by_chance, by_route] {
            let mut site = Site::new(seed);
            assert_eq!(site.serve(120, plane), None);
            site.move_to(WEST);
            assert_eq!(site.serve(120, plane), None);
            assert!(site.totals().users.ppm() < 2_000, "{:?}", site.totals());
        }
    }
}

#[test]
fn crawler_of_missing_pages_fails_no_one() {
    let mut site = Site::healthy(1);
    let crawl = |site: &mut Site| {
        for page in 0..4 {
            // Half of its paths have the pattern of a route that works.
            let route = if page % 2 == 0 { 3 } else { mix(site.ms * 100 + page) as u32 };
            site.send(read(&site.entry, 7, route), Refusal);
        }
    };
    assert_eq!(site.serve_beside(60, |_| Success, crawl), None);
    assert_eq!((site.totals().users.failed, changed(&site)), (0, vec![]));
    site.move_to(WEST);
    assert_eq!(site.serve_beside(60, |_| Success, crawl), None);
}

#[test]
fn idle_gateway_judges_by_the_routes_of_the_busy_one() {
    let busy = Site::healthy(1);
    for is_shared in [false, true] {
        let mut idle = Site::new(2);
        if is_shared {
            idle.record.adopt(idle.now(), &busy.record.usual_routes(busy.now(), 100));
        }
        idle.move_to(WEST);
        assert_eq!(idle.serve(30, |_| Refusal).is_some(), is_shared);
    }
}
