//! Tests of the log entries for fencing devices and fence certificates, in which operators attest
//! that a plane has stopped.

use biplane_kernel::lease::{FencedBy, Proof, TenureError};
use biplane_model::{DeviceName, HostName};

use super::leases::{exclusive, holder};
use super::*;

fn host(name: &str) -> HostName {
    HostName::new(name).expect("a good name")
}

fn rack() -> DeviceName {
    DeviceName::new("rack").expect("a good name")
}

fn fences(fence: u64) -> BTreeMap<GroupName, u64> {
    [(group("shop"), fence)].into()
}

pub(super) fn ask_device(name: &str, fence: u64) -> Command {
    Command::AskDevice { device: rack(), host: host(name), fences: fences(fence) }
}

pub(super) fn confirm(name: &str, asked: u64, fence: u64) -> Command {
    let output = "chassis power is off".to_owned();
    Command::Confirm {
        device: rack(),
        host: host(name),
        asked,
        fences: fences(fence),
        said: output,
    }
}

pub(super) fn device_failed(name: &str, asked: u64, fence: u64) -> Command {
    let why = "exit status 1".to_owned();
    Command::DeviceFailed {
        device: rack(),
        host: host(name),
        asked,
        fences: fences(fence),
        why: why.into(),
    }
}

impl TestLedger {
    /// Returns a ledger in which `shop` is exclusive, each plane has an agent, and one device can
    /// fence the hosts of `east`.
    pub(super) fn with_device() -> Self {
        let mut cluster = exclusive();
        let hosts = [host("east-1"), host("east-2")].into();
        let groups = BTreeSet::new();
        let timeout = secs(5);
        let after = secs(1);
        cluster.devices.insert(rack(), Device { hosts, groups, timeout, after });
        let mut book = Self::empty();
        book.log(vec![Command::Raise { ruleset: 4 }]);
        book.log(vec![Command::Configure(Box::new(cluster))]);
        book.register(&holder("agent-e", 1), "east", "shop");
        book.register(&holder("agent-w", 2), "west", "shop");
        book
    }

    /// Begins a forced switchover of `shop` to `west`, and returns the log index of the entry that
    /// fences `east`.
    pub(super) fn fenced(&mut self) -> u64 {
        let Outcome::Switchover(id, _) = self.switch(Kind::Forced, "shop", "west") else {
            panic!("accepted")
        };
        step_forced(self, id, Event::Fence, None);
        self.ledger.index()
    }

    pub(super) fn log_command(&mut self, command: Command) -> u64 {
        let applied = self.log(vec![command]);
        assert_eq!(refused(&applied), Vec::<&RefusalReason>::new());
        self.ledger.index()
    }

    pub(super) fn certify_command(&mut self, by: &str, fence: Option<u64>) -> Command {
        self.counter += 1;
        let request = key(1, self.counter);
        let by = by.to_owned();
        let reason = "unplugged".to_owned();
        Command::Certify { request, by, group: group("shop"), plane: plane("east"), fence, reason }
    }
}

fn step_forced(
    book: &mut TestLedger,
    id: SwitchoverId,
    event: Event,
    proof: Option<FenceProof>,
) -> Vec<Applied> {
    let switchover = id;
    let question = None;
    let converging = Vec::new();
    let note = Reason::default();
    book.log(vec![Command::Advance {
        switchover,
        event,
        question,
        proof,
        converging,
        note,
        verification: None,
    }])
}

fn approve_by(book: &mut TestLedger, by: &str, ask: AskId) -> Outcome {
    book.counter += 1;
    let request = key(1, book.counter);
    let by = by.to_owned();
    let reason = String::new();
    book.settle(Command::Answer { request, by, ask, approve: true, reason })
}

fn newest(book: &TestLedger) -> &biplane_kernel::switchover::Switchover {
    book.ledger.switchovers().values().next_back().expect("there is one")
}

fn lease_refused(applied: &[Applied]) -> TenureError {
    match refused(applied)[..] {
        [RefusalReason::Lease(why)] => why.clone(),
        ref other => panic!("{other:?}"),
    }
}

#[test]
fn device_confirmation_counts_only_for_latest_logged_request() {
    let mut book = TestLedger::with_device();
    let early = book.log(vec![ask_device("east-1", 4)]);
    assert_eq!(lease_refused(&early), TenureError::NotFenced {});
    let fence = book.fenced();
    let unasked = book.log(vec![confirm("east-1", fence, fence)]);
    assert_eq!(lease_refused(&unasked), TenureError::NotAsked {});
    let nobody = book.log(vec![ask_device("east-2", fence)]);
    assert_eq!(lease_refused(&nobody), TenureError::Unknown {}, "nobody is waited for there");
    let strange = book.log(vec![ask_device("west-1", fence)]);
    assert!(matches!(refused(&strange)[..], [RefusalReason::NoSuchDevice(..)]), "{strange:?}");
    let first = book.log_command(ask_device("east-1", fence));
    let second = book.log_command(ask_device("east-1", fence));
    let late = book.log(vec![confirm("east-1", first, fence)]);
    assert_eq!(lease_refused(&late), TenureError::NotAsked {});
    let older = book.log(vec![confirm("east-1", second, fence - 1)]);
    let other = TenureError::OtherFence { named: fence - 1, stands: fence };
    assert_eq!(lease_refused(&older), other);
    // A request from an earlier leader's term does not count.
    let mut deposed = book.clone();
    deposed.term += 1;
    let taken = deposed.log(vec![confirm("east-1", second, fence)]);
    assert_eq!(lease_refused(&taken), TenureError::NotAsked {});

    book.log_command(device_failed("east-1", second, fence));
    let confirmed = book.log_command(confirm("east-1", second, fence));
    assert_eq!(book.ledger.revision(), confirmed);
    let proof = Some(FenceProof { fence, proof: Proof::Accounted });
    let id = newest(&book).id;
    assert_eq!(
        refused(&step_forced(&mut book, id, Event::Activate, proof)),
        Vec::<&RefusalReason>::new()
    );
    let reported: Vec<(bool, &str)> = newest(&book)
        .fencing
        .iter()
        .map(|fencing| (fencing.well, fencing.said.as_text().unwrap_or_default()))
        .collect();
    assert_eq!(reported, [(false, "exit status 1"), (true, "chassis power is off")]);
}

