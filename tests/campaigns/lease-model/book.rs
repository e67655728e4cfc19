//! The model's replicated log. It consists of real ledgers, built from real commands by
//! [`Ledger::apply`]. Ledgers that agree on the group's lease state are treated as one, called a
//! page.
//!
//! The model is a bounded state machine of one exclusive group's leases, whose states are all
//! explored. A fence is the revocation of a plane's lease in the replicated log. A proof is the
//! evidence that the fenced plane has stopped.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use biplane_config::parse_cluster;
use biplane_kernel::lease::{Enforcement, Exclusive, GroupLease, Holder, Proof, Run, Terms};
use biplane_kernel::ledger::{
    Command, Envelope, FORMAT, FenceProof, Ledger, Move, RequestKey, SwitchCommand,
};
use biplane_kernel::switchover::{Event, Kind, State as Saga};
use biplane_model::{
    Epoch, GroupName, HolderName, HostName, Incarnation, LedgerTime, MemberId, PlaneName,
    ServiceName, StatePair, SwitchoverId, WallTime,
};

use super::shelf::{Interner, Memo};

/// The lease-holding processes of the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum HolderProcess {
    /// The first process on the first plane.
    East,
    /// The second process on the first plane, started after the first one has ended.
    EastAgain,
    /// The process on the second plane.
    West,
}

impl HolderProcess {
    pub(crate) const ALL: [Self; 3] = [Self::East, Self::EastAgain, Self::West];

    /// Returns the index of the process's plane.
    pub(crate) const fn plane(self) -> usize {
        match self {
            Self::East | Self::EastAgain => 0,
            Self::West => 1,
        }
    }

    /// Returns the process's identity in the kernel.
    pub(crate) fn holder(self) -> Holder {
        let name = HolderName::new(["agent-e", "agent-w"][self.plane()]).expect("a good name");
        Holder { name, run: Run(self as u128 + 1) }
    }
}

/// The kinds of entry in the model's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ModelEntry {
    /// A process registers as a holder.
    Register(HolderProcess),
    /// A process reports that it has stopped for the fence at this log index.
    Return(HolderProcess, u8),
    /// A switchover to the inactive plane starts, and fences the active one.
    Fence,
    /// The target plane is activated, with a proof for the fence at this log index.
    Activate(u8, Proof),
    /// The switchover is undone and the fenced plane is activated again, with a proof for the fence
    /// at this log index.
    WayBack(u8, Proof),
}

/// The part of a ledger that the lease rules depend on.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Page {
    /// The index of the last applied entry.
    pub(crate) index: u64,
    /// The group's lease state.
    pub(crate) tenure: GroupLease,
    route: (PlaneName, Epoch),
    /// The latest switchover: its id, state, epoch and target plane.
    pub(crate) saga: Option<(SwitchoverId, Saga, Option<Epoch>, PlaneName)>,
}

impl Page {
    fn of(ledger: &Ledger) -> Self {
        let group = group();
        let route = &ledger.routes()[&group];
        let last = ledger.groups()[&group].switchover;
        let last = last.map(|id| &ledger.switchovers()[&id]);
        Self {
            index: ledger.index(),
            tenure: ledger.tenure(&group).expect("the group is exclusive").clone(),
            route: (route.plane.clone(), route.epoch),
            saga: last.map(|last| (last.id, last.state, last.epoch, last.to.clone())),
        }
    }

    /// Returns the active plane and the counter of its epoch.
    pub(crate) fn active(&self) -> Option<(usize, u8)> {
        self.tenure.active().map(|(plane, epoch)| (place(plane), small(epoch.counter)))
    }

    /// Returns the log index, plane and epoch of the pending fence.
    pub(crate) fn fence(&self) -> Option<(u8, usize, u8)> {
        let fence = self.tenure.fence_standing()?;
        Some((small(fence.index), place(&fence.plane), small(fence.epoch.counter)))
    }
}

/// Returns the name of the model's only group.
pub(crate) fn group() -> GroupName {
    GroupName::new("shop").expect("a good name")
}

/// Returns the name of the plane with this index.
pub(crate) fn plane(place: usize) -> PlaneName {
    PlaneName::new(["east", "west"][place]).expect("a good name")
}

fn place(name: &PlaneName) -> usize {
    usize::from(*name == plane(1))
}

/// Narrows a counter or index. In a bounded model, they all fit in a byte.
pub(crate) fn small(number: u64) -> u8 {
    u8::try_from(number).expect("a bounded model counts no further")
}

/// Returns the epoch with this counter in generation 1.
pub(crate) const fn epoch(counter: u8) -> Epoch {
    Epoch { generation: 1, counter: counter as u64 }
}

/// Interns every ledger state that the model reaches, and caches the transitions between them.
#[derive(Debug)]
pub(crate) struct LedgerCache {
    pages: Interner<Page>,
    /// One representative ledger for each page.
    ledgers: Memo<u32, &'static Ledger>,
    known: Memo<(u32, ModelEntry), u32>,
}

