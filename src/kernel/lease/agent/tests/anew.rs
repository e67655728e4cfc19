//! A lease that begins while the agent runs: what there was before knows nothing of it.

use super::*;

#[test]
fn what_others_started_while_there_was_no_lease_is_stopped_before_a_seat_is_taken() {
    let mut bench = Bench::acting();
    bench.fence();
    bench.follow();
    bench.hook(HookKind::Deactivate, true);
    // The group is shared, and its services are started by somebody else.
    bench.put(AgentInput::Followed(BTreeMap::new()));
    bench.pass(2_000);
    assert_eq!(bench.running, None);
    bench.tenure =
        GroupLease::new(plane("east"), epoch(60), *bench.tenure.terms()).beginning(60, epoch(60));
    bench.follow();
    assert!(matches!(bench.running, Some((HookKind::Fence, None, _))), "{:?}", bench.running);
    assert_eq!(bench.tenure.seats().len(), 0);
    bench.hook(HookKind::Fence, true);
    bench.hook(HookKind::Activate, true);
    assert_eq!(bench.tenure.acting(&plane("east"), epoch(60)), (1, 1));
    // One lease follows another while it hears nothing: the same.
    bench.fence();
    bench.follow();
    bench.hook(HookKind::Deactivate, true);
    bench.tenure =
        GroupLease::new(plane("east"), epoch(90), *bench.tenure.terms()).beginning(90, epoch(90));
    bench.follow();
    bench.pass(600);
    assert!(matches!(bench.running, Some((HookKind::Fence, None, _))), "{:?}", bench.running);
}
