//! Tests of exclusive groups: how log entries decide which plane may hold the lease.

use biplane_kernel::lease::{
    Enforcement, Exclusive, Holder, Proof, Refusal, RegisteredHolder, Renewal, Run, TenureError,
    Terms,
};
use biplane_kernel::ledger::InterveneCommand;
use biplane_kernel::switchover::Intervention;
use biplane_model::{HolderName, HostName};

use super::*;

/// Returns [`cluster`] with `shop` made exclusive.
pub(super) fn exclusive() -> Cluster {
    let mut cluster = cluster();
    let lease = secs(5);
    let stop = secs(1);
    let margin = secs(0);
    let renew = secs(1);
    let terms = Terms { lease, stop, margin, renew, drift_ppm: 500, keep: false };
    let settings = Exclusive {
        terms,
        enforcement: Enforcement::Cooperative,
        start: secs(10),
        timeout: secs(1),
    };
    cluster.groups.get_mut(&group("shop")).expect("it is there").exclusive = Some(settings);
    cluster
}

pub(super) fn holder(name: &str, run: u128) -> Holder {
    Holder { name: HolderName::new(name).expect("a good name"), run: Run(run) }
}

impl TestLedger {
    /// Returns a ledger under ruleset 4 in which `shop` is exclusive and each plane has an agent.
    pub(super) fn exclusive() -> Self {
        let mut book = Self::empty();
        book.log(vec![Command::Raise { ruleset: 4 }]);
        book.log(vec![Command::Configure(Box::new(exclusive()))]);
        for (name, run, at) in [("agent-e", 1, "east"), ("agent-w", 2, "west")] {
            assert_eq!(
                book.register(&holder(name, run), at, "shop"),
                Outcome::Leases { refused: BTreeMap::new() }
            );
        }
        book
    }

    fn next_key(&mut self) -> RequestKey {
        self.counter += 1;
        key(1, self.counter)
    }

    pub(super) fn register_command(&mut self, holder: &Holder, at: &str) -> Command {
        let request = self.next_key();
        let host = HostName::new(&format!("{at}-1")).expect("a good name");
        let planes = [plane(at)].into();
        let groups = [group("shop")].into();
        let after = BTreeSet::new();
        let holder = holder.clone();
        let gateway = false;
        Command::Register { request, holder, host, planes, groups, after, gateway }
    }

    pub(super) fn register(&mut self, holder: &Holder, at: &str, name: &str) -> Outcome {
        let mut command = self.register_command(holder, at);
        if let Command::Register { groups, .. } = &mut command {
            *groups = [group(name)].into();
        }
        self.settle(command)
    }

    pub(super) fn return_command(&mut self, holder: &Holder, fence: u64) -> Command {
        let request = self.next_key();
        let fences = [(group("shop"), fence)].into();
        let after = BTreeSet::new();
        let resigns = BTreeSet::new();
        Command::Return { request, holder: holder.clone(), fences, after, resigns }
    }

    pub(super) fn resign_command(&mut self, holder: &Holder) -> Command {
        let request = self.next_key();
        let fences = BTreeMap::new();
        let after = BTreeSet::new();
        let resigns = [group("shop")].into();
        Command::Return { request, holder: holder.clone(), fences, after, resigns }
    }

    pub(super) fn started_command(&mut self, holder: &Holder, at: &str, counter: u64) -> Command {
        let request = self.next_key();
        let acts = [(group("shop"), (plane(at), Epoch { generation: 1, counter }))].into();
        Command::Started {
            request,
            holder: holder.clone(),
            acts,
            unwell: BTreeMap::new(),
            processes: BTreeMap::new(),
        }
    }

    pub(super) fn started(&mut self, holder: &Holder, at: &str, counter: u64) -> Outcome {
        let command = self.started_command(holder, at, counter);
        self.settle(command)
    }

    pub(super) fn intervene_command(
        &mut self,
        switchover: SwitchoverId,
        what: Intervention,
        loss: Option<&str>,
    ) -> Command {
        let accept_loss = loss.map(|loss| loss.parse().expect("a good loss"));
        let by = "ann".to_owned();
        let reason = "to see".to_owned();
        let request = self.next_key();
        Command::Intervene(InterveneCommand { request, by, switchover, what, accept_loss, reason })
    }

    pub(super) fn remove_command(&mut self, holder: &Holder) -> Command {
        let request = self.next_key();
        let by = "ann".to_owned();
        let name = holder.name.clone();
        let reason = String::new();
        Command::RemoveHolder { request, by, name, reason }
    }

