//! Tests which injected faults justify an automatic switchover.

use super::blame::*;

#[test]
fn only_recent_outage_of_source_plane_justifies_failover() {
    let mut harm = InjectedFaults::default();
    harm.plane_out(0, 10_000);
    harm.plane_back(0, 12_000);
    assert!(harm.justifies_failover(0, 11_000));
    assert!(harm.justifies_failover(0, 16_500));
    assert!(!harm.justifies_failover(0, 9_000), "before the outage");
    assert!(!harm.justifies_failover(0, 18_000), "long after it");
    assert!(!harm.justifies_failover(1, 11_000), "the other plane");
}

#[test]
fn failover_is_justified_by_two_cut_off_nodes_but_not_one() {
    let mut harm = InjectedFaults::default();
    harm.way_cut(0, 1, 1_000);
    assert!(!harm.justifies_failover(1, 3_000));
    harm.way_cut(2, 1, 2_000);
    assert!(harm.justifies_failover(1, 3_000));
    assert!(!harm.justifies_failover(0, 3_000));
    harm.way_free(2, 1, 4_000);
    harm.way_free(0, 1, 5_000);
    assert!(harm.justifies_failover(1, 9_000));
    assert!(!harm.justifies_failover(1, 12_000));
    // Two cuts that do not overlap justify nothing.
    let mut turns = InjectedFaults::default();
    turns.way_cut(0, 0, 1_000);
    turns.way_free(0, 0, 2_000);
    turns.way_cut(1, 0, 4_000);
    assert!(!turns.justifies_failover(0, 6_000));
}

#[test]
fn slow_disk_excuses_a_late_failover_but_not_one_from_a_healthy_plane() {
    let mut faults = InjectedFaults::default();
    faults.plane_out(0, 1_000);
    faults.plane_back(0, 5_000);
    assert!(!faults.justifies_failover(0, 14_000));
    faults.disk_slow(1_000..14_000, 1_000);
    assert!(faults.justifies_failover(0, 14_000) && !faults.justifies_failover(1, 14_000));
}
