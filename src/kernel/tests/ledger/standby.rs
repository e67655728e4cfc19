//! Tests of isolation drills, site drills, and the way back of an evacuation.

use biplane_kernel::drill::{
    AddressFamily, CarriedLoad, Crossing, CutExtent, CutScope, NamedCrossing, PageResult,
    SiteDrill, SiteDrillKind, SiteDrillState, SiteDrillWish, Transport,
};
use biplane_kernel::lease::Proof;
use biplane_model::{DrillId, EvacuationId, HolderName, Verdict};

use super::evacuations::{complete_switchover, evacuate_command, names};
use super::golden::golden;
use super::leases::{give_back, holder};
use super::*;

const FAILS: PageResult = PageResult::Fails { status: Some(500) };
const WORKS: PageResult = PageResult::Works;
const BOTH: [(&str, &str); 2] = [("mail", "imap=uu"), ("shop", "web=uu")];

fn healthy() -> TestLedger {
    healthy_under(13)
}

fn healthy_under(ruleset: u32) -> TestLedger {
    let mut book = TestLedger::empty();
    book.log(vec![Command::Raise { ruleset }, Command::Configure(Box::new(cluster()))]);
    book.pass(secs(60));
    book.all_report("web=uu imap=uu");
    book
}

fn start_command(book: &mut TestLedger, kind: SiteDrillKind) -> Command {
    book.counter += 1;
    let wish = SiteDrillWish { step_ms: 0, stay_ms: 60_000, ..SiteDrillWish::of(kind) };
    Command::SiteDrill(SiteDrillCommand {
        request: key(1, book.counter),
        by: "ann".to_owned(),
        wish,
    })
}

fn start(book: &mut TestLedger, kind: SiteDrillKind) -> DrillId {
    let command = start_command(book, kind);
    let Outcome::Drill(id) = book.settle(command) else { panic!("a drill") };
    id
}

fn newest(book: &TestLedger) -> &SiteDrill {
    book.ledger.site_drills().values().next_back().unwrap()
}

fn tell(book: &mut TestLedger, news: StandbyNews) {
    book.log(vec![Command::Standby(news)]);
}

fn server(port: u16) -> Crossing {
    Crossing { server: ([192, 0, 2, 7], port).into(), protocol: Transport::Tcp }
}

fn cut_made(book: &TestLedger) -> StandbyNews {
    let agents = [HolderName::new("west-1").unwrap()].into();
    StandbyNews::CutMade {
        round: newest(book).cut.unwrap().round,
        agents,
        by_hook: false,
        hosts_without_agent: BTreeSet::new(),
        extent: (book.ledger.ruleset() >= 14).then(|| CutExtent {
            networks: ["192.0.2.0/24".parse().unwrap()].into(),
            proved: [AddressFamily::V4].into(),
        }),
    }
}

/// Confirms the present round, and logs these results for pages of `shop`.
fn round(book: &mut TestLedger, pages: &[(&str, PageResult)]) {
    let (made, round) = (cut_made(book), newest(book).cut.unwrap().round);
    tell(book, made);
    let pages =
        [(group("shop"), pages.iter().map(|(path, it)| ((*path).to_owned(), *it)).collect())]
            .into();
    let crossings = [514, 389]
        .map(|port| NamedCrossing { crossing: server(port), service: String::new() })
        .into();
    tell(book, StandbyNews::Seen { round, pages, crossings });
}

/// Runs an isolation drill in which `/login` needs port 389.
fn find_login(book: &mut TestLedger) {
    start(book, SiteDrillKind::Isolation);
    round(book, &[("/", WORKS), ("/login", FAILS)]);
    book.pass(secs(60));
    while let Some(cut) = newest(book).cut {
        round(
            book,
            &[("/login", if cut.scope == CutScope::Only(server(389)) { FAILS } else { WORKS })],
        );
    }
}