    pub(super) fn step(
        &mut self,
        id: SwitchoverId,
        event: Event,
        proof: Option<FenceProof>,
    ) -> Vec<Applied> {
        let question = self.ledger.groups()[&group("shop")].question;
        self.log(vec![Command::Advance {
            switchover: id,
            event,
            question,
            proof,
            converging: Vec::new(),
            note: Reason::default(),
            verification: None,
        }])
    }

    /// Begins a forced switchover of `shop` to `west` and fences `east`. Returns the ledger, the
    /// switchover and the index of the fencing entry.
    pub(super) fn fencing() -> (Self, SwitchoverId, u64) {
        let mut book = Self::exclusive();
        let Outcome::Switchover(id, _) = book.switch(Kind::Forced, "shop", "west") else {
            panic!("accepted")
        };
        assert!(refused(&book.step(id, Event::Fence, None)).is_empty());
        let fence = book.ledger.index();
        (book, id, fence)
    }

    fn judge(&self, holder: &Holder, at: &str, counter: u64) -> Result<(), Refusal> {
        let epoch = Epoch { generation: 1, counter };
        let group = group("shop");
        let plane = plane(at);
        let lease = secs(5);
        let renewal =
            Renewal { holder: holder.clone(), seq: 1, group, plane, epoch, lease, keep: false };
        self.ledger.tenure(&renewal.group).expect("it is exclusive").judge(&renewal)
    }
}

pub(super) fn give_back(book: &mut TestLedger, holder: &Holder, fence: u64) -> Outcome {
    let command = book.return_command(holder, fence);
    book.settle(command)
}

fn lease_refused(outcome: &Outcome) -> Option<&RefusalReason> {
    let Outcome::Leases { refused } = outcome else { return None };
    refused.get(&group("shop"))
}

#[test]
fn exclusive_switchover_fences_then_activates_then_routes() {
    let (mut book, id, fence) = TestLedger::fencing();
    let east = holder("agent-e", 1);
    let west = holder("agent-w", 2);
    assert_eq!(book.state(id), State::Fencing);
    assert!(
        matches!(book.judge(&east, "east", 1), Err(Refusal::Fenced { fence: f, .. }) if f == fence)
    );
    // While a holder may still be active, the other plane is neither activated nor routed to.
    let proof = FenceProof { fence, proof: Proof::Accounted };
    for step in [book.step(id, Event::Activate, None), book.step(id, Event::Activate, Some(proof))]
    {
        assert!(matches!(refused(&step)[..], [RefusalReason::NoProof | RefusalReason::Lease(_)]));
    }
    assert!(matches!(refused(&book.step(id, Event::Route, None))[..], [RefusalReason::NotNow(_)]));
    assert_eq!(give_back(&mut book, &east, fence), Outcome::Leases { refused: BTreeMap::new() });
    // A proof is valid only for the fence that it names.
    let other = FenceProof { fence: fence - 1, ..proof };
    let step = book.step(id, Event::Activate, Some(other));
    assert!(matches!(refused(&step)[..], [RefusalReason::Lease(TenureError::OtherFence { .. })]));
    assert!(refused(&book.step(id, Event::Activate, Some(proof))).is_empty());
    assert_eq!((book.state(id), book.on("shop").as_str()), (State::Activating, "east"));
    assert_eq!(book.judge(&west, "west", 2), Ok(()));
    assert_eq!(book.judge(&east, "east", 1), Err(Refusal::NotRegistered {}));
    assert_eq!(book.started(&west, "west", 2), Outcome::Leases { refused: BTreeMap::new() });
    assert!(refused(&book.step(id, Event::Route, None)).is_empty());
    assert_eq!((book.on("shop").as_str(), book.epoch("shop").counter), ("west", 2));
    let record = &book.ledger.switchovers()[&id];
    assert_eq!(record.handover.enforcement, Some(Enforcement::Cooperative));
    let steps: Vec<&str> = record.steps.iter().map(|step| step.step.as_str()).collect();
    assert_eq!(steps, ["decided", "prechecking", "fencing", "fenced", "routed"]);
    assert_eq!(record.epoch, Some(Epoch { generation: 1, counter: 2 }));
}

