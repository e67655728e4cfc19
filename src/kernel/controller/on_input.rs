//! Dispatches each input and peer message to the controller's components. The handlers are short,
//! and leave most work to the stages that run after each input.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{MemberId, ProbeResult, ServiceName, read_json, reasons};
use bytes::Bytes;

use super::gateway::registry::of_known_groups;
use super::member::distances::Distances;
use super::member::raising::outdated_peer;
use super::observer::seen::seen_frame;
use super::observer::unrunnable::UNASKED;
use super::paths::registry::{pass_on, pass_on_crossings};
use super::peer::{ObserverHeartbeat, PeerMessage};
use super::users::records::GatewayRecords;
use super::{CarrierReport, Controller, DataPlaneHint, GatewayReport, Input, Level, Sink};
use crate::consensus::{FORGOTTEN, SnapshotRecord, WireError, is_answer};
use crate::ledger::{Command, Ledger, MemberCommand, PREVIOUS_RULESET};

/// Checks that a leader's snapshot can replace this node's ledger.
fn readable(snapshot: &SnapshotRecord) -> Result<(), String> {
    let ledger = Ledger::from_bytes(&snapshot.data).map_err(|error| error.to_string())?;
    if ledger.index() == snapshot.index {
        return Ok(());
    }
    Err(format!("it holds the state at {}, not at {}", ledger.index(), snapshot.index))
}

fn is_heartbeat_of_upgraded(frame: &Bytes) -> bool {
    matches!(
        PeerMessage::decode(frame),
        Some(PeerMessage::Heartbeat { ruleset: PREVIOUS_RULESET.., .. })
    )
}

impl Controller {
    pub(super) fn on_input(&mut self, input: Input) {
        match input {
            Input::TimePassed => {}
            Input::Peer { from, frame } => self.on_peer(from, &frame),
            Input::PeerUnreachable(controller) => self.consensus.unreachable(controller),
            Input::BulkSent { to, delivered } => self.consensus.snapshot_sent(to, delivered),
            Input::Persisted { number } => {
                self.participation.on_persisted(number);
                self.cx.speeds.on_persisted(number, self.cx.now);
                self.consensus.persisted(number);
            }
            Input::DiskFailed(why) => self.leave_consensus("disk", why),
            Input::Probed(result) => self.on_probed([result]),
            Input::ProbedMany(results) => self.on_probed(results),
            Input::Receipt(receipt) => {
                if !self.soft.comparing.on_receipt(&self.cx, &receipt) {
                    self.leader.on_receipt(&self.cx, &mut self.out, receipt);
                }
            }
            Input::LoginsFailed { count, from } => self.logins.on_failed(&self.cx, count, from),
            Input::Request(request) => self.on_request(request),
            Input::Hint(hint) => {
                self.out.broadcast(&self.cx, &PeerMessage::Hint(hint.clone()));
                self.on_hint(&hint);
            }
            Input::Gateway(report) | Input::GatewayWithUsers(report) => {
                let report = of_known_groups(&self.cx.ledger, report);
                self.out.broadcast(&self.cx, &PeerMessage::Gateway(report.clone().into()));
                self.soft.losses.pass_on(&self.cx, &mut self.out, &report);
                self.soft.comparing.on_traffic(&self.cx, &report.gateway, &report.traffic);
                self.soft.shifting.pass_on(&self.cx, &mut self.out, &report);
                if let Some(records) = GatewayRecords::of(&report) {
                    records.pass_on(&self.cx, &mut self.out);
                    self.on_records(records);
                }
                self.soft.users.pass_on(&self.cx, &mut self.out, &report);
                if !report.drained.is_empty() {
                    let message =
                        PeerMessage::Drained(report.gateway.clone(), report.drained.clone());
                    self.out.broadcast(&self.cx, &message);
                    self.leader.on_drained(&self.cx.ledger);
                }
                self.on_gateway(report);
            }
            Input::ClusterFile(cluster) => {
                // Otherwise the configuration would be in memory three times: from the log, from the
                // changed file, and from the file at the start.
                self.cx.ledger.share_config(&cluster);
                if self.cx.ledger.config().is_some() {
                    self.cx.file = Arc::new(self.cx.file.without_groups());
                }
                self.soft.file.on_changed(&mut self.out, cluster);
                self.soft.file.compare(&self.cx, &mut self.out, self.publishing.in_quorum());
            }
            Input::Credentials { until, report } => {
                self.soft.cards.on_own_certificate(&mut self.out, until);
                self.soft.credentials.on_own(&self.cx, &mut self.out, report);
            }
            Input::Upkeep(report) => {
                self.soft.upkeep.on_own(&self.cx, &mut self.out, report);
            }
            Input::CarrierPaths(report) => {
                if let Some(kept) = self.on_carrier_paths(Arc::unwrap_or_clone(report)) {
                    pass_on(&self.cx, &mut self.out, &kept, PeerMessage::CarrierPaths);
                }
            }
            Input::OwnPaths(report) => {
                pass_on(&self.cx, &mut self.out, &report, PeerMessage::OwnPaths);
                self.soft.paths.on_controller(&self.cx, &mut self.out, self.cx.me, report);
            }
            Input::Crossings(report) => {
                pass_on_crossings(&self.cx, &mut self.out, &report);
                self.soft.paths.on_agent(&self.cx, &mut self.out, Arc::unwrap_or_clone(report));
            }
            Input::WallClock(wall) => {
                if self.cx.on_own_clock(wall) {
                    self.soft.cards.on_clock_jump(&mut self.out);
                }
            }
            Input::Stopping => {
                self.snapshot_due = true;
                if self.consensus.transfer_leadership() {
                    let text = "asked to stop: handing leadership over".to_owned();
                    self.out.event(Level::Info, "leader", None, text);
                }
            }
        }
    }

