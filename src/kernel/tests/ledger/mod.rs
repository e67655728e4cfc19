//! Tests of the ledger, with one module per topic. This file holds the shared fixtures.

mod access;
mod alarms;
mod asks;
mod both_forms;
mod bounds;
mod calendar;
mod config;
mod controllers;
mod cut_short;
mod databases;
mod devices;
mod doors;
mod downtime;
mod drills;
mod dry_runs;
mod dwells;
mod evacuations;
mod excluded;
mod failbacks;
mod failovers;
mod faults;
mod follows;
mod gateways;
mod golden;
mod incidents;
mod kinds;
mod leases;
mod members;
mod months;
mod proposers;
mod questions;
mod random;
mod ratify;
mod requests;
mod restores;
mod rewinds;
mod rules;
mod ruleset_10;
mod ruleset_11;
mod ruleset_12;
mod ruleset_9;
mod schedules;
mod settings;
mod shifts;
mod splits;
mod standby;
mod succession;
mod switchovers;
mod trials;
mod two_persons;
mod users;
mod wakings;
mod ways_in;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_kernel::health::{Require, Service};
use biplane_kernel::ledger::*;
use biplane_kernel::switchover::{Event, Kind, State};
use biplane_kernel::zone::{CutOff, Fixed, Soa, ZoneName, ZoneSettings};
use biplane_model::{
    AccessRole, AlarmId, AskId, Epoch, EventId, GroupName, Incarnation, LedgerTime, MemberId,
    MemberName, NotifyName, PlaneName, PrincipalName, QuestionId, Reason, Reasons, ServiceName,
    SiteName, StatePair, SwitchoverId, WallTime,
};
use both_forms::BothForms;
use settings::{settings, zone};

fn group(name: &str) -> GroupName {
    GroupName::new(name).expect("a good name")
}

fn plane(name: &str) -> PlaneName {
    PlaneName::new(name).expect("a good name")
}

fn service(name: &str) -> ServiceName {
    ServiceName::new(name).expect("a good name")
}

fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// Parses `"web=du imap=uu"`. The two letters are a service's states on east and west: `u` is up,
/// `d` is down, `g` is degraded and `?` is unknown. Test helpers take such a string as `said`.
fn states(text: &str) -> BTreeMap<ServiceName, StatePair> {
    let pair = |word: &str| {
        let (name, letters) = word.split_once('=').expect("name=letters");
        (service(name), StatePair::from(letters))
    };
    text.split_whitespace().map(pair).collect()
}

fn key(controller: u64, counter: u64) -> RequestKey {
    RequestKey::new(MemberId(controller), Incarnation(1), counter)
}

/// A test fixture: a ledger, with the term, time and counters that a leader would add to each
/// entry.
#[derive(Clone, Debug)]
struct TestLedger {
    ledger: Ledger,
    pub(super) term: u64,
    at: u64,
    seq: u64,
    counter: u64,
    forms: BothForms,
}

impl TestLedger {
    /// Returns a configured ledger without any health reports.
    fn new() -> Self {
        Self::with(cluster())
    }

    fn empty() -> Self {
        let (ledger, forms) = (Ledger::default(), BothForms::new());
        Self { ledger, term: 1, at: 1_000, seq: 0, counter: 0, forms }
    }

    fn with(cluster: Cluster) -> Self {
        let mut book = Self::empty();
        book.log(vec![Command::Configure(Box::new(cluster))]);
        book
    }

    /// Returns a ledger in which `shop` fails over automatically, and a confirmation round whose
    /// votes show east down and west up.
    fn ready() -> (Self, QuestionId) {
        let mut book = Self::new();
        let round = book.ask("shop");
        book.all_vote(round, "web=du");
        (book, round)
    }

    /// Changes the state by way of its snapshot, where the entries would be beside a test's point.
    fn edit_snapshot(&mut self, edit: impl FnOnce(&mut serde_json::Value)) {
        let mut snapshot: serde_json::Value =
            serde_json::from_slice(&self.ledger.to_bytes()).unwrap();
        edit(&mut snapshot["ledger"]);
        let edited = Ledger::from_bytes(snapshot.to_string().as_bytes()).unwrap();
        assert!(edited != self.ledger, "the edit has changed no field");
        self.ledger = edited;
    }

