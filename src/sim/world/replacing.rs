//! Simulates lost disks, and the operator who replaces controllers.
//!
//! A new controller takes over the name, addresses and links of the old one. The old disk moves to
//! a spare machine at the same site, where it stays off if it was lost, and otherwise keeps
//! running. Old and new controllers can thus run side by side, and a lost disk can return.

use std::sync::Arc;

use biplane_kernel::ledger::{
    Cluster, Ledger, Member, MemberWish, NewFile, Replacement, ReplacementStep,
};
use biplane_model::MemberId;
use biplane_model::mutants::{self, Mutant};

use super::World;
use super::event::Event;
use super::watching::Mark;
use crate::action::{Action, MemberAction};
use crate::client::ClientOperation;
use crate::counts::Class;
use crate::disk::Disk;
use crate::queue::{MS, Micros};

/// Interval at which the operator checks the cluster.
const OPERATOR_POLL_INTERVAL: Micros = 200 * MS;

/// The operator's knowledge of the cluster, and the steps taken so far.
#[derive(Clone, Debug, Default)]
pub(super) struct Replacements {
    /// The newest state that any node has published.
    newest: Arc<Ledger>,
    /// The last controller that was set up.
    set_up: Option<MemberId>,
    /// Whether the disk in the spare machine is lost.
    lost: bool,
    /// Whether that disk returned after its controller was released (allowed to stop after its
    /// replacement), without knowing that.
    returned_after_release: bool,
}

impl Replacements {
    /// Creates the state for a cluster that starts with this ledger.
    pub(super) fn beginning_with(newest: Arc<Ledger>) -> Self {
        Self { newest, ..Self::default() }
    }

    pub(super) fn newest(&self) -> Arc<Ledger> {
        Arc::clone(&self.newest)
    }

    /// Records a published ledger. Returns the step that a replacement has reached with it, if any.
    pub(super) fn shown(&mut self, ledger: &Arc<Ledger>) -> Option<Mark> {
        if ledger.index() <= self.newest.index() {
            return None;
        }
        let before = std::mem::replace(&mut self.newest, Arc::clone(ledger));
        let step =
            |ledger: &Ledger| ledger.members().change.as_ref().map(|it| (it.new.id, it.step));
        match (step(&before), step(ledger)) {
            (was, is) if was == is => None,
            (_, Some((_, step))) => Some(Mark::Replacing(step)),
            (was, None) => {
                let (id, _) = was?;
                Some(Mark::Replaced(ledger.config()?.members.get(&id)?.name.clone()))
            }
        }
    }

    /// Returns whether no replacement is in progress.
    pub(super) fn rests(&self) -> bool {
        self.newest.members().change.is_none()
    }
}

impl World {
    fn spare(&self) -> usize {
        self.env.cluster.members.len()
    }

    /// Returns whether the spare machine is empty, or holds the disk of a released controller.
    fn spare_is_free(&self) -> bool {
        let node = &self.processes.nodes[self.spare()];
        let retired = self.replacements.newest.members().retired.get(&node.id);
        node.blank || retired.is_some_and(|retired| retired.released)
    }

    pub(super) fn act_on_controllers(&mut self, action: MemberAction) {
        let done = match action {
            MemberAction::LoseDisk(who) => self.lose_disk(self.processes.who(who)[0]),
            MemberAction::OldDiskReturns => self.return_disk(),
            MemberAction::Replace { who, hold } => self.replace(self.processes.who(who)[0], hold),
            MemberAction::Promote => {
                self.ask_the_quorum(ClientOperation::Members(MemberWish::Promote {}))
            }
            MemberAction::Cancel => {
                self.ask_the_quorum(ClientOperation::Members(MemberWish::Cancel {}))
            }
            MemberAction::Mend => self.mend(),
        };
        if let Err(why) = done {
            self.idle.in_vain.push((Action::Member(action), why));
        }
    }