    fn on_probed(&mut self, results: impl IntoIterator<Item = ProbeResult>) {
        let mut suspects = Vec::new();
        for result in results {
            self.soft.comparing.on_probed(self.soft.local.prober(), &result);
            suspects.extend(self.soft.local.on_probed(&self.cx, result));
        }
        self.report_suspects(suspects);
    }

    fn on_peer(&mut self, from: MemberId, frame: &Bytes) {
        if self.cx.roster().get(from).is_none() {
            return self.on_non_controller(from, frame);
        }
        if self.soft.peers.is_outdated(from) {
            if !is_heartbeat_of_upgraded(frame) {
                return;
            }
            self.out.view_changed();
        }
        if let Some(message) = PeerMessage::raft_in(frame) {
            self.record_contact(from);
            return self.on_raft(from, &message);
        }
        let Some(message) = PeerMessage::decode(frame) else {
            let text = format!("controller {from} sent a frame that this version cannot read");
            return self.out.event(Level::Warn, "peer", None, text);
        };
        if let PeerMessage::Heartbeat { apart, applied, ruleset, .. } = &message {
            self.soft.peers.on_heartbeat(from, *applied, *ruleset);
            if self.soft.peers.is_outdated(from) {
                self.out.view_changed();
                return self.out.event(Level::Error, "peer", None, outdated_peer(&self.cx, from));
            }
            self.soft.peers.on_apart(&mut self.out, from, *apart);
        }
        self.record_contact(from);
        match message {
            PeerMessage::Raft(bytes) => self.on_raft(from, &Bytes::from(bytes)),
            PeerMessage::Ahead { committed, last } => {
                self.leave_consensus("log", format!(
                    "controller {from} leads with a log that ended at entry {last}, and here entries up to {committed} \
                     are committed: {FORGOTTEN}"
                ));
            }
            PeerMessage::Heartbeat { incarnation, applied, .. } => {
                self.soft.cards.greet(&self.cx, &mut self.out, from, incarnation);
                if !self.soft.peers.apart().contains(&from) {
                    let by_leader = self.consensus.leader() == Some(from);
                    self.participation.on_applied_elsewhere(&self.cx, applied, by_leader);
                }
            }
            PeerMessage::Card { wall, certificate_until } => {
                self.cx.on_clock_of(from, biplane_model::WallTime(wall));
                self.soft.cards.on_card(&self.cx, &mut self.out, from, wall, certificate_until);
            }
            PeerMessage::Slowness(slowness) => {
                self.cx.speeds.on_report(from, slowness, self.cx.now)
            }
            PeerMessage::Holders(holders) => self.soft.holders.on_holders(&self.cx, holders),
            PeerMessage::WantSeen { ask, group } => {
                self.out.send(from, seen_frame(ask, &self.soft.local.seen(&self.cx, &group)));
            }
            PeerMessage::Seen { ask, seen } => self.on_seen(from, ask, &seen),
            PeerMessage::Digest { index, digest } => {
                let agreed =
                    self.soft.agreement.on_digest(&self.cx, &mut self.out, from, index, digest);
                agreed.unwrap_or_else(|why| self.leave_consensus("state", why));
            }
            PeerMessage::Forward(commands) => {
                if self.leader.leads() {
                    take_forwarded(&mut self.out, from, commands);
                }
            }
            PeerMessage::Suspect(services) => self.on_suspects(services),
            PeerMessage::Gateway(word) => {
                self.on_gateway(of_known_groups(&self.cx.ledger, word.into()))
            }
            PeerMessage::Losses(gateway, incarnation, lost) => {
                self.soft.losses.on_losses(&self.cx, gateway, incarnation, lost);
            }
            PeerMessage::Traffic(gateway, traffic) => {
                self.soft.comparing.on_traffic(&self.cx, &gateway, &traffic);
                self.soft.shifting.on_traffic(&self.cx, gateway, traffic)
            }
            PeerMessage::Users(gateway, observations) => {
                self.soft.users.on_observations(&self.cx, gateway, observations);
            }
            PeerMessage::Drained(gateway, holds) => {
                self.soft.gateways.on_drained(&gateway, holds);
                self.leader.on_drained(&self.cx.ledger);
            }
            PeerMessage::Served(json) => {
                if let Ok(records) = read_json(&json) {
                    self.on_records(records);
                }
            }
            PeerMessage::Slow(json) => {
                if let Ok(findings) = read_json(&json) {
                    self.soft.slow.on_findings(&self.cx, from, findings);
                }
            }
            PeerMessage::Credentials(reported) => {
                self.soft.credentials.on_report(&self.cx, from, reported)
            }
            PeerMessage::Upkeep(reported) => self.soft.upkeep.on_report(&self.cx, from, reported),
            PeerMessage::Awaited(reported) => {
                self.soft.awaited.on_controller_report(&mut self.out, reported)
            }
            PeerMessage::CarrierPaths(json) => {
                read_json(&json).ok().and_then(|report| self.on_carrier_paths(report));
            }
            PeerMessage::OwnPaths(json) => self.on_controller_paths(from, &json),
            PeerMessage::Crossings(json) => {
                if let Ok(report) = read_json(&json) {
                    self.soft.paths.on_agent(&self.cx, &mut self.out, report);
                }
            }
            PeerMessage::RoundTrips(row) => self.on_round_trips(from, row),
            PeerMessage::Hint(hint) => self.on_hint(&hint),
            PeerMessage::OffersToLead => self.hand_over_to_third_site(from),
            // Only standalone observers send `Present` (their heartbeat), and only they receive
            // `Brief` (a state update).
            PeerMessage::Present(_) | PeerMessage::Brief(_) => {}
        }
    }