    fn entry(&self, commands: Vec<Command>) -> Vec<u8> {
        let envelope = Envelope {
            format: FORMAT,
            at: LedgerTime(self.at),
            wall: WallTime(1_700_000_000_000 + self.at),
            by: MemberId(1),
            commands,
        };
        envelope.encode()
    }

    fn log(&mut self, commands: Vec<Command>) -> Vec<Applied> {
        self.log_bytes(&self.entry(commands))
    }

    fn log_bytes(&mut self, bytes: &[u8]) -> Vec<Applied> {
        self.forms.apply(self.ledger.index() + 1, self.term, bytes);
        self.ledger.apply(self.ledger.index() + 1, self.term, bytes)
    }

    /// Advances ledger time by logging a tick.
    fn pass(&mut self, span: Duration) -> Vec<Applied> {
        self.at += u64::try_from(span.as_millis()).expect("a short span");
        self.log(vec![Command::Tick {}])
    }

    fn ask(&mut self, name: &str) -> QuestionId {
        let index = self.ledger.index() + 1;
        let mut asked = question(&[name]);
        if let Command::Question { config, .. } = &mut asked {
            *config = self.ledger.config_version();
        }
        self.log(vec![asked]);
        QuestionId { term: self.term, index }
    }

    fn ballot(&mut self, round: QuestionId, observer: u64, output: &str) -> Command {
        self.seq += 1;
        ballot(round, observer, (1, self.seq), false, output)
    }

    fn all_vote(&mut self, round: QuestionId, output: &str) {
        let votes = [1, 2, 3].map(|observer| self.ballot(round, observer, output));
        self.log(votes.to_vec());
    }

    fn report(&mut self, observer: u64, output: &str) -> Vec<Applied> {
        self.seq += 1;
        let command = report(observer, (1, self.seq), false, output);
        self.log(vec![command])
    }

    fn all_report(&mut self, output: &str) {
        for observer in 1..=3 {
            self.report(observer, output);
        }
    }

    fn to(&self, name: &str, target: &str) -> Move {
        let base = self.epoch(name);
        Move { group: group(name), to: plane(target), base }
    }

    fn epoch(&self, name: &str) -> Epoch {
        self.ledger.routes()[&group(name)].epoch
    }

    fn on(&self, name: &str) -> String {
        self.ledger.routes()[&group(name)].plane.to_string()
    }

    fn decide(&mut self, question: QuestionId, name: &str, target: &str) -> Vec<Applied> {
        let moves = vec![self.to(name, target)];
        self.log(vec![Command::Decide { question, moves }])
    }

    /// Applies an operator's switchover request, and returns its outcome.
    fn switch(&mut self, kind: Kind, name: &str, target: &str) -> Outcome {
        let command = self.switch_command(kind, name, target);
        self.settle(Command::Switch(command))
    }

    fn switch_command(&mut self, kind: Kind, name: &str, target: &str) -> SwitchCommand {
        self.counter += 1;
        SwitchCommand {
            request: key(1, self.counter),
            by: "operator".to_owned(),
            kind,
            moved: self.to(name, target),
            reason: "test".to_owned(),
            idempotency: None,
            accept_loss: None,
            host_is_off: false,
            overrides: BTreeSet::new(),
            proposer: false,
        }
    }

    fn settle(&mut self, command: Command) -> Outcome {
        let applied = self.log(vec![command]);
        let settled = |change: Applied| match change {
            Applied::Settled(_, outcome) => Some(outcome),
            _ => None,
        };
        applied.into_iter().find_map(settled).expect("a request is settled")
    }

    fn freeze(&mut self, on: bool) -> Command {
        self.counter += 1;
        Command::Freeze {
            request: key(1, self.counter),
            by: "operator".to_owned(),
            groups: BTreeSet::new(),
            on,
            reason: "release".to_owned(),
            for_ms: None,
            abort: false,
        }
    }

    fn drain(&mut self, name: &str, on: bool) -> Command {
        self.counter += 1;
        Command::Drain {
            request: key(1, self.counter),
            by: "operator".to_owned(),
            plane: plane(name),
            on,
            reason: "works".to_owned(),
            for_ms: None,
        }
    }

