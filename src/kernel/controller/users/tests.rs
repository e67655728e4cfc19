//! Tests that the outage of a needed group is not charged to the planes of the group that needs it.

use std::time::Duration;

use biplane_model::{Incarnation, MemberId, StatePair};
use serde_json::json;

use crate::controller::tests::fixture::*;
use crate::ledger::Command;
use crate::policy::FlapLimit;
use crate::served::ServedReport;
use crate::switchover::{Kind, State};

#[test]
fn check_that_fails_while_the_needed_group_moves_is_no_flap() {
    for is_moving in [false, true] {
        let mut cluster = app_needs_shop();
        cluster.groups.get_mut(&app()).unwrap().policy.flap_limit =
            Some(FlapLimit { downs: 1, window: Duration::from_secs(600) });
        let mut f = Fixture::new(cluster);
        f.register();
        if is_moving {
            f.switch(Kind::Planned, State::Fencing);
        }
        for state in [Up, Down] {
            for observer in [1, 2, 3].map(MemberId) {
                let (incarnation, seq) = (Incarnation(1), f.cx.ledger.index());
                let states = [(web(), StatePair([Up; 2])), (api(), StatePair([state; 2]))].into();
                f.log(Command::Report { observer, incarnation, seq, isolated: false, states });
            }
        }
        assert_eq!(f.cx.ledger.unstable(&app(), &plane("west")), !is_moving);
    }
}

#[test]
fn only_a_recent_planned_move_of_the_needed_group_explains_failed_checks() {
    for kind in [Kind::Planned, Kind::Forced] {
        let mut f = Fixture::new(app_needs_shop());
        let is_paused = |f: &Fixture| f.cx.ledger.is_paused_as_planned(&app(), f.cx.wall_now());
        f.register();
        f.switch(kind, State::Fencing);
        f.pass(Duration::from_secs(10));
        assert_eq!(is_paused(&f), kind == Kind::Planned);
        f.pass(Duration::from_secs(10));
        assert!(!is_paused(&f), "a move that hangs must not silence the alarm");
    }
}

#[test]
fn failures_count_against_a_plane_only_if_they_outlast_the_outage_of_the_needed_group() {
    for (fail_until, has_recovered) in [(32, true), (40, false)] {
        let (mut f, mut report) = (Fixture::new(app_needs_shop()), ServedReport::default());
        f.report([Down, Down]);
        for second in 0..60 {
            f.pass(Duration::from_secs(1));
            if second == 30 {
                f.report([Up, Up]);
            }
            report.totals.users.requests += 1;
            report.totals.users.failed += u64::from(second < fail_until);
            let records =
                json!({ "gateway": "front", "incarnation": 1, "groups": { "app": report } });
            f.soft.served.on_records(&f.cx, serde_json::from_value(records).unwrap());
        }
        assert_eq!(f.soft.served.has_recovered_with_needed(&f.cx.ledger, &app()), has_recovered);
    }
}