    /// Records that a message arrived from a controller or an observer.
    fn record_contact(&mut self, from: MemberId) {
        self.soft.peers.record_contact(from, self.cx.now);
        // A controller that is out of consensus receives no confirmation rounds, so it does not
        // count as a live observer.
        if !self.soft.peers.apart().contains(&from) {
            self.leader.on_observer_contact(from, self.cx.now);
        }
    }

    fn on_raft(&mut self, from: MemberId, message: &Bytes) {
        if self.participation.stands_apart() {
            return;
        }
        let Err(error) = self.consensus.step(from, message, readable) else {
            if is_answer(message) {
                self.leader.on_raft_answer(from, self.cx.now);
            }
            return;
        };
        match error {
            WireError::Forgotten { .. } | WireError::Contradicts { .. } => {
                self.leave_consensus("log", error.to_string());
            }
            error => {
                if let WireError::Ahead { committed, last } = error {
                    let frame = PeerMessage::Ahead { committed, last }.encode();
                    self.out.send(from, frame);
                }
                let text = format!("controller {from} sent a consensus message: {error}");
                self.out.event(Level::Warn, "peer", None, text);
            }
        }
    }

    /// Handles a frame from a controller that the ledger does not list. A controller that has left
    /// is ignored. A controller that joined while this member was away is not, because it may be
    /// the leader or need this member's vote.
    fn on_unknown_controller(&mut self, from: MemberId, frame: &Bytes) {
        let is_newer = from > self.cx.roster().highest_id() || self.consensus.is_joining();
        if let Some(message) = PeerMessage::raft_in(frame).filter(|_| is_newer) {
            self.on_raft(from, &message);
        } else if self.consensus.is_joining()
            && let Some(PeerMessage::Heartbeat { applied: 1.., .. }) = PeerMessage::decode(frame)
        {
            // This controller is joining, and its cluster file does not list the member that it
            // replaces. That controller may be the leader, which waits for this heartbeat.
            self.out.send(from, self.heartbeat().encode());
        }
    }

