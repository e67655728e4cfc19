//! Tests of the reconciler, one call at a time. `src/sim/drivers` runs it against faulty targets.

use crate::driver::target::tests::wanted;

use super::*;
use crate::driver::Stamp;

const SECOND: Duration = Duration::from_secs(1);
const TIMING: Timing = Timing {
    timeout: Duration::from_secs(5),
    interval: Duration::from_secs(10),
    permission_interval: Duration::from_secs(60),
};

struct Bench {
    machine: Reconciler,
    now: Moment,
}

fn seen(counter: u64, matches: bool) -> Observed {
    Observed { stamp: Some(wanted(counter, "east", 0).stamp()), matches, ..Observed::default() }
}

impl Bench {
    /// Returns a reconciler that is in sync at epoch 1.5, with the permissions checked.
    fn steady() -> Self {
        let mut bench = Self { machine: Reconciler::new(TIMING), now: Moment::ZERO };
        assert_eq!(bench.machine.poll(bench.now), None, "nothing is done without a route");
        bench.want(5, "east");
        bench.observes(seen(5, true));
        bench.expect_call(&Request::Check, Ok(None));
        assert_eq!(bench.machine.news(), [ReconcileEvent::InSync]);
        bench
    }

    fn want(&mut self, counter: u64, plane: &str) {
        self.machine.want(self.now, Arc::new(wanted(counter, plane, 0)));
    }

    /// Advances time to the next call, asserts that it is `request`, and completes it with
    /// `answer`. Returns the time that passed.
    fn expect_call(&mut self, request: &Request, answer: CallResult) -> Duration {
        let waited = self.machine.wake_at().since(self.now);
        self.now = self.now + waited;
        let call = self.machine.poll(self.now).expect("a call is due");
        assert_eq!(call.request, *request);
        self.machine.answer(self.now, call.id, answer);
        waited
    }

    fn observes(&mut self, seen: Observed) -> Duration {
        self.expect_call(&Request::Observe, Ok(Some(seen)))
    }

    fn confirmed(&self) -> Option<u64> {
        self.machine.status().confirmed.map(|epoch| epoch.counter)
    }
}

#[test]
fn switch_takes_one_write_and_is_confirmed_by_read_back() {
    let mut bench = Bench::steady();
    bench.want(6, "west");
    assert_eq!(bench.expect_call(&Request::Apply(seen(5, true)), Ok(None)), Duration::ZERO);
    assert_eq!(bench.confirmed(), Some(5));
    assert_eq!(bench.observes(seen(6, true)), Duration::ZERO);
    assert_eq!(bench.confirmed(), Some(6));
}

#[test]
fn older_epoch_or_conflicting_plane_is_ignored() {
    let mut bench = Bench::steady();
    bench.want(4, "west");
    bench.want(5, "west");
    assert_eq!(bench.machine.poll(bench.now), None);
    assert_eq!(bench.machine.status().wanted, Some(Arc::new(wanted(5, "east", 0))));
}

#[test]
fn new_route_cancels_read_but_waits_for_write() {
    let mut bench = Bench::steady();
    bench.now = bench.now + TIMING.interval;
    let read = bench.machine.poll(bench.now).unwrap();
    bench.want(6, "west");
    let write = bench.machine.poll(bench.now).unwrap();
    assert_eq!(write.request, Request::Apply(seen(5, true)));
    bench.machine.answer(bench.now, read.id, Ok(Some(seen(5, true))));
    bench.want(7, "east");
    assert_eq!((bench.machine.poll(bench.now), bench.machine.running()), (None, Some(write.id)));
    bench.machine.answer(bench.now, write.id, Ok(None));
    bench.observes(seen(6, false));
    bench.expect_call(&Request::Apply(seen(6, false)), Ok(None));
}

#[test]
fn drift_is_repaired_when_epoch_is_unchanged() {
    let mut bench = Bench::steady();
    assert_eq!(bench.observes(seen(5, false)), TIMING.interval);
    assert_eq!((bench.machine.news(), bench.confirmed()), (vec![ReconcileEvent::Drift], None));
    bench.expect_call(&Request::Apply(seen(5, false)), Ok(None));
    for _ in 0..=limits::READ_BACKS {
        assert_eq!(bench.machine.status().state, State::Converging);
        bench.observes(seen(5, false));
    }
    assert!(matches!(bench.machine.status().state, State::Failed(Failure::Unknown(_))));
}

#[test]
fn write_that_shows_a_moment_later_is_no_failure() {
    let mut bench = Bench::steady();
    bench.want(6, "west");
    bench.expect_call(&Request::Apply(seen(5, true)), Ok(None));
    bench.observes(seen(5, false));
    assert_eq!(bench.observes(seen(6, true)), limits::READ_BACK_PAUSE);
    assert_eq!(bench.machine.news(), [ReconcileEvent::InSync]);
}

