//! Tests that the troubles and habits of a few clients are not taken for a plane's.

use super::*;

#[test]
fn one_or_two_clients_are_counted_but_are_no_evidence() {
    for (clients, is_found) in [(1, false), (2, false), (4, true)] {
        let mut site = Site::healthy(1);
        let provoke =
            |site: &mut Site| site.send(read(&site.entry, site.ms / 25 % clients, 3), ERROR);
        assert_eq!(site.serve_beside(60, |_| Success, provoke).is_some(), is_found);
        let ServedReport { totals, failing_clients, .. } = site.report();
        assert_eq!((totals.users.failed, u64::from(failing_clients.len())), (60 * 40, clients));
        assert_eq!(totals.of_few_clients + totals.unsaved, 60 * 40);
    }
}

#[test]
fn only_client_counts_if_it_is_a_proxy_and_the_request_was_served_before() {
    for (is_from_proxy, fingerprint, failed) in [(true, 3, 100), (true, 4, 0), (false, 3, 0)] {
        let mut site = Site::new(1);
        let request = Request { is_from_proxy, ..read(&site.entry, 7, 3) };
        site.send(request, Success);
        (0..100)
            .for_each(|_| site.send(Request { fingerprint: mix(fingerprint), ..request }, ERROR));
        assert_eq!(site.totals().plane.failed, failed);
    }
}

#[test]
fn client_behind_a_proxy_is_no_evidence_with_requests_that_only_a_retry_has_served() {
    let mut site = Site { clients: 1, ..Site::new(1) };
    let provoke = |site: &mut Site| {
        let mut request =
            Request { is_from_proxy: true, fingerprint: mix(site.ms), ..read(&site.entry, 0, 77) };
        attempt(&mut request, EAST, ERROR);
        attempt(&mut request, WEST, Success);
        site.record.add(site.now(), request, || name_of(77));
    };
    assert_eq!(site.serve_beside(30, |_| Success, provoke), None);
}

#[test]
fn monitors_of_a_broken_url_and_scanners_that_are_cut_off_are_no_evidence() {
    for (clients, answer) in [(5, ERROR), (200, Answer::Failed(FailureKind::NoResponse))] {
        let mut site = Site::healthy(1);
        let ask =
            |site: &mut Site| site.send(read(&site.entry, site.ms / 25 % clients, 77), answer);
        assert_eq!(site.serve_beside(60, |_| Success, ask), None);
        assert_eq!(site.totals().plane.failed, 0);
    }
}

#[test]
fn client_that_leaves_has_failed_only_if_it_waited_longer_than_the_route_takes() {
    for (usual_ms, failed) in [(8_000, 0), (20, 1)] {
        let mut site = Site::healthy(1);
        for (answer, ms) in [(Success, usual_ms), (Answer::GaveUp, 3_000)] {
            let mut request = read(&site.entry, 1, 77);
            request.add(Attempt {
                plane: EAST,
                answer,
                status: None,
                wait: Duration::from_millis(ms),
            });
            site.record.add(site.now(), request, || name_of(77));
        }
        assert_eq!(site.totals().users.failed, failed);
    }
}

#[test]
fn clients_that_leave_a_long_poll_do_not_fail_after_its_errors() {
    let mut site = Site::healthy(1);
    let mut errors = 0;
    for nth in 1..=1_000 {
        let (answer, ms) = match nth {
            _ if nth % 50 == 0 => (ERROR, 5),
            _ if nth % 3 == 0 => (Answer::GaveUp, 2_000),
            _ => (Success, 3_000),
        };
        errors += u64::from(answer == ERROR);
        let mut request = read(&site.entry, nth % 10, 77);
        let (status, wait) = (status_of(answer), Duration::from_millis(ms));
        request.add(Attempt { plane: EAST, answer, status, wait });
        site.record.add(site.now(), request, || name_of(77));
    }
    assert_eq!(site.totals().users.failed, errors);
}

/// Returns how many of 100 responses with this status to these clients count as a rate limiter's.
fn limited(status: u16, clients: u64) -> usize {
    let mut site = Site::healthy(1);
    let now = site.now();
    (0..100).filter(|nth| site.record.is_rate_limited(now, nth % clients, status)).count()
}

#[test]
fn rate_limiter_holds_back_a_few_clients_and_a_plane_in_trouble_refuses_many() {
    assert_eq!([limited(429, 4), limited(503, 4)], [100, 100 - 2 * 4]);
    assert_eq!([limited(429, 50), limited(503, 50)], [15, 0]);
}

#[test]
fn requests_beyond_the_limit_in_flight_fail_users_and_not_the_plane() {
    let mut site = Site::healthy(1);
    let shed = |site: &mut Site| {
        let request =
            Request { dropped: Some(FailureKind::Limit), ..read(&site.entry, site.ms, 3) };
        site.record.add(site.now(), request, || name_of(3));
    };
    assert_found_within(12, site.serve_beside(30, |_| Success, shed));
    assert_eq!(site.totals().commonest(), FailureKind::Limit);
    assert_eq!(site.record.traffic().planes["east"].failed, 0);
    assert_eq!(site.record.sampled_plane(), None);
}
