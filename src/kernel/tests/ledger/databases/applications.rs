//! Tests of a group with a database, files and processes: each store's loss, the planned stop, and a drill's journey.

use biplane_kernel::drill::{self, DrillKind, FaultRequest};
use biplane_kernel::lease::{OrderWish, Store, StoreReport};
use biplane_kernel::switchover::{HoldStage, HookProgram};
use biplane_model::{DrillId, Verdict};
use serde_json::json;

use super::*;

const A_MINUTE: MaxLoss = MaxLoss::AtMost(Duration::from_secs(60));

impl TestLedger {
    /// Returns a ledger whose standby has the database up to 90, and copy 7 of the files.
    fn application() -> Self {
        let mut cluster = with_database(Rejoin::Ask);
        let shop = cluster.groups.get_mut(&group("shop")).unwrap();
        shop.hooks.journey =
            Some(HookProgram { program: vec!["/journey".to_owned()], timeout: secs(1) });
        let database = shop.database.as_mut().unwrap();
        let files =
            Database { engine: EngineKind::Files, max_loss: A_MINUTE, ..(**database).clone() };
        database.others.insert(service("files"), Store::of(&files));
        let mut book = Self::empty();
        book.log(vec![Command::Raise { ruleset: 14 }]);
        book.log(vec![Command::Configure(Box::new(cluster))]);
        for at in ["east", "west"] {
            book.register(&holder(at, 1), at, "shop");
        }
        book.all_report("web=uu stats=uu");
        book.tell_with_files(server("west", DatabaseRole::Standby, 90), 7);
        book.tell_with_files(primary(Some(FIVE_SECONDS), 250), 8);
        book
    }

    /// Returns a report in which the files have the database's role, and are at this copy.
    fn files_command(&mut self, report: DatabaseReport, copy: u64) -> Command {
        let mut files =
            StoreReport::new(DatabaseState { position: Some(copy), ..report.state.clone() }, None);
        let progress = json!({ "max_loss": A_MINUTE, "history": "first", "position": 7, "lag_ms": 900, "age_ms": 900 });
        files.progress =
            report.replication.as_ref().map(|_| serde_json::from_value(progress).unwrap());
        let all = [
            (service("web"), StoreReport::new(report.state.clone(), None)),
            (service("files"), files),
        ];
        let mut command = self.report_command(report);
        if let Command::Database { stores, .. } = &mut command {
            stores.extend(all);
        }
        command
    }

    fn tell_with_files(&mut self, report: DatabaseReport, copy: u64) {
        let command = self.files_command(report, copy);
        assert_eq!(self.settle(command), Outcome::Leases { refused: BTreeMap::new() });
    }

    /// Returns whether the ledger takes a question.
    fn ask_files(&mut self, question: serde_json::Value) -> bool {
        self.counter += 1;
        let wish = OrderWish::Files(serde_json::from_value(question).unwrap());
        let (request, by, reason) = (key(1, self.counter), "ann".to_owned(), String::new());
        self.settle(Command::Order { request, by, group: group("shop"), wish, reason })
            == Outcome::Done {}
    }

    fn files_order(&self) -> Option<u64> {
        Some(testing::database_entry(&self.ledger, &group("shop"))?.files_order?.index)
    }

    fn answer_from_west(&mut self, index: u64, state: &str) {
        let mut command = self.files_command(server("west", DatabaseRole::Standby, 90), 7);
        if let Command::Database { stores, .. } = &mut command {
            let reply = json!({ "index": index, "answer": { "state": state } });
            stores.get_mut(&service("files")).unwrap().reply =
                serde_json::from_value(reply).unwrap();
        }
        self.settle(command);
    }

    fn processes_command(&mut self, state: &str, answers: Option<u64>) -> Command {
        let mut command = self.started_command(&holder("east", 1), "east", 1);
        let epoch = Epoch { generation: 1, counter: 1 };
        let report = json!({
            "seq": self.counter, "plane": "east", "epoch": epoch, "state": state, "answers": answers,
            "start_within_ms": 45_000, "stop_within_ms": 45_000,
        });
        if let Command::Started { processes, .. } = &mut command {
            processes.insert(group("shop"), serde_json::from_value(report).unwrap());
        }
        command
    }