    /// Handles a frame from a non-member: a configured standalone observer, or an unknown
    /// controller.
    fn on_non_controller(&mut self, from: MemberId, frame: &Bytes) {
        if !self.briefs.knows(from) {
            return self.on_unknown_controller(from, frame);
        }
        match PeerMessage::decode(frame) {
            Some(PeerMessage::Present(present)) => {
                self.record_contact(from);
                self.briefs.on_present(from, present);
                let ObserverHeartbeat { wall, certificate_until, .. } = present;
                self.soft.cards.on_card(&self.cx, &mut self.out, from, wall, certificate_until);
            }
            Some(PeerMessage::Forward(commands)) => {
                if self.leader.leads() {
                    self.briefs.on_observer_commands(&mut self.out, from, &commands);
                }
            }
            Some(PeerMessage::Suspect(services)) => self.on_suspects(services),
            Some(PeerMessage::Seen { ask, seen }) => self.on_seen(from, ask, &seen),
            Some(_) => self.briefs.turn_away(
                &mut self.out,
                from,
                "it sent a message that only controllers may send",
            ),
            None => self.briefs.turn_away(
                &mut self.out,
                from,
                "it sent a frame that this version cannot read",
            ),
        }
    }

    /// Handles a gateway's hint. It makes every observer probe the group's services at once, but
    /// never counts as a vote.
    fn on_hint(&mut self, hint: &DataPlaneHint) {
        let Some(config) = self.cx.ledger.config().cloned() else { return };
        let Some(route) = config.routes.get(&hint.route) else { return };
        let Some(group) = config.groups.get(&route.group) else { return };
        let services = group.services.iter().cloned().collect();
        self.soft.local.hasten(self.cx.now, &services);
        let Some(plane) = config.plane_index(&hint.plane) else { return };
        let critical = |name: &&_| config.services.get(*name).is_some_and(|s| s.critical);
        if let Some(service) = group.services.iter().find(critical) {
            self.leader.suspect(&self.cx, service, plane, reasons::suspected_by_gateway());
        }
    }

    fn on_suspects(&mut self, services: Vec<(ServiceName, u8)>) {
        for (service, plane) in services {
            self.leader.suspect(&self.cx, &service, plane.into(), reasons::suspected_by_observer());
        }
    }

    fn on_seen(&mut self, from: MemberId, ask: u64, seen: &str) {
        if ask == UNASKED {
            self.soft.unmade.on_controller_report(&self.cx, &mut self.out, from, seen);
        } else if Distances::is_echo(ask) {
            if self.cx.distances.on_echo(self.cx.me, self.cx.now, from, ask) {
                self.out.view_changed();
            }
            self.soft.cards.on_distance();
        } else {
            self.explaining.on_seen(from, ask, seen);
        }
    }

    fn on_round_trips(&mut self, from: MemberId, row: BTreeMap<MemberId, u64>) {
        if self.cx.distances.on_shared(from, row) {
            self.out.view_changed();
        }
    }

    fn on_controller_paths(&mut self, from: MemberId, json: &[u8]) {
        if let Ok(report) = read_json(json) {
            self.soft.paths.on_controller(&self.cx, &mut self.out, from, report);
        }
    }

    /// Stores a gateway's or driver's path report. Returns the stored report if it is new.
    fn on_carrier_paths(&mut self, report: CarrierReport) -> Option<Arc<CarrierReport>> {
        let kept = self.soft.paths.on_carrier(&self.cx, &mut self.out, report)?;
        self.soft.comparing.on_mirrored(&self.cx, &kept);
        let routes = &self.cx.ledger.config()?.routes;
        let groups: Vec<_> =
            kept.routes.keys().filter_map(|it| Some(routes.get(it)?.group.clone())).collect();
        self.leader.on_gateway(&self.cx.ledger, &groups);
        Some(kept)
    }