#[test]
fn exclusive_group_cannot_skip_fencing_and_shared_group_cannot_fence() {
    let mut book = TestLedger::exclusive();
    let Outcome::Switchover(shop, _) = book.switch(Kind::Forced, "shop", "west") else {
        panic!("accepted")
    };
    let step = book.step(shop, Event::Route, None);
    assert!(matches!(refused(&step)[..], [RefusalReason::NotActive(_)]), "{step:?}");
    let Outcome::Switchover(mail, _) = book.switch(Kind::Forced, "mail", "west") else {
        panic!("accepted")
    };
    let step = book.step(mail, Event::Fence, None);
    assert!(matches!(refused(&step)[..], [RefusalReason::NotExclusive(_)]), "{step:?}");
    assert!(refused(&book.advance(mail, Event::Route)).is_empty());
}

#[test]
fn failover_rechecks_target_health_before_activation() {
    let mut book = TestLedger::exclusive();
    let round = book.ask("shop");
    book.all_vote(round, "web=du");
    book.decide(round, "shop", "west");
    let id = book.last("shop").expect("it was decided");
    assert!(refused(&book.step(id, Event::Fence, None)).is_empty());
    let proof = Some(FenceProof { fence: book.ledger.index(), proof: Proof::Waited });
    book.all_vote(round, "web=dd");
    let step = book.step(id, Event::Activate, proof);
    assert!(matches!(refused(&step)[..], [RefusalReason::TargetNotUp(_)]), "{step:?}");
    // A rollback (`Undo`) needs a healthy source plane and a proof that the fence is complete. It
    // reactivates the source at a new epoch.
    let step = book.step(id, Event::Undo, None);
    assert!(matches!(refused(&step)[..], [RefusalReason::TargetNotUp(_)]), "{step:?}");
    book.all_report("web=uu");
    assert!(refused(&book.step(id, Event::Undo, None)).is_empty());
    assert!(matches!(
        refused(&book.step(id, Event::UndoRouted, None))[..],
        [RefusalReason::NoProof]
    ));
    assert!(refused(&book.step(id, Event::UndoRouted, proof)).is_empty());
    assert_eq!((book.state(id), book.epoch("shop").counter), (State::Undone, 2));
    let lease = book.ledger.tenure(&group("shop")).expect("it is exclusive");
    assert_eq!(lease.active(), Some((&plane("east"), book.epoch("shop"))));
    // The fence was completed by waiting for the leases to expire, so the holders on the source
    // plane must register again.
    assert_eq!(book.judge(&holder("agent-e", 1), "east", 2), Err(Refusal::NotRegistered {}));
}

#[test]
fn undo_is_refused_once_target_may_have_written() {
    let (mut book, id, fence) = TestLedger::fencing();
    book.all_report("web=uu");
    let proof = Some(FenceProof { fence, proof: Proof::Waited });
    for (event, proof) in [(Event::Activate, proof), (Event::Route, None), (Event::Verify, None)] {
        assert!(refused(&book.step(id, event, proof)).is_empty(), "{event}");
    }
    let step = book.step(id, Event::Undo, None);
    assert!(matches!(refused(&step)[..], [RefusalReason::MayHaveWritten(_)]), "{step:?}");
    assert!(refused(&book.step(id, Event::Strand, None)).is_empty());
    assert_eq!((book.state(id), book.on("shop").as_str()), (State::Stuck, "west"));
    // An operator may go back, with a new switchover that fences first.
    let Outcome::Switchover(back, _) = book.switch(Kind::Forced, "shop", "east") else {
        panic!("accepted")
    };
    assert!(refused(&book.step(back, Event::Fence, None)).is_empty());
    let proof = Some(FenceProof { fence: book.ledger.index(), proof: Proof::Waited });
    for (event, proof) in [(Event::Activate, proof), (Event::Route, None)] {
        assert!(refused(&book.step(back, event, proof)).is_empty(), "{event}");
    }
    assert_eq!((book.on("shop").as_str(), book.epoch("shop").counter), ("east", 3));
}