#[test]
fn removed_device_gets_no_requests_but_pending_confirmation_counts() {
    let mut book = TestLedger::with_device();
    let fence = book.fenced();
    let asked = book.log_command(ask_device("east-1", fence));
    assert_eq!(book.configure(exclusive()), Outcome::Configured(2));
    let gone = book.log(vec![ask_device("east-1", fence)]);
    assert!(matches!(refused(&gone)[..], [RefusalReason::NoSuchDevice(..)]), "{gone:?}");
    book.log_command(confirm("east-1", asked, fence));
}

#[test]
fn fence_certificate_needs_current_fence_and_second_operator() {
    let mut book = TestLedger::with_device();
    let early = book.certify_command("ann", None);
    let none = Outcome::Refused(RefusalReason::Lease(TenureError::NotFenced {}));
    assert_eq!(book.settle(early), none);
    let fence = book.fenced();
    let command = book.certify_command("ann", Some(fence));
    let Outcome::Asked(ask) = book.settle(command) else { panic!("asked") };
    // If the same operator certifies again, the open approval request is returned. Another
    // operator's certification is refused, because that operator should approve the open request.
    let again = book.certify_command("ann", None);
    assert_eq!(book.settle(again), Outcome::Asked(ask));
    let second = book.certify_command("bob", None);
    assert_eq!(book.settle(second), Outcome::Refused(RefusalReason::AskOpen(ask)));
    let own = approve_by(&mut book, "ann", ask);
    assert_eq!(own, Outcome::Refused(RefusalReason::SamePerson(ask)));
    book.log(vec![Command::Raise { ruleset: 12 }]);
    let by_login = approve_by(&mut book, "ann-sso-aaaa00000001", ask);
    assert_eq!(by_login, Outcome::Refused(RefusalReason::MaybeSamePerson(ask)));
    assert!(book.ledger.tenure(&group("shop")).expect("it is there").accounted().is_err());
    assert_eq!(approve_by(&mut book, "bob", ask), Outcome::Done {});
    assert_eq!(approve_by(&mut book, "bob", ask), Outcome::Done {}, "said again");
    assert_eq!(book.ledger.tenure(&group("shop")).expect("it is there").accounted(), Ok(()));
    let fencing = &newest(&book).fencing[0];
    let people = FencedBy::People { certified: "ann".to_owned(), approved: "bob".to_owned() };
    assert_eq!((&fencing.host, &fencing.by, fencing.well), (&host("east-1"), &people, true));
}

#[test]
fn expired_or_denied_fence_certificate_does_not_count() {
    let mut book = TestLedger::with_device();
    let fence = book.fenced();
    let command = book.certify_command("ann", Some(fence));
    let Outcome::Asked(ask) = book.settle(command) else { panic!("asked") };
    book.pass(biplane_kernel::policy::ASK_EXPIRES);
    let over = book.ledger.asks()[&ask].state.clone();
    assert_eq!(over, AskState::Over { why: "nobody answered in time".into() });
    assert!(matches!(approve_by(&mut book, "bob", ask), Outcome::Refused(_)));
    let command = book.certify_command("ann", Some(fence));
    let Outcome::Asked(ask) = book.settle(command) else { panic!("asked") };
    let deny = book.answer(ask, false);
    assert_eq!(book.settle(deny), Outcome::Done {});
    assert!(book.ledger.tenure(&group("shop")).expect("it is there").accounted().is_err());
    assert!(matches!(approve_by(&mut book, "bob", ask), Outcome::Refused(_)));
}

#[test]
fn refused_request_is_not_sent_to_the_device() {
    let applied = TestLedger::with_device().log(vec![ask_device("east-1", 4)]);
    assert!(!applied.iter().any(|it| matches!(it, Applied::DeviceAsked(..))), "{applied:?}");
}

#[test]
fn fence_certificate_names_its_hosts_and_is_void_once_their_holders_have_stopped() {
    let mut book = TestLedger::with_device();
    let fence = book.fenced();
    let command = book.certify_command("ann", Some(fence));
    let Outcome::Asked(ask) = book.settle(command) else { panic!("asked") };
    assert!(book.ledger.asks()[&ask].cause.legacy().contains("east-1"));
    let stopped = book.return_command(&holder("agent-e", 1), fence);
    book.settle(stopped);
    assert!(matches!(approve_by(&mut book, "bob", ask), Outcome::Refused(_)));
    assert!(matches!(book.ledger.asks()[&ask].state, AskState::Over { .. }));
}