    /// Destroys a node's disk. Only one may be lost at a time, because a cluster of three cannot
    /// survive the loss of two.
    fn lose_disk(&mut self, place: usize) -> Result<(), &'static str> {
        let ledger = &self.replacements.newest;
        if ledger.config().is_none() {
            return Err("the cluster had not formed yet");
        }
        if !self.replacements.rests() || !self.spare_is_free() || place == self.spare() {
            return Err("the last replacement had not ended");
        }
        self.env.see(Class::LostDisk);
        let node = &self.processes.nodes[place];
        let same = (node.id, node.founders.clone(), Arc::clone(&node.file));
        if mutants::active(Mutant::M16WipedKeepsItsId) {
            self.install(place, same);
            return Ok(());
        }
        self.move_disk(place, self.spare(), false);
        self.replacements.lost = true;
        Ok(())
    }

    fn return_disk(&mut self) -> Result<(), &'static str> {
        let spare = self.spare();
        if self.processes.nodes[spare].blank || self.processes.nodes[spare].lives() {
            return Err("no old disk lay still");
        }
        self.env.see(Class::OldDiskReturned);
        (self.replacements.lost, self.replacements.returned_after_release) =
            (false, self.spare_is_free());
        self.processes.start(&mut self.env, &mut self.dns, spare);
        Ok(())
    }

    fn replace(&mut self, place: usize, hold: bool) -> Result<(), &'static str> {
        let ledger = Arc::clone(&self.replacements.newest);
        let config = ledger.config().ok_or("the cluster had not formed yet")?;
        let holder = self.processes.nodes[place].seat;
        // During a replacement, send the request anyway: the cluster must refuse it.
        let needs_spare = !self.processes.nodes[holder].blank && self.replacements.rests();
        if needs_spare && !self.spare_is_free() {
            return Err("the spare machine was taken");
        }
        let name = self.env.cluster.members.values().nth(holder).map(|controller| &controller.name);
        let old = config.members.values().find(|controller| Some(&controller.name) == name);
        let old = old.ok_or("there was no such member")?;
        let new = Member { id: ledger.members().next_id(config), ..old.clone() };
        let text = format!("# member {}\n", new.id);
        let cluster = Box::new(exchanged(config, old.id, new));
        let file = NewFile { base: ledger.config_version(), text, cluster };
        self.ask_the_quorum(ClientOperation::Members(MemberWish::Replace {
            file,
            hold,
            living: true,
            accept_site: false,
        }))
    }

    /// Takes the next pending step: promotes a learner, cancels a replacement that was not set up,
    /// or replaces a lost disk.
    fn mend(&mut self) -> Result<(), &'static str> {
        let joining = self.replacements.newest.members().change.as_ref().map(|it| it.new.id);
        match (joining, (0..self.spare()).find(|holder| self.processes.nodes[*holder].blank)) {
            (Some(id), _) if self.replacements.set_up == Some(id) => {
                self.ask_the_quorum(ClientOperation::Members(MemberWish::Promote {}))
            }
            (Some(_), _) => self.ask_the_quorum(ClientOperation::Members(MemberWish::Cancel {})),
            (None, Some(holder)) => self.replace(holder, false),
            (None, None) => Ok(()),
        }
    }

    /// Sends a request to a random controller that has a quorum.
    pub(super) fn ask_the_quorum(
        &mut self,
        operation: ClientOperation,
    ) -> Result<(), &'static str> {
        let in_touch = |node: &usize| self.view(*node).is_some_and(|view| view.in_quorum);
        let nodes: Vec<usize> = (0..self.spare()).filter(in_touch).collect();
        let node = *nodes
            .get(self.env.streams.workload.place(nodes.len()))
            .ok_or("there was no quorum")?;
        self.clients.send_operation(&mut self.env, node, operation);
        Ok(())
    }

    /// Runs the operator's periodic check, which starts or stops controllers as the replacement
    /// requires.
    pub(super) fn look_at_controllers(&mut self) {
        self.env.queue.put(self.env.now + OPERATOR_POLL_INTERVAL, Event::MembersLook);
        let ledger = Arc::clone(&self.replacements.newest);
        let spare = self.spare();
        if self.spare_is_free() && !self.replacements.returned_after_release {
            self.processes.crash(&mut self.env, &mut self.dns, spare);
        }
        for holder in 0..spare {
            let node = &self.processes.nodes[holder];
            if !node.blank && ledger.members().retired.contains_key(&node.id) {
                self.take_back(holder);
            }
        }
        if let Some((change, config)) = ledger.members().change.as_ref().zip(ledger.config())
            && change.step == ReplacementStep::Planned
            && self.replacements.set_up != Some(change.new.id)
        {
            self.set_up(change, config);
        }
    }

    /// Undoes a cancelled replacement: the old controller gets its machine back, unless its disk is
    /// lost.
    fn take_back(&mut self, holder: usize) {
        self.env.see(Class::ReplacementCancelled);
        if self.replacements.lost {
            self.processes.crash(&mut self.env, &mut self.dns, holder);
            self.processes.nodes[holder].blank = true;
        } else {
            self.move_disk(self.spare(), holder, true);
        }
    }

    fn set_up(&mut self, change: &Replacement, config: &Cluster) {
        let holder = self.env.book.seat_of(change.old);
        if !self.processes.nodes[holder].blank {
            if !self.spare_is_free() {
                return;
            }
            self.move_disk(holder, self.spare(), true);
            self.replacements.lost = false;
        }
        self.replacements.set_up = Some(change.new.id);
        self.env.book.seats.insert(change.new.id, holder);
        let file = Arc::new(exchanged(config, change.old, change.new.clone()));
        self.install(holder, (change.new.id, Vec::new(), file));
    }

    /// Starts a controller on an empty disk.
    fn install(&mut self, place: usize, born: (MemberId, Vec<MemberId>, Arc<Cluster>)) {
        self.new_disk(place, born);
        self.env.ask_oracles(|oracle, _| oracle.disk_changed(place));
        self.processes.start(&mut self.env, &mut self.dns, place);
    }

    /// Gives a machine an empty disk with this id, these founders (the cluster's initial voters)
    /// and this cluster file.
    pub(super) fn new_disk(
        &mut self,
        place: usize,
        (id, founders, file): (MemberId, Vec<MemberId>, Arc<Cluster>),
    ) {
        self.processes.crash(&mut self.env, &mut self.dns, place);
        let node = &mut self.processes.nodes[place];
        node.disk = Disk::new(node.disk.pace, self.env.params.storage_of(place), id);
        (node.id, node.founders, node.file, node.blank, node.rotten) =
            (id, founders, file, false, false);
    }

    /// Moves a disk to another machine, whose own disk is discarded.
    fn move_disk(&mut self, from: usize, to: usize, start: bool) {
        for place in [from, to] {
            self.processes.crash(&mut self.env, &mut self.dns, place);
            self.env.ask_oracles(|oracle, _| oracle.disk_changed(place));
        }
        let nodes = self.processes.nodes.get_disjoint_mut([from, to]);
        let [source, target] = nodes.expect("a disk moves between two machines");
        std::mem::swap(&mut source.disk, &mut target.disk);
        (target.id, target.seat, target.rotten) = (source.id, source.seat, source.rotten);
        (target.founders, target.file) = (source.founders.clone(), Arc::clone(&source.file));
        target.ruleset = source.ruleset;
        (source.blank, target.blank) = (true, false);
        self.env.book.nodes[to] = std::mem::take(&mut self.env.book.nodes[from]);
        self.env.spare_seat = self.processes.nodes[self.spare()].seat;
        self.replacements.returned_after_release = false;
        if start {
            self.processes.start(&mut self.env, &mut self.dns, to);
        }
    }
}

fn exchanged(config: &Cluster, old: MemberId, new: Member) -> Cluster {
    let mut cluster = config.clone();
    cluster.members.remove(&old);
    cluster.members.insert(new.id, new);
    cluster
}
