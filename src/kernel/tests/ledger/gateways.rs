//! Tests of removing a gateway, and of the `Outrank` command. That command raises a route's epoch
//! when a gateway follows a newer epoch than any in the log.

use biplane_model::GatewayName;

use super::golden::golden;
use super::*;

fn edge() -> GatewayName {
    GatewayName::new("edge-1").expect("a good name")
}

fn watched() -> TestLedger {
    let mut book = TestLedger::with(cluster());
    book.log(vec![Command::Raise { ruleset: 8 }]);
    book.all_report("web=uu imap=uu");
    book
}

fn remove_gateway(book: &mut TestLedger) -> Command {
    book.counter += 1;
    let request = key(1, book.counter);
    let by = "ann".to_owned();
    Command::RemoveGateway { request, by, name: edge(), reason: "sold".to_owned() }
}

fn above(epoch: Epoch, by: u64) -> Command {
    Command::Outrank { group: group("shop"), above: Epoch { counter: epoch.counter + by, ..epoch } }
}

#[test]
fn removing_gateway_clears_its_alarms() {
    let mut book = watched();
    let raised = vec![
        condition(AlarmKind::GatewayLost, "edge-1"),
        condition(AlarmKind::Ahead, "edge-1"),
        condition(AlarmKind::GatewayLost, "edge-2"),
    ];
    book.log(vec![Command::Alarms { raised, cleared: Vec::new() }]);
    let remove = remove_gateway(&mut book);
    assert_eq!(book.settle(remove), Outcome::Done {});
    let open: Vec<String> =
        book.ledger.alarms_kept().open.values().map(|a| a.condition.subject.clone()).collect();
    assert_eq!(open, ["edge-2"]);
    let event =
        book.ledger.events().kept.iter().any(|e| e.text == "gateway edge-1 removed by ann: sold");
    assert!(event, "{:?}", book.ledger.events());
}

#[test]
fn outrank_command_raises_epoch_above_that_of_gateway_and_keeps_plane() {
    let mut book = watched();
    let before = book.epoch("shop");
    let serial = book.ledger.serials().clone();
    let applied = book.log(vec![above(before, 4)]);
    assert_eq!(refused(&applied), Vec::<&RefusalReason>::new());
    assert_eq!(book.epoch("shop").counter, before.counter + 5);
    assert_eq!(book.on("shop"), "east");
    assert_ne!(*book.ledger.serials(), serial, "the epoch stands in the zone");
    let applied = book.log(vec![above(before, 4)]);
    assert_eq!(refused(&applied).len(), 1, "it is above that already");
}

#[test]
fn raising_epoch_is_refused_beyond_limit_during_switchover_or_when_unhealthy() {
    let most = limits::EPOCHS_RAISED;
    let mut book = watched();
    let epoch = book.epoch("shop");
    assert_eq!(refused(&book.clone().log(vec![above(epoch, most)])).len(), 0);
    assert_eq!(refused(&book.log(vec![above(epoch, most + 1)])).len(), 1);
    let mut moving = book.clone();
    let switch = moving.switch_command(Kind::Planned, "shop", "west");
    moving.log(vec![Command::Switch(switch)]);
    assert_eq!(refused(&moving.log(vec![above(epoch, 4)])).len(), 1);
    book.all_report("web=du");
    assert_eq!(refused(&book.log(vec![above(epoch, 4)])).len(), 1);
}

#[test]
fn older_ruleset_refuses_removing_a_gateway_and_raising_the_epoch() {
    let mut book = TestLedger::with(cluster());
    book.log(vec![Command::Raise { ruleset: 7 }]);
    book.all_report("web=uu imap=uu");
    let remove = remove_gateway(&mut book);
    let raise = above(book.epoch("shop"), 4);
    let digest =
        |book: &TestLedger| (book.ledger.routes().clone(), book.ledger.events().kept.len());
    let before = digest(&book);
    assert_eq!(refused(&book.log(vec![remove, raise])).len(), 2);
    assert_eq!(digest(&book), before);
}

pub(super) fn story_of_gateways(mut each: impl FnMut(&str, Vec<u8>)) {
    let mut book = watched();
    let raise = above(book.epoch("shop"), 4);
    let remove = remove_gateway(&mut book);
    for (name, command) in [("remove-gateway", remove), ("outrank", raise)] {
        let bytes = golden(&format!("{name}.json"), &book.entry(vec![command]));
        each(name, bytes.clone());
        assert_eq!(refused(&book.log_bytes(&bytes)), Vec::<&RefusalReason>::new(), "{name}");
    }
}
