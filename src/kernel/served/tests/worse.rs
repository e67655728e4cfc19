//! Tests the comparison of the planes on the reports of a gateway.

use super::*;
use crate::served::worse::{Compared, worse};

/// Returns the part on which west is worse, after the users have moved there.
fn worse_on_west(seconds: u64, east: fn(Visit) -> bool, west: fn(Visit) -> bool) -> Option<Part> {
    let mut site = Site::healthy(1);
    site.serve(20, |it| error_if(east(it)));
    let there = site.history.latest(Duration::from_secs(15), WallTime(site.ms)).harm();
    site.move_to(WEST);
    site.serve(seconds, |it| error_if(west(it)));
    let (here, parts) = (Share::default(), &site.report().outcomes);
    worse(Compared { here, there, parts, plane: WEST, percent: 5 }).map(|it| it.part)
}

#[test]
fn broken_writes_or_one_broken_path_are_worse_although_fewer_requests_fail() {
    let pages: fn(Visit) -> bool = |it| it.route < 3;
    assert_eq!(worse_on_west(10, pages, |it| it.route >= 8), Some(Part::Writes));
    assert_eq!(worse_on_west(10, pages, |it| it.route == 5), Some(Part::Path("GET /5".into())));
}

#[test]
fn failures_that_the_other_plane_had_too_and_a_burst_are_not_worse() {
    assert_eq!(worse_on_west(30, |it| it.route >= 8, |it| it.route == 8), None);
    assert_eq!(worse_on_west(30, |it| it.luck < 30, |it| it.luck < 30), None);
    assert_eq!(worse_on_west(2, |_| false, |_| true), None);
}

#[test]
fn failures_that_retries_hide_do_not_harm_users() {
    let mut site = Site::healthy(1);
    let retried = |site: &mut Site| {
        let mut request = read(&site.entry, site.ms, 3);
        attempt(&mut request, EAST, ERROR);
        attempt(&mut request, WEST, Success);
        site.record.add(site.now(), request, || name_of(3));
    };
    assert!(site.serve_beside(30, |_| Success, retried).is_some());
    let harm = |site: &Site| {
        site.history.after_retries().failing(5, limits::LASTING, WallTime(0), WallTime(site.ms))
    };
    assert_eq!(harm(&site), None);
    site.serve_beside(15, |it| error_if(it.route >= 8), retried);
    assert!(harm(&site).is_some());
}