    fn on_records(&mut self, records: GatewayRecords) {
        let shown = self.soft.served.on_records(&self.cx, records);
        self.soft.paths.show_users(&mut self.out, shown);
    }

    fn on_gateway(&mut self, report: GatewayReport) {
        let paths = self.soft.paths.reports().last_of(&report.gateway);
        let kind = paths.map(|paths| paths.kind).unwrap_or_default();
        let changed = self.soft.gateways.on_report(&self.cx, &mut self.out, report, kind);
        self.leader.on_gateway(&self.cx.ledger, &changed);
    }
}

/// Queues the commands that another controller forwarded. Accepts only those that it issues in its
/// own name.
fn take_forwarded(out: &mut Sink, from: MemberId, commands: Vec<Bytes>) {
    for bytes in commands {
        let Ok(command) = read_json::<Command>(&bytes) else { continue };
        let own = match &command {
            Command::Report { observer, .. } | Command::Ballot { observer, .. } => {
                *observer == from
            }
            Command::Faults { observer, .. } => *observer == from,
            Command::LoginsFailed { member, .. } => *member == from,
            Command::Switch(switch) | Command::Propose(switch) => switch.request.member == from,
            Command::Reconfigure(config) => config.request.member == from,
            Command::Members(MemberCommand::Request { request, .. }) => request.member == from,
            Command::Intervene(intervene) => intervene.request.member == from,
            Command::Drill(drill) => drill.request.member == from,
            Command::Shift(shift) => shift.request.member == from,
            Command::SiteDrill(it) => it.request.member == from,
            Command::Evacuate(it) => it.request.member == from,
            Command::AbortEvacuation(it) => it.request.member == from,
            Command::Steer(steer) => steer.request.member == from,
            Command::Upgrade(it) => it.request.member == from,
            Command::Freeze { request, .. }
            | Command::Drain { request, .. }
            | Command::Work { request, .. }
            | Command::AbortDrill { request, .. }
            | Command::Answer { request, .. }
            | Command::Acknowledge { request, .. }
            | Command::Register { request, .. }
            | Command::Started { request, .. }
            | Command::Database { request, .. }
            | Command::Rejoin { request, .. }
            | Command::Order { request, .. }
            | Command::Return { request, .. }
            | Command::RemoveHolder { request, .. }
            | Command::RemoveGateway { request, .. }
            | Command::Certify { request, .. }
            | Command::Token { request, .. } => request.member == from,
            // Only the leader issues these, from its own state.
            Command::Configure(_)
            | Command::ConfigText { .. }
            | Command::Members(MemberCommand::Step { .. } | MemberCommand::Release { .. })
            | Command::Tick {}
            | Command::Slow { .. }
            | Command::RewindTime { .. }
            | Command::ObserverLost { .. }
            | Command::Question { .. }
            | Command::Decide { .. }
            | Command::Advance { .. }
            | Command::HookEnded { .. }
            | Command::WakeEnded { .. }
            | Command::Scheduled { .. }
            | Command::FreezeWindow { .. }
            | Command::Lag { .. }
            | Command::UsersFail { .. }
            | Command::Impact { .. }
            | Command::TrialFailed { .. }
            | Command::WayIn { .. }
            | Command::Withdraw { .. }
            | Command::HoldUsers { .. }
            | Command::Relieve(_)
            | Command::Standby(_)
            | Command::Lost { .. }
            | Command::CutShort { .. }
            | Command::JourneyCalled { .. }
            | Command::Compared { .. }
            | Command::Ask { .. }
            | Command::AskOver { .. }
            | Command::Alarms { .. }
            | Command::Notified { .. }
            | Command::ForgetSeats { .. }
            | Command::Dissolve { .. }
            | Command::Outrank { .. }
            | Command::AskDevice { .. }
            | Command::Confirm { .. }
            | Command::DeviceFailed { .. }
            | Command::Raise { .. } => false,
        };
        if own {
            out.offer(command);
        }
    }
}