fn open_findings(book: &TestLedger) -> Vec<(String, bool)> {
    let open = book.ledger.proofs(&plane("west")).into_iter().flat_map(|it| &it.open);
    open.map(|it| (it.finding.text.to_string(), it.is_untested)).collect()
}

fn move_both(book: &mut TestLedger) {
    BOTH.into_iter().for_each(|(name, votes)| complete_switchover(book, name, votes));
}

fn served_worse(book: &mut TestLedger, name: &str) {
    let evacuation = book.ledger.last_evacuation().unwrap().id;
    tell(
        book,
        StandbyNews::ServedWorse { evacuation, group: group(name), why: "half fail".into() },
    );
}

fn evacuate_watching(book: &mut TestLedger) -> EvacuationId {
    let command = EvacuateCommand { watch_ms: Some(30_000), ..evacuate_command(book, 10) };
    let Outcome::Evacuation(id) = book.settle(Command::Evacuate(command)) else {
        panic!("an evacuation")
    };
    move_both(book);
    id
}

pub(super) fn story_of_site_drills(mut each: impl FnMut(&str, Vec<u8>)) {
    let mut book = healthy();
    find_login(&mut book);
    let mut log = |book: &mut TestLedger, name: &str, command| {
        let bytes = golden(&format!("{name}.json"), &book.entry(vec![command]));
        each(name, bytes.clone());
        book.ledger.apply(book.ledger.index() + 1, 1, &bytes);
    };
    let command = start_command(&mut book, SiteDrillKind::Isolation);
    log(&mut book, "site-drill", command);
    let command = Command::Standby(cut_made(&book));
    log(&mut book, "standby", command);
    let snapshot = golden("snapshot-13-standby.json", &book.ledger.to_bytes());
    assert_eq!(snapshot, book.ledger.to_bytes());
    assert_eq!(Ledger::from_bytes(&snapshot), Ok(book.ledger));
}

#[test]
fn broken_page_is_named_with_its_server_and_stays_open_until_it_has_passed() {
    let mut book = healthy();
    find_login(&mut book);
    let text = "without east, /login of shop fails on west with status 500; it needs 192.0.2.7:389"
        .to_owned();
    assert_eq!(open_findings(&book), [(text.clone(), false)]);
    assert_eq!(
        (newest(&book).verdict, book.on("shop")),
        (Some(Verdict::Failed), "east".to_owned())
    );
    for (pages, left) in [(&[("/", WORKS)], vec![(text, true)]), (&[("/login", WORKS)], vec![])] {
        start(&mut book, SiteDrillKind::Isolation);
        round(&mut book, pages);
        book.pass(secs(60));
        assert_eq!((newest(&book).verdict, open_findings(&book)), (Some(Verdict::Succeeded), left));
    }
}

#[test]
fn isolation_drill_passes_only_the_groups_of_which_it_has_tested_a_page() {
    let mut book = healthy_under(14);
    for (result, verdict, shown) in
        [(PageResult::Unsure, None, "not verified"), (WORKS, Some(Verdict::Succeeded), "succeeded")]
    {
        start(&mut book, SiteDrillKind::Isolation);
        round(&mut book, &[("/", result)]);
        book.pass(secs(60));
        let drill = newest(&book).shown();
        let verdicts = ["shop", "mail", "later"].map(|it| drill.verdict_for(&group(it)));
        assert_eq!((verdicts, drill.result()), ([verdict, None, None], shown));
        assert!(drill.not_tested[0].starts_with("any page of mail"), "{drill:?}");
    }
}