    fn tell_processes(&mut self, state: &str, answers: Option<u64>) {
        let command = self.processes_command(state, answers);
        assert_eq!(self.settle(command), Outcome::Leases { refused: BTreeMap::new() });
    }

    fn start_drill(&mut self) -> DrillId {
        self.counter += 1;
        let command = DrillCommand {
            fault: FaultRequest::default(),
            request: key(1, self.counter),
            by: "ann".to_owned(),
            kind: DrillKind::Switch,
            group: group("shop"),
            goal_ms: None,
            stay_ms: 0,
            overrides: BTreeSet::new(),
            reason: String::new(),
        };
        let Outcome::Drill(id) = self.settle(Command::Drill(command)) else { panic!("a drill") };
        id
    }
}

pub(in super::super) fn story_of_applications(mut each: impl FnMut(&str, Vec<u8>)) {
    let mut book = TestLedger::application();
    let drill = book.start_drill();
    let commands = [
        ("database-with-stores", book.files_command(primary(Some(FIVE_SECONDS), 250), 9)),
        ("started-with-processes", book.processes_command("running", None)),
        ("journey-called", Command::JourneyCalled { drill, passed: 0, failure: None }),
    ];
    for (file, command) in commands {
        let bytes = golden(&format!("{file}.json"), &book.entry(vec![command]));
        each(file, bytes.clone());
        book.ledger.apply(book.ledger.index() + 1, 1, &bytes);
    }
    assert_eq!(book.ledger.drills().kept[&drill].journey.as_ref().unwrap().passed, 1);
    assert_eq!(Ledger::from_bytes(&book.ledger.to_bytes()), Ok(book.ledger));
}

#[test]
fn planned_move_waits_for_the_last_copy_of_the_files() {
    let mut book = TestLedger::application();
    let (id, fence) = book.fence_east(Kind::Planned);
    let after = |at, role| DatabaseReport { fence: Some(fence), ..server(at, role, 120) };
    book.tell_with_files(after("east", DatabaseRole::Stopped), 9);
    book.tell_with_files(after("west", DatabaseRole::Standby), 8);
    assert!(!book.promotes(id, fence), "only the database is complete");
    book.tell_with_files(after("west", DatabaseRole::Standby), 9);
    assert!(book.promotes(id, fence));
}

#[test]
fn failover_bounds_each_store_and_needs_the_files_that_were_guaranteed() {
    let mut book = TestLedger::application();
    let (id, fence) = book.fence_east(Kind::Forced);
    let standby =
        DatabaseReport { fence: Some(fence), ..server("west", DatabaseRole::Standby, 95) };
    book.tell_with_files(standby.clone(), 6);
    assert!(!book.promotes(id, fence), "the standby has lost a copy");
    book.tell_with_files(standby, 7);
    assert!(book.promotes(id, fence));
    let data = book.ledger.switchovers()[&id].handover.data.clone().unwrap();
    let bounds = ["web", "files"].map(|it| data.stores[&service(it)].bound);
    assert_eq!((data.bound, bounds), (Some(A_MINUTE), [Some(FIVE_SECONDS), Some(A_MINUTE)]));
}

#[test]
fn users_of_a_cancelled_move_wait_until_the_processes_run_again() {
    let mut book = TestLedger::application();
    book.tell_processes("running", None);
    let Outcome::Switchover(id, _) = book.switch(Kind::Planned, "shop", "west") else {
        panic!("accepted")
    };
    book.log(vec![Command::HoldUsers { switchover: id, stage: HoldStage::Stop }]);
    let order = |book: &TestLedger| book.ledger.lease_entries()[&group("shop")].processes.unwrap();
    let awaited = order(&book).awaited_by;
    assert!(order(&book).stop && awaited.is_some());
    book.tell_processes("stop-failed", awaited);
    book.step(id, Event::Abandon, None);
    assert_eq!((book.state(id), order(&book).stop), (State::Undone, false));
    book.tell_processes("starting", awaited);
    assert_eq!(book.ledger.holds_for_moves()[&group("shop")].for_ms, 60_000);
    book.tell_processes("running", awaited);
    assert!(book.ledger.holds_for_moves().is_empty());
}