#[test]
fn repeated_repairs_are_a_fault_until_the_target_stays_in_sync() {
    let mut bench = Bench::steady();
    for _ in 0..limits::REPAIRS {
        assert_eq!(bench.machine.status().state, State::InSync);
        bench.observes(seen(5, false));
        bench.expect_call(&Request::Apply(seen(5, false)), Ok(None));
        bench.observes(seen(5, true));
    }
    for _ in 0..3 {
        assert_eq!((bench.machine.status().state, bench.confirmed()), (State::Contested, Some(5)));
        bench.observes(seen(5, true));
    }
    assert_eq!(bench.machine.status().state, State::InSync);
}

#[test]
fn target_without_route_is_left_alone_until_the_route_returns() {
    let mut bench = Bench::steady();
    bench.machine.withdraw(Failure::Invalid("no route".to_owned()));
    assert_eq!((bench.machine.wake_at(), bench.confirmed()), (Moment::NEVER, None));
    assert_eq!(bench.machine.status().state.fault().unwrap(), "no route");
    bench.want(5, "east");
    bench.observes(seen(5, true));
    assert_eq!(bench.confirmed(), Some(5));
}

#[test]
fn driver_with_older_configuration_writes_nothing_until_it_has_the_newer_one() {
    let mut bench = Bench::steady();
    let mut newer = Wanted { revision: 20, ..wanted(5, "east", 0) };
    newer.upstream.get_mut("east").unwrap().port = 8443;
    let written = |matches| Observed { stamp: Some(newer.stamp()), matches, ..Observed::default() };
    bench.observes(written(false));
    assert_eq!(bench.observes(written(false)), TIMING.interval);
    assert!(matches!(bench.machine.status().state, State::Failed(Failure::Stale(_))));
    bench.machine.want(bench.now, Arc::new(newer.clone()));
    assert_eq!((bench.observes(written(true)), bench.confirmed()), (Duration::ZERO, Some(5)));
}

#[test]
fn repair_keeps_the_revision_of_the_stamp() {
    let mut bench = Bench::steady();
    let stamp = Wanted { revision: 30, ..wanted(5, "east", 0) }.stamp();
    bench.observes(Observed { stamp: Some(stamp.clone()), ..Observed::default() });
    assert_eq!(bench.machine.poll(bench.now).unwrap().wanted.stamp(), stamp);
}

#[test]
fn throttled_read_keeps_confirmation_and_precondition() {
    let mut bench = Bench::steady();
    bench.expect_call(&Request::Observe, Err(Failure::Busy(String::new(), None)));
    assert_eq!(bench.confirmed(), Some(5));
    bench.want(6, "west");
    bench.expect_call(&Request::Apply(seen(5, true)), Ok(None));
}

#[test]
fn busy_target_is_read_no_more_often_than_usual() {
    let mut bench = Bench::steady();
    let busy = || Err(Failure::Busy(String::new(), None));
    let pauses = [(); 12].map(|()| bench.expect_call(&Request::Observe, busy()));
    assert_eq!(pauses[11], TIMING.interval);
    bench.want(6, "west");
    assert_eq!(bench.machine.wake_at().since(bench.now), limits::BACKOFF_MAX);
}

#[test]
fn check_that_never_has_a_result_is_a_fault_but_holds_no_switchover() {
    let mut bench = Bench::steady();
    for _ in 0..5 {
        bench.observes(seen(5, true));
    }
    for _ in 0..limits::INCONCLUSIVE_CHECKS {
        assert_eq!(bench.machine.status().state, State::InSync);
        bench.observes(seen(5, true));
        bench.expect_call(&Request::Check, Err(Failure::Newer));
    }
    assert_eq!(bench.machine.status().state, State::Failed(Failure::Newer));
    assert_eq!(bench.confirmed(), Some(5));
    bench.observes(seen(5, true));
    bench.expect_call(&Request::Check, Ok(None));
    assert_eq!(bench.machine.status().state, State::InSync);
}

#[test]
fn newer_epoch_is_not_overwritten_after_stamp_is_removed() {
    let mut bench = Bench::steady();
    bench.observes(seen(8, false));
    bench.observes(Observed::default());
    bench.want(7, "west");
    bench.observes(Observed::default());
    assert_eq!(bench.confirmed(), Some(8));
    bench.want(9, "west");
    bench.expect_call(&Request::Apply(Observed::default()), Ok(None));
}

#[test]
fn target_of_other_owner_or_group_is_never_written() {
    let mut others = [seen(1, false), seen(1, false)];
    others[0].stamp.as_mut().unwrap().owner = "staging".to_owned();
    others[1].stamp = Stamp::parse("owner=prod group=blog epoch=1.1", "x").ok();
    for other in others {
        let mut bench = Bench::steady();
        bench.observes(other.clone());
        bench.want(6, "west");
        bench.observes(other.clone());
        assert_eq!(bench.observes(other), TIMING.interval);
        assert!(matches!(bench.machine.status().state, State::Failed(Failure::Foreign(_))));
    }
}