#[test]
fn server_in_a_family_that_the_cut_lacks_leaves_the_drill_unfinished_until_one_passes() {
    let mut book = healthy_under(14);
    let unfinished =
        |book: &TestLedger| book.ledger.proofs(&plane("west")).unwrap().unfinished.len();
    start(&mut book, SiteDrillKind::Isolation);
    round(&mut book, &[("/", WORKS)]);
    let crossing = Crossing { server: "[2001:db8::7]:389".parse().unwrap(), ..server(389) };
    let crossings = vec![NamedCrossing { crossing, service: String::new() }];
    let round_now = newest(&book).cut.unwrap().round;
    tell(&mut book, StandbyNews::Seen { round: round_now, pages: BTreeMap::new(), crossings });
    book.pass(secs(60));
    let drill = newest(&book);
    assert!(drill.why.to_string().starts_with("the cut covers no IPv6 address of east"));
    assert_eq!(
        (drill.verdict, drill.tested(&group("shop")).count()),
        (Some(Verdict::Interrupted), 0)
    );
    assert_eq!(unfinished(&book), 1);
    start(&mut book, SiteDrillKind::Isolation);
    round(&mut book, &[("/", WORKS)]);
    book.pass(secs(60));
    assert_eq!(unfinished(&book), 0);
}

#[test]
fn cut_that_hurts_users_ends_and_leaves_a_finding() {
    let mut book = healthy_under(14);
    let drill = start(&mut book, SiteDrillKind::Isolation);
    round(&mut book, &[]);
    tell(
        &mut book,
        StandbyNews::CutHurts { drill, group: group("shop"), why: "writes fail".into() },
    );
    assert_eq!((newest(&book).cut, open_findings(&book).len()), (None, 1));
    let verdicts = ["shop", "mail"].map(|it| newest(&book).verdict_for(&group(it)));
    assert_eq!(verdicts, [Some(Verdict::Failed), None]);
}

#[test]
fn slow_page_is_a_finding_unless_it_is_slow_without_the_cut_too() {
    let slow = PageResult::Slow { took_ms: 2_000 };
    for (uncut, findings) in [(WORKS, 1), (slow, 0)] {
        let mut book = healthy_under(14);
        start(&mut book, SiteDrillKind::Isolation);
        round(&mut book, &[("/search", slow)]);
        book.pass(secs(60));
        while newest(&book).cut.is_some() {
            round(&mut book, &[("/search", uncut)]);
            book.pass(secs(20));
        }
        assert_eq!(
            (open_findings(&book).len(), newest(&book).tested(&group("shop")).count()),
            (findings, 0)
        );
    }
}

#[test]
fn shorter_drill_does_not_refute_a_failure_that_came_when_a_cache_expired() {
    let mut book = healthy();
    for (stay, result, open) in [(300, FAILS, 1), (60, WORKS, 1), (300, WORKS, 0)] {
        let Command::SiteDrill(mut command) = start_command(&mut book, SiteDrillKind::Isolation)
        else {
            panic!("a drill")
        };
        command.wish.stay_ms = stay * 1_000;
        book.settle(Command::SiteDrill(command));
        round(&mut book, &[("/account", result)]);
        book.pass(secs(stay));
        while newest(&book).cut.is_some() {
            round(&mut book, &[("/account", WORKS)]);
        }
        assert_eq!(open_findings(&book).len(), open, "{stay}");
    }
}

#[test]
fn cut_ends_at_once_on_a_failure_a_freeze_or_a_silent_agent() {
    type Trouble = fn(&mut TestLedger);
    let troubles: [(Trouble, Verdict); 4] = [
        (|book| book.all_report("web=du imap=uu"), Verdict::Interrupted),
        (|book| book.all_report("web=ud imap=uu"), Verdict::Failed),
        (
            |book| {
                book.pass(secs(1));
                let freeze = book.freeze(true);
                book.log(vec![freeze]);
            },
            Verdict::Interrupted,
        ),
        (
            |book| {
                let drill = newest(book).id;
                tell(book, StandbyNews::CutFailed { drill, why: "silent".into() });
            },
            Verdict::Interrupted,
        ),
    ];
    for (trouble, verdict) in troubles {
        let mut book = healthy();
        start(&mut book, SiteDrillKind::Isolation);
        round(&mut book, &[("/", WORKS)]);
        trouble(&mut book);
        let drill = newest(&book);
        assert_eq!(
            (drill.cut, drill.state, drill.verdict),
            (None, SiteDrillState::Ended, Some(verdict)),
            "{drill:?}"
        );
        assert!(book.ledger.proofs(&plane("west")).is_none_or(|it| it.isolated.is_none()));
    }
}