    fn freeze_for(&mut self, span: Duration, abort: bool) -> Command {
        let Command::Freeze { request, by, groups, on, reason, .. } = self.freeze(true) else {
            unreachable!("it was just made")
        };
        let for_ms = u64::try_from(span.as_millis()).ok();
        Command::Freeze { request, by, groups, on, reason, for_ms, abort }
    }

    fn drain_for(&mut self, name: &str, span: Duration) -> Command {
        let Command::Drain { request, by, plane, on, reason, .. } = self.drain(name, true) else {
            unreachable!("it was just made")
        };
        let for_ms = u64::try_from(span.as_millis()).ok();
        Command::Drain { request, by, plane, on, reason, for_ms }
    }

    fn answer(&mut self, ask: AskId, approve: bool) -> Command {
        self.counter += 1;
        Command::Answer {
            request: key(1, self.counter),
            by: "ann".to_owned(),
            ask,
            approve,
            reason: "seen".to_owned(),
        }
    }

    fn acknowledge(&mut self, alarm: AlarmId) -> Command {
        self.counter += 1;
        Command::Acknowledge {
            request: key(1, self.counter),
            by: "ann".to_owned(),
            alarm,
            reason: "on it".to_owned(),
        }
    }

    /// Returns a ledger at ruleset 3 with an open approval request for `shop`, after votes that
    /// show east down and west up.
    fn asked() -> (Self, QuestionId, AskId) {
        let mut book = Self::with(asking());
        book.log(vec![Command::Raise { ruleset: 3 }]);
        let (question, ask) = book.request_approval();
        (book, question, ask.expect("people are asked"))
    }

    fn request_approval(&mut self) -> (QuestionId, Option<AskId>) {
        let question = self.ask("shop");
        self.all_vote(question, "web=du");
        let moves = vec![self.to("shop", "west")];
        self.log(vec![Command::Ask { question, moves }]);
        (question, self.ledger.groups()[&group("shop")].ask)
    }

    fn token(&mut self, name: &str, change: TokenChange) -> Command {
        self.counter += 1;
        Command::Token {
            request: key(1, self.counter),
            by: "operator".to_owned(),
            name: PrincipalName::new(name).expect("a good name"),
            change,
        }
    }

    fn config_command(&mut self, base: u64, cluster: Cluster) -> ConfigCommand {
        self.counter += 1;
        ConfigCommand {
            request: key(1, self.counter),
            by: "operator".to_owned(),
            reason: "more".to_owned(),
            base,
            text: format!("# {} groups\n", cluster.groups.len()),
            cluster: Box::new(cluster),
        }
    }

    /// Replaces the configuration, and returns the outcome.
    fn configure(&mut self, cluster: Cluster) -> Outcome {
        let command = self.config_command(self.ledger.config_version(), cluster);
        self.settle(Command::Reconfigure(command))
    }

    fn advance(&mut self, id: SwitchoverId, event: Event) -> Vec<Applied> {
        let round = self.ledger.groups()[&self.ledger.switchovers()[&id].group].question;
        self.log(vec![advance(id, event, round)])
    }

    fn state(&self, id: SwitchoverId) -> State {
        self.ledger.switchovers()[&id].state
    }

    /// Returns whether an event has a text of this kind. Texts have kinds from ruleset 9 on.
    fn has_event(&self, kind: &str) -> bool {
        self.ledger.events().kept.iter().any(|event| event.text.kind() == Some(kind))
    }

    /// Returns the latest switchover of a group.
    fn last(&self, name: &str) -> Option<SwitchoverId> {
        self.ledger.groups()[&group(name)].switchover
    }
}

fn question(groups: &[&str]) -> Command {
    let groups = groups.iter().map(|name| group(name)).collect();
    Command::Question { groups, config: 1, why: "test".into() }
}

fn ballot(
    question: QuestionId,
    observer: u64,
    word: (u64, u64),
    isolated: bool,
    output: &str,
) -> Command {
    Command::Ballot {
        question,
        observer: MemberId(observer),
        incarnation: Incarnation(word.0),
        seq: word.1,
        isolated,
        states: states(output),
    }
}

fn report(observer: u64, word: (u64, u64), isolated: bool, output: &str) -> Command {
    Command::Report {
        observer: MemberId(observer),
        incarnation: Incarnation(word.0),
        seq: word.1,
        isolated,
        states: states(output),
    }
}