#[test]
fn next_switchover_fences_target_of_stuck_switchover() {
    let (mut book, id, fence) = TestLedger::fencing();
    let proof = Some(FenceProof { fence, proof: Proof::Waited });
    assert!(refused(&book.step(id, Event::Activate, proof)).is_empty());
    assert!(refused(&book.step(id, Event::Strand, None)).is_empty());
    // The target may still be active, so a newer switchover fences it at its current epoch.
    let Outcome::Switchover(next, _) = book.switch(Kind::Forced, "shop", "west") else {
        panic!("accepted")
    };
    assert_eq!((book.state(id), book.state(next)), (State::Overtaken, State::Prechecking));
    assert!(refused(&book.step(next, Event::Fence, None)).is_empty());
    let lease = book.ledger.tenure(&group("shop")).expect("it is exclusive");
    let standing = lease.fence_standing().expect("it stands");
    assert_eq!((standing.plane.clone(), standing.epoch.counter), (plane("west"), 2));
    let proof = Some(FenceProof { fence: standing.index, proof: Proof::Waited });
    assert!(refused(&book.step(next, Event::Activate, proof)).is_empty());
    assert_eq!(book.judge(&holder("agent-w", 2), "west", 3), Err(Refusal::NotRegistered {}));
    assert!(refused(&book.step(next, Event::Route, None)).is_empty());
    assert_eq!((book.on("shop").as_str(), book.epoch("shop").counter), ("west", 3));
}

#[test]
fn removed_exclusive_group_is_fenced_before_its_name_is_reused() {
    let mut book = TestLedger::exclusive();
    let with = exclusive();
    let mut without = exclusive();
    without.groups.remove(&group("shop"));
    without.zones.remove("shop.test");
    let mut shared = exclusive();
    shared.groups.get_mut(&group("shop")).expect("it is there").exclusive = None;
    assert!(matches!(book.configure(shared.clone()), Outcome::Refused(RefusalReason::Fixed(_))));
    assert_eq!(book.configure(without), Outcome::Configured(2));
    let fence = book.ledger.index();
    assert!(matches!(book.judge(&holder("agent-e", 1), "east", 1), Err(Refusal::Fenced { .. })));
    // The name cannot be reused yet, even for a shared group, because an old holder may still be
    // running the service.
    for again in [with.clone(), shared] {
        let refused = Outcome::Refused(RefusalReason::StillFenced(group("shop")));
        assert_eq!(book.configure(again), refused);
    }
    let dissolve =
        |proof| Command::Dissolve { group: group("shop"), proof: FenceProof { fence, proof } };
    let applied = book.log(vec![dissolve(Proof::Accounted)]);
    assert!(matches!(
        refused(&applied)[..],
        [RefusalReason::Lease(TenureError::Unaccounted { left: 1 })]
    ));
    assert!(refused(&book.log(vec![dissolve(Proof::Waited)])).is_empty());
    assert_eq!(book.configure(with), Outcome::Configured(3));
    let lease = book.ledger.tenure(&group("shop")).expect("it is exclusive");
    assert_eq!(lease.active(), Some((&plane("east"), book.epoch("shop"))));
    assert_eq!(book.epoch("shop").counter, book.ledger.index(), "no epoch comes twice");
}

#[test]
fn holder_requests_are_answered_per_group_are_idempotent_and_need_ruleset_4() {
    let mut book = TestLedger::exclusive();
    let other = holder("agent-x", 9);
    let request = book.next_key();
    let host = HostName::new("east-2").expect("a good name");
    let planes: BTreeSet<_> = [plane("east")].into();
    let groups: BTreeSet<_> = ["shop", "mail", "none"].map(group).into();
    let after = BTreeSet::new();
    let holder = other.clone();
    let gateway = false;
    let register = Command::Register { request, holder, host, planes, groups, after, gateway };
    let Outcome::Leases { refused } = book.settle(register.clone()) else { panic!("answered") };
    assert_eq!(refused.len(), 2, "{refused:?}");
    assert_eq!(refused[&group("mail")], RefusalReason::NotExclusive(group("mail")));
    assert_eq!(refused[&group("none")], RefusalReason::NoSuchGroup(group("none")));
    // A repeated `Register` request gets the stored response, even after the holder was removed.
    let name = other.name.clone();
    let remove = book.remove_command(&other);
    assert_eq!(book.settle(remove), Outcome::Done {});
    let since = book.ledger.index();
    assert_eq!(book.settle(register), Outcome::Leases { refused });
    assert_eq!(book.judge(&other, "east", 1), Err(Refusal::NotRegistered {}));
    let again = book.register(&other, "east", "shop");
    assert_eq!(lease_refused(&again), Some(&RefusalReason::Lease(TenureError::Again {})));
    let registered = RegisteredHolder { plane: plane("east"), holder: other };
    let forget = |since| Command::ForgetSeats {
        group: group("shop"),
        seats: vec![(registered.clone(), since)],
    };
    assert_eq!(super::refused(&book.log(vec![forget(since - 1)])).len(), 1);
    assert!(super::refused(&book.log(vec![forget(since)])).is_empty());
    // A ruleset without leases refuses the command as unknown.
    let mut old = TestLedger::new();
    old.log(vec![Command::Raise { ruleset: 3 }]);
    let early = Command::RemoveHolder {
        request: old.next_key(),
        by: "ann".to_owned(),
        name,
        reason: String::new(),
    };
    assert!(matches!(super::refused(&old.log(vec![early]))[..], [RefusalReason::Unknown(_)]));
}