#[test]
fn journey_that_fails_before_the_move_moves_nothing() {
    let mut book = TestLedger::application();
    let drill = book.start_drill();
    // A new leader may repeat a call.
    for failure in [None, Some(Reason::from("repeated"))] {
        book.log(vec![Command::JourneyCalled { drill, passed: 0, failure }]);
    }
    assert_eq!(book.ledger.drills().kept[&drill].state, drill::State::Leaving);
    book.log(vec![Command::JourneyCalled { drill, passed: 1, failure: Some(Reason::from("404")) }]);
    assert_eq!(
        (book.ledger.drills().kept[&drill].verdict, book.last("shop")),
        (Some(Verdict::Failed), None)
    );
    assert!(
        book.ledger.groups()[&group("shop")].failed_drill.is_none(),
        "the standby was not tried"
    );
}

fn question(action: &str, store: &str) -> serde_json::Value {
    json!({ "id": 1, "store": store, "plane": "west", "request": { "action": action } })
}

#[test]
fn question_about_files_lasts_while_its_agent_works_and_keeps_others_out() {
    let mut book = TestLedger::application();
    book.log(vec![Command::Raise { ruleset: 15 }]);
    assert!(!book.ask_files(question("list", "web")));
    assert!(book.ask_files(question("roll-back", "files")));
    let index = book.files_order().unwrap();
    for _ in 0..3 {
        book.pass(secs(20));
        book.answer_from_west(index, "working");
    }
    book.answer_from_west(index - 1, "done");
    assert!(book.files_order() == Some(index) && !book.ask_files(question("list", "files")));
    assert_eq!(Ledger::from_bytes(&book.ledger.to_bytes()).as_ref(), Ok(&book.ledger));
    book.answer_from_west(index, "done");
    assert!(book.files_order().is_none() && book.ask_files(question("list", "files")));
}

#[test]
fn question_about_files_lapses_and_an_older_ruleset_takes_none() {
    let mut book = TestLedger::application();
    let wish = OrderWish::Files(serde_json::from_value(question("roll-back", "files")).unwrap());
    let (by, reason) = ("ann".to_owned(), String::new());
    book.log(vec![Command::Order { request: key(1, 900), by, group: group("shop"), wish, reason }]);
    assert_eq!(book.files_order(), None);
    book.log(vec![Command::Raise { ruleset: 15 }]);
    assert!(book.ask_files(question("roll-back", "files")));
    book.pass(secs(30));
    assert_eq!(book.files_order(), None);
}

#[test]
fn users_wait_under_one_hold_while_a_store_pauses_the_processes() {
    let mut book = TestLedger::application();
    let mut tell = |ruleset, state, holds_users| {
        book.log(vec![Command::Raise { ruleset }]);
        let mut command = book.processes_command(state, None);
        if let Command::Started { processes, .. } = &mut command {
            processes.values_mut().for_each(|it| it.holds_users = holds_users);
        }
        book.settle(command);
        assert_eq!(Ledger::from_bytes(&book.ledger.to_bytes()).as_ref(), Ok(&book.ledger));
        testing::hold_for_pause(&book.ledger, &group("shop"))
    };
    assert_eq!(tell(14, "running", true), None);
    let first = tell(15, "running", true).unwrap();
    assert_eq!(tell(15, "stopped", true), Some(first));
    assert_eq!(tell(15, "running", false), None);
    assert!(tell(15, "running", true).unwrap().id > first.id);
}
