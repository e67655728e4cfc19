//! Only a primary that is seen to write ahead of its standby withdraws its guarantee.

use super::*;

const TEN_SECONDS: MaxLoss = MaxLoss::AtMost(ms(10_000));

/// Returns a standby that has just been promoted under a lease with a bound, and has nobody to follow it.
fn promoted() -> Host {
    let mut host = Host::new("west", DatabaseRole::Standby, TEN_SECONDS);
    (host.replicates, host.received) = (false, 0);
    host.entry.database.as_mut().unwrap().has_first_bound = true;
    host.activate();
    host.pass(500);
    assert!(host.writes());
    host
}

#[test]
fn primary_that_hangs_keeps_its_guarantee_and_is_stopped_in_time() {
    let mut host = Host::primary(TEN_SECONDS);
    host.server.role = DatabaseRole::Unresponsive;
    host.pass(8_000);
    assert_eq!((host.guarantee(), &host.ran[..]), (Some(TEN_SECONDS), &[][..]));
    host.pass(2_000);
    assert_eq!((host.guarantee(), &host.ran[..]), (Some(TEN_SECONDS), &[HookKind::Fence][..]));
}

#[test]
fn primary_that_cannot_be_read_but_works_is_not_stopped() {
    for role in [DatabaseRole::Unresponsive, DatabaseRole::Unknown] {
        let mut host = Host::primary(TEN_SECONDS);
        host.server.role = role;
        for _ in 0..40 {
            // A busy server writes. One that refuses its agent's password may be idle.
            let writes = u64::from(role == DatabaseRole::Unresponsive);
            host.server.position = host.server.position.map(|it| it + writes);
            host.pass(300);
        }
        assert_eq!((host.guarantee(), &host.ran[..]), (None, &[][..]), "{role}");
    }
}

#[test]
fn standby_that_confirms_to_the_primary_keeps_the_guarantee_without_its_agent() {
    let mut host = Host::primary(TEN_SECONDS);
    host.peer_answers = false;
    for _ in 0..200 {
        host.local.confirmed = host.server.position;
        host.pass(200);
        assert_eq!(host.guarantee(), Some(TEN_SECONDS));
    }
    assert!(host.logged.as_ref().unwrap().state.concern(ConcernKind::Warning).is_some());
    host.pass(6_000);
    assert_eq!((host.writes(), host.guarantee()), (true, None));
}

#[test]
fn new_primary_goes_on_alone_once_its_withdrawal_is_logged() {
    let mut host = promoted();
    assert_eq!(host.guarantee(), Some(TEN_SECONDS));
    host.pass(20_000);
    assert_eq!((host.writes(), host.guarantee()), (true, None));
}

#[test]
fn new_primary_stops_within_max_loss_if_its_withdrawal_is_not_logged() {
    let mut host = promoted();
    host.log_accepts = false;
    host.pass(7_000);
    assert!(host.writes());
    host.pass(2_000);
    assert!(!host.writes());
}

/// Returns a primary whose standby's site is lost, and that may run alone.
fn without_standby() -> Host {
    let mut host = Host::primary(TEN_SECONDS);
    host.entry.database.as_mut().unwrap().may_run_alone = true;
    host.put(AgentInput::Followed([(shop(), host.entry.clone())].into()));
    host.peer_answers = false;
    host
}

#[test]
fn primary_outlasts_its_lease_only_after_its_withdrawal_is_logged() {
    for (logged_for, writes) in [(2_000, false), (8_000, true)] {
        let mut host = without_standby();
        host.pass(logged_for);
        host.lose_controllers();
        host.pass(60_000);
        assert_eq!(host.writes(), writes);
        host.restart(host.agent.lease_record(&shop()));
        host.pass(60_000);
        assert_eq!(host.writes(), writes);
    }
}

#[test]
fn lone_primary_needs_its_lease_again_with_a_new_guarantee_and_obeys_a_fence() {
    let mut host = without_standby();
    host.pass(8_000);
    host.peer_answers = true;
    host.pass(2_000);
    assert_eq!(host.guarantee(), Some(TEN_SECONDS));
    host.peer_answers = false;
    host.lose_controllers();
    host.pass(5_000);
    assert!(!host.writes());

    let mut host = without_standby();
    host.pass(8_000);
    host.lose_controllers();
    host.pass(60_000);
    (host.entry.plane, host.entry.fence) =
        (None, Some(FenceEntry { index: 9, plane: plane("east") }));
    host.put(AgentInput::Followed([(shop(), host.entry.clone())].into()));
    assert!(!host.writes());
}

/// Returns a standby that has just been promoted with `max_loss = "none"`, and that no server follows.
fn promoted_without_loss() -> Host {
    let mut host = Host::new("west", DatabaseRole::Standby, MaxLoss::None);
    (host.replicates, host.peer_answers) = (false, false);
    host.entry.database.as_mut().unwrap().has_first_bound = true;
    (host.log_accepts, host.local.can_begin_synchronous) = (false, true);
    host.activate();
    host.pass(500);
    assert!(host.writes() && host.server.synchronous);
    host
}

#[test]
fn first_commits_wait_for_an_old_primary_that_follows() {
    let mut host = promoted_without_loss();
    (host.replicates, host.peer_answers, host.log_accepts) = (true, true, true);
    host.pass(5_000);
    assert_eq!((host.guarantee(), host.server.synchronous), (Some(MaxLoss::None), true));
    assert!(!host.ran.contains(&HookKind::Asynchronous), "{:?}", host.ran);
}

#[test]
fn first_commits_wait_until_the_log_has_the_withdrawal() {
    let mut host = promoted_without_loss();
    host.pass(20_000);
    assert!(host.writes() && host.server.synchronous);
    host.log_accepts = true;
    host.pass(600);
    assert_eq!((host.guarantee(), host.server.synchronous), (None, false));
}