#[test]
fn fencing_or_replacing_a_holder_starts_the_wait_for_lease_expiry() {
    let (book, _, fence) = TestLedger::fencing();
    let mut again = TestLedger::exclusive();
    let Outcome::Switchover(id, _) = again.switch(Kind::Forced, "shop", "west") else {
        panic!("accepted")
    };
    let applied = again.step(id, Event::Fence, None);
    assert!(applied.contains(&Applied::Waits(group("shop"), fence)), "{applied:?}");
    // A new process with an agent's name replaces the old process, which starts a wait for the old
    // lease to expire.
    again.log(vec![Command::Tick {}]);
    let index = again.ledger.index() + 1;
    let newer = again.register_command(&holder("agent-w", 7), "west");
    let applied = again.log(vec![newer]);
    assert!(applied.contains(&Applied::Waits(group("shop"), index)), "{applied:?}");
    assert_eq!(book.ledger.tenures().len(), 1);
    // A snapshot preserves all of this lease state.
    let bytes = again.ledger.pack();
    let restored = Ledger::from_bytes(&bytes).expect("it is readable");
    assert_eq!(restored.tenures(), again.ledger.tenures());
}

#[test]
fn only_forced_switchover_may_activate_either_plane_during_fencing() {
    for target in ["east", "west"] {
        let (mut book, old, fence) = TestLedger::fencing();
        assert!(matches!(book.switch(Kind::Planned, "shop", target), Outcome::Refused(_)));
        let Outcome::Switchover(new, _) = book.switch(Kind::Forced, "shop", target) else {
            panic!("accepted")
        };
        assert_eq!((book.state(old), book.state(new)), (State::Overtaken, State::Prechecking));
        assert!(refused(&book.step(new, Event::Fence, None)).is_empty());
        // The existing fence is reused, because an epoch is fenced only once.
        let proof = Some(FenceProof { fence, proof: Proof::Waited });
        for (event, proof) in [(Event::Activate, proof), (Event::Route, None)] {
            assert!(refused(&book.step(new, event, proof)).is_empty(), "{event}");
        }
        assert_eq!((book.on("shop"), book.epoch("shop").counter), (target.to_owned(), 2));
        let applied = book.step(old, Event::Activate, proof);
        assert!(matches!(refused(&applied)[..], [RefusalReason::NotNow(State::Overtaken)]));
    }
    // Without a fence, a switchover to the active plane is refused as usual.
    let mut book = TestLedger::exclusive();
    let there = book.switch(Kind::Forced, "shop", "east");
    assert_eq!(there, Outcome::Refused(RefusalReason::AlreadyThere(plane("east"))));
}

/// The first switchover activated `west` but never routed users there. The second reactivates
/// `east`, and must not fall back to `west`.
#[test]
fn rollback_is_refused_to_plane_that_never_had_users() {
    let (mut book, first, fence) = TestLedger::fencing();
    book.all_report("web=uu");
    let proof = Some(FenceProof { fence, proof: Proof::Waited });
    assert!(refused(&book.step(first, Event::Activate, proof)).is_empty());
    assert!(refused(&book.step(first, Event::Strand, None)).is_empty());
    let Outcome::Switchover(second, _) = book.switch(Kind::Forced, "shop", "east") else {
        panic!("accepted")
    };
    assert!(refused(&book.step(second, Event::Fence, None)).is_empty());
    let step = book.step(second, Event::Undo, None);
    assert!(matches!(refused(&step)[..], [RefusalReason::NoWayBack(_)]), "{step:?}");
    let abort = book.intervene_command(second, Intervention::Abort, None);
    assert!(matches!(book.settle(abort), Outcome::Refused(RefusalReason::NoWayBack(_))));
    assert_eq!(book.on("shop").as_str(), "east");
}

