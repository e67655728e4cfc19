//! Tests of replacing a controller and of changing its address.

use biplane_model::{Address, SiteName};

use super::*;

const OLD: MemberId = MemberId(3);

/// A test ledger with helpers for membership requests.
struct MemberBook(TestLedger);

impl std::ops::Deref for MemberBook {
    type Target = TestLedger;

    fn deref(&self) -> &TestLedger {
        &self.0
    }
}

impl std::ops::DerefMut for MemberBook {
    fn deref_mut(&mut self) -> &mut TestLedger {
        &mut self.0
    }
}

impl MemberBook {
    /// Returns a ledger under ruleset 9 in which controllers 1 and 2 have sent a health report, and
    /// controller 3 never has.
    fn without_three() -> Self {
        let mut book = TestLedger::new();
        book.forms.stop();
        book.log(vec![Command::Raise { ruleset: 9 }]);
        for observer in [1, 2] {
            book.report(observer, "");
        }
        Self(book)
    }

    fn wish(&mut self, operation: MemberWish) -> Command {
        self.counter += 1;
        let request = key(1, self.counter);
        let by = "ann".to_owned();
        let reason = "disk".to_owned();
        Command::Members(MemberCommand::Request { request, by, reason, wish: operation })
    }

    /// Returns the active configuration with controller 3 modified by `change`.
    fn file(&self, change: impl FnOnce(&mut Member, &mut Cluster)) -> NewFile {
        let mut cluster = self.ledger.config().expect("configured").as_ref().clone();
        let mut controller = cluster.members.remove(&OLD).expect("member 3");
        change(&mut controller, &mut cluster);
        cluster.members.insert(controller.id, controller);
        NewFile {
            base: self.ledger.config_version(),
            text: "new".to_owned(),
            cluster: Box::new(cluster),
        }
    }

    fn replace(&mut self, change: impl FnOnce(&mut Member, &mut Cluster)) -> Command {
        self.wish(MemberWish::Replace {
            file: self.file(change),
            hold: false,
            living: false,
            accept_site: false,
        })
    }

    fn plan(&mut self, id: u64) -> u64 {
        let command = self.replace(|new, _| new.id = MemberId(id));
        assert_eq!(self.settle(command), Outcome::Done {});
        self.ledger.index()
    }

    /// Logs a step of the replacement and returns whether it was accepted.
    fn step(&mut self, plan: u64, step: Transition) -> bool {
        refused(&self.log(vec![Command::Members(MemberCommand::Step { plan, step })])).is_empty()
    }

    fn refuses(&mut self, command: Command, kind: &str) {
        let outcome = self.settle(command);
        let is = matches!(&outcome, Outcome::Refused(RefusalReason::Members(why)) if why.kind() == Some(kind));
        assert!(is, "{kind}: {outcome:?}");
    }

    fn membership(&self) -> String {
        self.ledger.members().membership(self.ledger.config().expect("configured")).to_string()
    }
}

#[test]
fn replacement_transfers_health_vote_only_at_last_step() {
    let mut book = MemberBook::without_three();
    let plan = book.plan(4);
    assert!(!book.step(plan, Transition::Enter) && !book.step(plan + 1, Transition::Admit));
    for (step, controllers) in [
        (Transition::Admit, "voters {1, 2, 3} and learners {4}"),
        (Transition::Enter, "voters {1, 2, 4} and outgoing voters {1, 2, 3}"),
    ] {
        assert!(book.step(plan, step) && !book.step(plan, step));
        assert_eq!(book.membership(), controllers);
        assert!(
            refused(&book.report(3, "")).is_empty() && !refused(&book.report(4, "")).is_empty()
        );
    }
    let cancel = book.wish(MemberWish::Cancel {});
    book.refuses(cancel, "replacement_past_return");
    let round = book.ask("shop");
    assert!(book.step(plan, Transition::Leave));
    assert_eq!(book.membership(), "voters {1, 2, 4}");
    assert!(!refused(&book.report(3, "")).is_empty() && refused(&book.report(4, "")).is_empty());
    assert!(
        book.ledger.open_questions().all(|(id, _)| id != round),
        "old and new ballots never add up"
    );
    assert_eq!(book.ledger.configs()[&2].text, "new");
    assert!(!book.ledger.members().retired[&OLD].released);
    assert_eq!(Ledger::from_bytes(&book.ledger.pack()), Ok(book.ledger.clone()));
}

#[test]
fn cancelled_replacement_retires_id_and_refuses_pending_step() {
    let mut book = MemberBook::without_three();
    let plan = book.plan(4);
    assert!(book.step(plan, Transition::Admit));
    let second = book.replace(|new, _| new.id = MemberId(5));
    book.refuses(second, "replacement_under_way");
    assert!(matches!(book.configure(wider()), Outcome::Refused(RefusalReason::Members(_))));
    let cancel = book.wish(MemberWish::Cancel {});
    assert_eq!(book.settle(cancel), Outcome::Done {});
    assert!(!book.step(plan, Transition::Enter) && book.step(plan, Transition::Dismiss));
    assert_eq!(book.membership(), "voters {1, 2, 3}");
    for id in 5..=5 + limits::RETIRED_KEPT as u64 {
        book.plan(id);
        let cancel = book.wish(MemberWish::Cancel {});
        book.settle(cancel);
    }
    assert_eq!(book.ledger.members().retired.len(), limits::RETIRED_KEPT);
    let again = book.replace(|new, _| new.id = MemberId(4));
    book.refuses(again, "member_id_used");
}