#[test]
fn plane_with_users_is_not_cut_off_and_a_cut_that_nobody_makes_proves_nothing() {
    let mut book = healthy();
    start(&mut book, SiteDrillKind::Isolation);
    book.pass(secs(120));
    assert_eq!(newest(&book).verdict, Some(Verdict::Refused));
    book.switch(Kind::Planned, "shop", "west");
    complete_switchover(&mut book, "shop", "web=uu");
    start(&mut book, SiteDrillKind::Isolation);
    assert_eq!(newest(&book).why.to_string(), "shop has users on west, or is about to");
}

#[test]
fn site_drill_proves_the_share_of_the_peak_until_the_proof_expires_or_is_refuted() {
    let mut book = healthy();
    tell(&mut book, StandbyNews::Peaks([(group("shop"), 900), (group("mail"), 100)].into()));
    let drill = start(&mut book, SiteDrillKind::Site);
    move_both(&mut book);
    assert!(book.ledger.drained().is_empty(), "a real failure must find east as a target");
    let per_minute = [(group("shop"), 720), (group("mail"), 500)].into();
    tell(
        &mut book,
        StandbyNews::Carried { drill, load: CarriedLoad { per_minute, in_flight_milli: 0 } },
    );
    book.pass(secs(60));
    move_both(&mut book);
    assert_eq!(
        (newest(&book).result(), book.on("shop"), book.on("mail")),
        ("succeeded", "east".into(), "east".into())
    );
    let Passed { at, drill, .. } =
        book.ledger.proofs(&plane("west")).unwrap().carried.clone().unwrap();
    assert_eq!(
        book.ledger.peak_share(&drill, at),
        Some(PeakShare { percent: 82, least: (80, group("shop")) })
    );
    let days_later = |days: u64| WallTime(at.0 + days * 86_400_000);
    assert_eq!([12, 91].map(|days| book.ledger.has_expired(at, days_later(days))), [false, true]);

    start(&mut book, SiteDrillKind::Site);
    move_both(&mut book);
    served_worse(&mut book, "shop");
    move_both(&mut book);
    assert_eq!(
        (newest(&book).result(), book.on("shop"), book.on("mail")),
        ("failed", "east".into(), "east".into())
    );
    assert_eq!(book.ledger.proofs(&plane("west")).unwrap().carried, None);
    assert_eq!(open_findings(&book), [("half fail".to_owned(), false)]);
}

#[test]
fn site_drill_leaves_the_groups_where_they_are_if_the_plane_that_they_left_dies() {
    let mut book = healthy();
    start(&mut book, SiteDrillKind::Site);
    move_both(&mut book);
    book.all_report("web=du imap=du");
    book.pass(secs(60));
    assert_eq!((newest(&book).result(), book.on("shop")), ("interrupted", "west".into()));
    assert_eq!(names(book.ledger.last_evacuation().unwrap().not_returned.keys()), ["mail", "shop"]);
}

#[test]
fn failure_during_the_steps_counts_against_the_plane_that_has_failed() {
    for (health, result, findings) in
        [("web=ud imap=uu", "failed", 1), ("web=du imap=du", "interrupted", 0)]
    {
        let mut book = healthy();
        let Command::SiteDrill(mut command) = start_command(&mut book, SiteDrillKind::Site) else {
            panic!("a drill")
        };
        command.wish.step_ms = 15_000;
        book.settle(Command::SiteDrill(command));
        assert_eq!(book.ledger.routes()[&group("shop")].share, 10);
        book.all_report(health);
        assert_eq!(
            (newest(&book).verdict.map(Verdict::as_str), open_findings(&book).len()),
            (Some(result), findings)
        );
    }
}