/// A client must not be able to fill the state by naming groups that do not exist.
#[test]
fn response_with_too_many_refusals_is_not_stored() {
    let (mut book, ..) = TestLedger::fencing();
    for many in [limits::REFUSALS_KEPT, limits::REFUSALS_KEPT + 1] {
        let mut command = book.register_command(&holder("agent-x", 7), "west");
        let Command::Register { request, groups, .. } = &mut command else { unreachable!() };
        *groups = (0..many).map(|number| group(&format!("none-{number}"))).collect();
        let request = *request;
        let Outcome::Leases { refused } = book.settle(command) else { panic!("it is answered") };
        assert_eq!(refused.len(), many);
        assert_eq!(book.ledger.outcome(&request).is_some(), many == limits::REFUSALS_KEPT);
    }
}

/// An earlier switchover activated the target plane. Users were never sent there, but its service
/// may have written data anyway.
#[test]
fn undo_is_refused_if_earlier_switchover_activated_target() {
    let (mut book, first, fence) = TestLedger::fencing();
    let proof = Some(FenceProof { fence, proof: Proof::Waited });
    assert!(refused(&book.step(first, Event::Activate, proof)).is_empty());
    assert!(refused(&book.step(first, Event::Strand, None)).is_empty());
    let round = book.ask("shop");
    book.all_vote(round, "web=du");
    book.all_report("web=uu");
    book.decide(round, "shop", "west");
    let second = book.last("shop").expect("it was decided");
    assert_ne!(first, second);
    assert!(refused(&book.step(second, Event::Fence, None)).is_empty());
    let step = book.step(second, Event::Undo, None);
    assert!(matches!(refused(&step)[..], [RefusalReason::MayHaveWritten(_)]), "{step:?}");
}

#[test]
fn plane_whose_holder_resigned_is_fenced_without_waiting() {
    let mut book = TestLedger::exclusive();
    let east = holder("agent-e", 1);
    let other = book.resign_command(&holder("agent-e", 7));
    let unknown = RefusalReason::Lease(TenureError::Unknown {});
    assert!(unknown.is_unseated());
    assert_eq!(lease_refused(&book.settle(other)), Some(&unknown), "another process of its name");
    let resign = book.resign_command(&east);
    assert_eq!(book.settle(resign), Outcome::Leases { refused: BTreeMap::new() });
    assert_eq!(book.judge(&east, "east", 1), Err(Refusal::NotRegistered {}));
    let Outcome::Switchover(id, _) = book.switch(Kind::Forced, "shop", "west") else {
        panic!("accepted")
    };
    assert!(refused(&book.step(id, Event::Fence, None)).is_empty());
    let proof = FenceProof { fence: book.ledger.index(), proof: Proof::Accounted };
    assert!(refused(&book.step(id, Event::Activate, Some(proof))).is_empty());
    assert_eq!(book.judge(&holder("agent-w", 2), "west", 2), Ok(()));
}

#[test]
fn registration_that_replaces_no_holder_starts_no_wait() {
    let mut book = TestLedger::exclusive();
    for (name, waits) in [("agent-w", true), ("other", false)] {
        let command = book.register_command(&holder(name, 7), "west");
        let applied = book.log(vec![command]);
        assert_eq!(applied.iter().any(|it| matches!(it, Applied::Waits(..))), waits, "{name}");
    }
}

#[test]
fn confirmation_of_a_stop_for_another_fence_is_refused() {
    let (mut book, _, stands) = TestLedger::fencing();
    let why = RefusalReason::Lease(TenureError::OtherFence { named: 1, stands });
    assert_eq!(lease_refused(&give_back(&mut book, &holder("agent-e", 1), 1)), Some(&why));
}

#[test]
fn removal_of_a_lost_agent_is_an_event_and_outlasts_a_restart_of_its_successor() {
    let mut book = TestLedger::exclusive();
    book.log(vec![Command::Raise { ruleset: RULESET }]);
    book.register(&holder("agent-e", 7), "west", "shop");
    let remove = book.remove_command(&holder("agent-e", 1));
    book.settle(remove);
    assert!(book.has_event("lost_holder_removed"));
    book.register(&holder("agent-e", 8), "west", "shop");
    assert!(book.ledger.unreturned().is_empty());
}

#[test]
fn refusal_for_a_fenced_group_without_a_database_mentions_none() {
    let (mut book, ..) = TestLedger::fencing();
    book.log(vec![Command::Raise { ruleset: RULESET }]);
    let there = Outcome::Refused(RefusalReason::AlreadyThere(plane("east")));
    assert_eq!(book.switch(Kind::Planned, "shop", "east"), there);
}