fn advance(switchover: SwitchoverId, event: Event, question: Option<QuestionId>) -> Command {
    let proof = None;
    let converging = Vec::new();
    let note = Reason::default();
    Command::Advance { switchover, event, question, proof, converging, note, verification: None }
}

fn refused(applied: &[Applied]) -> Vec<&RefusalReason> {
    let mut reasons = Vec::new();
    for change in applied {
        if let Applied::Refused(_, reason) = change {
            reasons.push(reason);
        }
    }
    reasons
}

fn cluster() -> Cluster {
    let site = |name: &str| SiteName::new(name).expect("a good name");
    let address = |id: u64, port: u16| {
        std::net::SocketAddr::from(([10, 1, 0, u8::try_from(id).expect("small")], port))
    };
    let controller = |(id, at): (u64, &str)| {
        let controller = Member {
            id: MemberId(id),
            name: MemberName::new(at).expect("a good name"),
            site: site(at),
            role: Role::Controller,
            member_address: address(id, 7410).into(),
            api_address: Some(address(id, 7400).into()),
            dns_address: Some(address(id, 53).into()),
        };
        (controller.id, controller)
    };
    let served = |critical| Service {
        critical,
        checks: BTreeMap::new(),
        require: Require::All,
        calls: Vec::new(),
    };
    Cluster {
        name: MemberName::new("test").expect("a good name"),
        planes: ["east", "west"].map(|name| Plane::new(plane(name), site(name))),
        members: [(1, "east"), (2, "west"), (3, "third")].map(controller).into(),
        observers: BTreeMap::new(),
        services: [("web", true), ("stats", false), ("imap", true)]
            .map(|(name, critical)| (service(name), served(critical)))
            .into(),
        groups: BTreeMap::from([
            (group("shop"), settings(&["web", "stats"])),
            (group("mail"), settings(&["imap"])),
        ]),
        zones: ["shop", "mail"].map(zone).into(),
        routes: BTreeMap::new(),
        references: BTreeMap::new(),
        notify: BTreeMap::new(),
        devices: BTreeMap::new(),
        freezes: BTreeMap::new(),
        site_drills: Vec::new(),
        goals: Goals::default(),
        comparison: Default::default(),
        rules: BTreeMap::new(),
        timing: Timing {
            tick: Duration::from_millis(50),
            heartbeat: Duration::from_millis(100),
            election_min: Duration::from_millis(500),
            election_max: secs(1),
            question_window: secs(5),
            observer_silence: secs(3),
            reference_interval: secs(1),
            verify_timeout: secs(5),
            request_timeout: secs(5),
        },
    }
}

/// Returns [`cluster`] with all groups in mode `ask`, and one alarm receiver.
fn asking() -> Cluster {
    let mut asking = cluster();
    for group in asking.groups.values_mut() {
        group.policy.mode = Mode::Ask;
    }
    let kind = NotifyKind::Webhook { url: "http://192.0.2.1/hook".to_owned() };
    let notify = Notify {
        kind,
        format: None,
        timeout: secs(5),
        alive: None,
        console: None,
        site: None,
        audience: Default::default(),
    };
    asking.notify.insert(NotifyName::new("pager").expect("a good name"), notify);
    asking
}

fn condition(kind: AlarmKind, name: &str) -> Condition {
    Condition {
        kind,
        subject: name.to_owned(),
        group: Some(group("shop")),
        plane: None,
        text: format!("{name} is not moved").into(),
    }
}

/// Returns an operator token for `shop` that expires in 2001.
fn token() -> TokenChange {
    TokenChange::Create {
        role: AccessRole::Operator,
        groups: [group("shop")].into(),
        teams: [].into(),
        hash: "00ff".repeat(16),
        expires: Some(WallTime(1_000_000_000_000)),
    }
}

/// Returns [`cluster`] with an extra group, service and zone.
fn wider() -> Cluster {
    let mut wider = cluster();
    wider.services.insert(service("dav"), wider.services[&service("web")].clone());
    let files = Group { home: plane("west"), ..settings(&["dav"]) };
    wider.groups.insert(group("files"), files);
    let (origin, zone) = zone("files");
    wider.zones.insert(origin, zone);
    wider
}