#[test]
fn timed_out_write_is_followed_by_reads_with_backoff() {
    let mut bench = Bench::steady();
    bench.want(6, "west");
    let write = bench.machine.poll(bench.now).unwrap();
    let away = || Err(Failure::Unknown("away".to_owned()));
    assert_eq!(bench.expect_call(&Request::Observe, away()), TIMING.timeout);
    bench.machine.answer(bench.now, write.id, Ok(None));
    let pauses = [(); 7].map(|()| bench.expect_call(&Request::Observe, away()).as_millis());
    assert_eq!(pauses, [100, 200, 400, 800, 1600, 2000, 2000]);
    assert_eq!((bench.machine.news().len(), bench.confirmed()), (2, None));
}

#[test]
fn new_route_respects_retry_delay_of_busy_target() {
    for (asked, pause) in [(3 * SECOND, 3 * SECOND), (9_999 * SECOND, limits::BUSY_MAX)] {
        let mut bench = Bench::steady();
        bench.expect_call(&Request::Observe, Err(Failure::Busy(String::new(), Some(asked))));
        bench.want(5 + asked.as_secs(), "west");
        assert_eq!(bench.machine.wake_at().since(bench.now), pause);
    }
}

#[test]
fn periodic_check_reports_lost_permission_until_it_passes() {
    let mut bench = Bench::steady();
    for _ in 0..6 {
        bench.observes(seen(5, true));
    }
    let denied = Failure::Denied("no".to_owned());
    bench.expect_call(&Request::Check, Err(denied.clone()));
    assert_eq!((bench.machine.status().state, bench.confirmed()), (State::Failed(denied), None));
    bench.observes(seen(5, true));
    bench.expect_call(&Request::Check, Err(Failure::Unknown(String::new())));
    assert_eq!(bench.confirmed(), None, "a timeout does not clear it");
    bench.observes(seen(5, true));
    bench.expect_call(&Request::Check, Ok(None));
    assert_eq!(bench.confirmed(), Some(5));
}

#[test]
fn single_lost_race_with_another_driver_is_not_reported() {
    let mut bench = Bench::steady();
    bench.want(6, "west");
    bench.expect_call(&Request::Apply(seen(5, true)), Err(Failure::Newer));
    assert_eq!(bench.observes(seen(6, true)), Duration::ZERO);
    assert_eq!(bench.machine.news(), [ReconcileEvent::InSync]);
}

#[test]
fn target_is_in_sync_only_when_all_its_servers_show_the_route() {
    let mut bench = Bench::steady();
    let away = Failure::Unknown("b:53 did not answer".to_owned());
    let partly = |counter| Observed { unread: Some(away.clone()), ..seen(counter, true) };
    bench.observes(partly(5));
    assert_eq!(bench.machine.status().state, State::Partial(away.clone()));
    bench.want(6, "west");
    assert_eq!(bench.expect_call(&Request::Apply(partly(5)), Err(away.clone())), Duration::ZERO);
    assert_eq!(bench.observes(partly(6)), Duration::ZERO);
    assert_eq!((bench.machine.status().state, bench.confirmed()), (State::Partial(away), Some(6)));
    // The server returns with its old route.
    assert_eq!(bench.observes(seen(6, false)), limits::BACKOFF_MAX);
    bench.expect_call(&Request::Apply(seen(6, false)), Ok(None));
    bench.observes(seen(6, true));
    assert_eq!(bench.machine.status().state, State::InSync);
    assert!(!bench.machine.news().contains(&ReconcileEvent::Drift));
}

#[test]
fn other_writer_is_noticed_while_a_server_is_away() {
    let mut bench = Bench::steady();
    let away = Failure::Unknown("b:53 did not answer".to_owned());
    let partly = |matches| Observed { unread: Some(away.clone()), ..seen(5, matches) };
    for _ in 0..limits::REPAIRS {
        bench.observes(partly(true));
        bench.observes(partly(false));
        assert_eq!(bench.confirmed(), None);
        bench.expect_call(&Request::Apply(partly(false)), Ok(None));
    }
    assert!(bench.machine.news().contains(&ReconcileEvent::Contested));
}

#[test]
fn server_that_refuses_queries_withdraws_the_confirmation() {
    let mut bench = Bench::steady();
    let denied = Failure::Denied("b:53 answered REFUSED".to_owned());
    bench.observes(Observed { unread: Some(denied.clone()), ..seen(5, true) });
    assert_eq!((bench.machine.status().state, bench.confirmed()), (State::Failed(denied), None));
}