impl LedgerCache {
    /// Returns the cache and the number of the initial page: all services are up, the first plane
    /// is active, and a process is registered on each plane.
    pub(crate) fn new(terms: Terms) -> (Self, u32) {
        let book = Self { pages: Interner::new(), ledgers: Memo::new(), known: Memo::new() };
        let mut ledger = Ledger::default();
        log(&mut ledger, vec![Command::Raise { ruleset: 4 }]);
        log(&mut ledger, vec![Command::Configure(Box::new(cluster(terms)))]);
        let up = || [(ServiceName::new("web").expect("a good name"), StatePair::from("uu"))];
        let report = |observer| Command::Report {
            observer: MemberId(observer),
            incarnation: Incarnation(1),
            seq: 1,
            isolated: false,
            states: up().into(),
        };
        log(&mut ledger, [1, 2, 3].map(report).into());
        log(&mut ledger, vec![register(HolderProcess::East, 1), register(HolderProcess::West, 2)]);
        let first = book.keep(ledger);
        (book, first)
    }

    /// Returns the page with this number.
    pub(crate) fn page(&self, number: u32) -> Arc<Page> {
        self.pages.get(number)
    }

    /// Returns the number of distinct pages.
    pub(crate) fn len(&self) -> usize {
        self.pages.len()
    }

    fn keep(&self, ledger: Ledger) -> u32 {
        let number = self.pages.put(Page::of(&ledger));
        // Leaked on purpose, because the ledger is needed until the end of the run.
        self.ledgers.get(number, || Box::leak(Box::new(ledger)));
        number
    }

    /// Returns the page after one more entry, or 0 if the entry changes only the index. The model
    /// leaves such entries out.
    pub(crate) fn after(&self, page: u32, output: ModelEntry) -> u32 {
        self.known.get((page, output), || {
            let before = self.page(page);
            let mut ledger =
                self.ledgers.get(page, || unreachable!("every page has its ledger")).clone();
            log(&mut ledger, commands(&before, output));
            let after = Page::of(&ledger);
            if (Page { index: before.index, ..after }) == *before { 0 } else { self.keep(ledger) }
        })
    }
}

fn log(ledger: &mut Ledger, commands: Vec<Command>) {
    let (at, wall, by) = (LedgerTime(1_000), WallTime(1_700_000_000_000), MemberId(1));
    let envelope = Envelope { format: FORMAT, at, wall, by, commands };
    ledger.apply(ledger.index() + 1, 1, &envelope.encode());
}

/// Returns the request key for an entry. No key may occur twice in one log.
const fn key(counter: u64) -> RequestKey {
    RequestKey::new(MemberId(1), Incarnation(1), counter)
}

fn register(who: HolderProcess, counter: u64) -> Command {
    let host = HostName::new(["rack-e", "rack-w"][who.plane()]).expect("a good name");
    let after = if who == HolderProcess::EastAgain {
        [HolderProcess::East.holder().run].into()
    } else {
        BTreeSet::new()
    };
    let (planes, groups) = ([plane(who.plane())].into(), [group()].into());
    let (request, holder, gateway) = (key(counter), who.holder(), false);
    Command::Register { request, holder, host, planes, groups, after, gateway }
}

fn commands(page: &Page, output: ModelEntry) -> Vec<Command> {
    let next = page.index + 1;
    let step = |switchover, event, proof| Command::Advance {
        switchover,
        event,
        question: None,
        proof,
        converging: Vec::new(),
        note: Default::default(),
        verification: None,
    };
    let last = || page.saga.as_ref().map_or(SwitchoverId { index: 0, nth: 0 }, |last| last.0);
    // The offset keeps this key distinct from those of the initial entries.
    let request = key(1_000 + next);
    match output {
        ModelEntry::Register(who) => vec![register(who, 1_000 + next)],
        ModelEntry::Return(who, fence) => {
            let fences = [(group(), u64::from(fence))].into();
            let (holder, mut after) = (who.holder(), BTreeSet::new());
            if who == HolderProcess::EastAgain {
                after.insert(HolderProcess::East.holder().run);
            }
            vec![Command::Return { request, holder, fences, after, resigns: BTreeSet::new() }]
        }
        ModelEntry::Fence => {
            let to = plane(page.active().map_or(0, |(active, _)| 1 - active));
            let moved = Move { group: group(), to, base: page.route.1 };
            let (by, reason, kind) = ("ann".to_owned(), String::new(), Kind::Forced);
            let switch = SwitchCommand {
                request,
                by,
                kind,
                moved,
                reason,
                idempotency: None,
                accept_loss: None,
                host_is_off: false,
                overrides: BTreeSet::new(),
                proposer: false,
            };
            let id = SwitchoverId { index: next, nth: 0 };
            vec![Command::Switch(switch), step(id, Event::Fence, None)]
        }
        ModelEntry::Activate(fence, proof) => {
            let proof = FenceProof { fence: fence.into(), proof };
            vec![step(last(), Event::Activate, Some(proof))]
        }
        ModelEntry::WayBack(fence, proof) => {
            let proof = FenceProof { fence: fence.into(), proof };
            let undo = step(last(), Event::Undo, None);
            vec![undo, step(last(), Event::UndoRouted, Some(proof))]
        }
    }
}

/// Returns the example cluster, with its group made exclusive under these lease terms.
fn cluster(terms: Terms) -> biplane_kernel::ledger::Cluster {
    let text = include_str!("../../../config/cluster.toml");
    let mut cluster = parse_cluster("cluster.toml", text).expect("the example is sound").cluster;
    let enforcement = Enforcement::Cooperative;
    let (start, timeout) = (Duration::from_secs(1), Duration::from_secs(1));
    let settings = cluster.groups.get_mut(&group()).expect("the example has it");
    settings.exclusive = Some(Exclusive { terms, enforcement, start, timeout });
    cluster
}