#[test]
fn next_step_waits_until_the_exclusive_group_has_moved() {
    let (east, west) = (holder("agent-e", 1), holder("agent-w", 2));
    let mut book = TestLedger::exclusive();
    book.log(vec![Command::Raise { ruleset: 13 }]);
    book.started(&east, "east", 1);
    book.pass(secs(60));
    book.all_report("web=uu imap=uu");
    let Command::SiteDrill(mut command) = start_command(&mut book, SiteDrillKind::Site) else {
        panic!("a drill")
    };
    command.wish.step_ms = 2_000;
    book.settle(Command::SiteDrill(command));
    let id = book.last("shop").unwrap_or_else(|| panic!("{:?}", newest(&book)));
    let round = book.ask("shop");
    book.all_vote(round, "web=uu");
    book.step(id, Event::Fence, None);
    let fence = book.ledger.index();
    book.pass(secs(3));
    assert_eq!((book.state(id), book.ledger.routes()[&group("mail")].share), (State::Fencing, 10));

    give_back(&mut book, &east, fence);
    book.step(id, Event::Activate, Some(FenceProof { fence, proof: Proof::Accounted }));
    book.started(&west, "west", 2);
    for event in [Event::Route, Event::Verify, Event::Verified] {
        book.step(id, event, None);
    }
    assert_eq!((book.state(id), book.ledger.routes()[&group("mail")].share), (State::Done, 50));
}

#[test]
fn real_evacuation_takes_over_from_a_site_drill() {
    let mut book = healthy();
    start(&mut book, SiteDrillKind::Site);
    let id = evacuate_watching(&mut book);
    assert_eq!((newest(&book).result(), book.on("shop")), ("interrupted", "west".into()));
    assert_eq!(names(&book.ledger.evacuations()[&id].moved), ["mail", "shop"]);
}

#[test]
fn evacuation_takes_back_the_group_that_fails_and_the_others_on_request() {
    let mut book = healthy();
    let id = evacuate_watching(&mut book);
    // The way back needs a new confirmation round, so the last one must close.
    book.pass(secs(20));
    served_worse(&mut book, "shop");
    let evacuation = &book.ledger.evacuations()[&id];
    assert!(evacuation.returning[&group("shop")].switchover.is_some(), "{evacuation:?}");
    complete_switchover(&mut book, "shop", "web=uu");
    assert_eq!((book.on("shop"), book.on("mail")), ("east".into(), "west".into()));
    assert!(book.ledger.evacuations()[&id].stopped.is_some() && book.ledger.drained().is_empty());
    let (request, by, reason) = (key(2, 1), "bob".to_owned(), String::new());
    book.settle(Command::AbortEvacuation(AbortEvacuationCommand {
        request,
        by,
        back: true,
        reason,
    }));
    complete_switchover(&mut book, "mail", "imap=uu");
    assert_eq!(names(&book.ledger.evacuations()[&id].returned), ["mail", "shop"]);
}

#[test]
fn evacuation_returns_nobody_after_its_watch_or_to_a_plane_that_a_person_has_excluded() {
    for is_excluded in [false, true] {
        let mut book = healthy();
        if is_excluded {
            let exclude = book.drain("east", true);
            book.log(vec![exclude]);
        }
        let id = evacuate_watching(&mut book);
        book.pass(secs(if is_excluded { 1 } else { 30 }));
        served_worse(&mut book, "shop");
        let evacuation = &book.ledger.evacuations()[&id];
        assert_eq!((evacuation.stopped.is_some(), evacuation.returning.len()), (is_excluded, 0));
        assert!(book.ledger.drained().contains_key(&plane("east")));
    }
}