#[test]
fn replacement_that_would_weaken_the_cluster_is_refused() {
    let mut book = MemberBook::without_three();
    let same = book.replace(|_, _| {});
    book.refuses(same, "not_one_controller");
    let more = book.replace(|new, cluster| {
        new.id = MemberId(4);
        cluster.timing.request_timeout *= 2;
    });
    book.refuses(more, "not_one_controller");
    let crowded = book.replace(|new, _| {
        (new.id, new.site) = (MemberId(4), SiteName::new("east").expect("a name"))
    });
    book.refuses(crowded, "site_shared");
    book.report(3, "");
    let living = book.replace(|new, _| new.id = MemberId(4));
    book.refuses(living, "controller_still_answers");
    let incarnation = book.ledger.observers()[&MemberId(2)].incarnation;
    book.log(vec![Command::ObserverLost { observer: MemberId(2), incarnation }]);
    let wrong = book.replace(|new, _| new.id = MemberId(4));
    book.refuses(wrong, "others_no_majority");
    assert_eq!(book.ledger.members(), &Members::default());
}

#[test]
fn logged_address_of_moved_controller_overrides_local_file() {
    let mut book = MemberBook::without_three();
    let address = |text: &str| Address::try_from(text.to_owned()).expect("an address");
    let own =
        book.file(|controller, _| controller.member_address = address("own.example.com:1")).cluster;
    let reached = |book: &MemberBook| {
        Roster { ledger: &book.ledger, file: &own }.get(OLD).map(|it| it.member_address.to_string())
    };
    assert_eq!(reached(&book).as_deref(), Some("own.example.com:1"));
    let file = book.file(|controller, _| controller.site = SiteName::new("far").expect("a name"));
    let other = book.wish(MemberWish::Move { file, member: OLD });
    book.refuses(other, "not_only_addresses");
    let file = book.file(|controller, _| controller.member_address = address("new.example.com:2"));
    let moves = book.wish(MemberWish::Move { file, member: OLD });
    assert_eq!(book.settle(moves), Outcome::Done {});
    assert_eq!(reached(&book).as_deref(), Some("new.example.com:2"));
}

#[test]
fn local_file_gives_no_address_for_an_id_that_it_gives_to_another_controller() {
    let book = MemberBook::without_three();
    let file =
        book.file(|controller, _| controller.name = MemberName::new("other").expect("a name"));
    let roster = Roster { ledger: &book.ledger, file: &file.cluster };
    assert_eq!(roster.get(OLD).map(|it| it.name.as_str()), Some("third"));
}

#[test]
fn move_of_a_controller_is_an_event_and_is_forgotten_with_its_replacement() {
    let mut book = MemberBook::without_three();
    let address = Address::try_from("new.example.com:2".to_owned()).expect("an address");
    let file = book.file(|controller, _| controller.member_address = address);
    let moves = book.wish(MemberWish::Move { file, member: OLD });
    book.settle(moves);
    assert!(book.has_event("controller_moved"));
    let plan = book.plan(4);
    for step in [Transition::Admit, Transition::Enter, Transition::Leave] {
        assert!(book.step(plan, step));
    }
    assert!(book.ledger.members().moved.is_empty());
}

#[test]
fn learner_has_an_address_and_its_promotion_is_an_event() {
    let mut book = MemberBook::without_three();
    let plan = book.plan(4);
    assert!(book.step(plan, Transition::Admit));
    let roster = Roster { ledger: &book.ledger, file: &cluster() };
    assert_eq!([4, 5].map(|id| roster.get(MemberId(id)).is_some()), [true, false]);
    let promote = book.wish(MemberWish::Promote {});
    book.settle(promote);
    assert!(book.has_event("replacement_promoted"));
}

pub(super) fn story_of_members(mut each: impl FnMut(&str, Vec<u8>)) {
    let mut book = MemberBook::without_three();
    let plan = book.ledger.index() + 1;
    let step = |step| Command::Members(MemberCommand::Step { plan, step });
    let request = key(2, 1);
    let by = "ann".to_owned();
    let lost = BTreeSet::new();
    let upgrade = UpgradeCommand { request, by, ruleset: 9, lost };
    let story = [
        ("members-replace", book.replace(|new, _| new.id = MemberId(4))),
        ("members-admit", step(Transition::Admit)),
        ("members-promote", book.wish(MemberWish::Promote {})),
        ("members-enter", step(Transition::Enter)),
        ("members-leave", step(Transition::Leave)),
        ("members-release", Command::Members(MemberCommand::Release { member: OLD })),
        ("upgrade", Command::Upgrade(upgrade)),
    ];
    for (name, command) in story {
        let bytes = golden::golden(&format!("{name}.json"), &book.entry(vec![command]));
        each(name, bytes.clone());
        assert_eq!(refused(&book.log_bytes(&bytes)), Vec::<&RefusalReason>::new(), "{name}");
    }
    assert!(book.ledger.members().retired[&OLD].released);
}
