//! Wire format of messages between controllers: a format byte followed by postcard. Embedded
//! commands are JSON, so that an older leader can log a newer controller's command without
//! understanding every field.

use std::collections::BTreeMap;

use biplane_model::{
    Epoch, GatewayName, GroupName, Incarnation, MemberId, QuestionId, ServiceName, SwitchoverId,
};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::credential_report::CredentialReport;
use super::input::{DataPlaneHint, GatewayReport};
use super::member::slowness::Slowness;
use super::upkeep_report::UpkeepReport;
use super::users::errors::Observations;
use crate::lease::Holder;
use crate::ledger::{Ballot, Command, ObserverState};
use crate::shift::Traffic;

/// Format version of the frames that controllers exchange.
const FORMAT: u8 = 1;
/// Maximum number of forwarded commands in one frame.
const COMMANDS_MAX: usize = 64;
/// Maximum size of the forwarded commands in one frame, in bytes. A single larger command is sent
/// alone.
const BYTES_MAX: usize = 1 << 20;

/// A message between controllers, or between a controller and a standalone observer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum PeerMessage {
    /// An encoded Raft message.
    Raft(#[serde(with = "serde_bytes")] Vec<u8>),
    /// A liveness message, sent to all controllers. `apart` is set if the sender does not take part
    /// in consensus.
    Heartbeat { incarnation: Incarnation, applied: u64, ruleset: u32, apart: bool },
    /// Commands for the leader to append to the log.
    Forward(Vec<Bytes>),
    /// The (service, plane) pairs that the sender has just begun to suspect of having failed. Sent
    /// to the leader at once.
    Suspect(Vec<(ServiceName, u8)>),
    /// A gateway's report, relayed to all controllers.
    Gateway(RelayedGatewayReport),
    /// A gateway's hint, relayed to all controllers.
    Hint(DataPlaneHint),
    /// Sent by a leader to a controller that claimed commit index `committed` while the leader's
    /// log ended at `last`.
    Ahead { committed: u64, last: u64 },
    /// The digest of the sender's state at a log index, sent to all controllers.
    Digest { index: u64, digest: String },
    /// The sender's wall clock at the time of sending and the expiry of its certificate (0 if
    /// unknown), in milliseconds since 1970.
    Card { wall: u64, certificate_until: u64 },
    /// A request for the recipient's recent check results for a group's services.
    WantSeen { ask: u64, group: GroupName },
    /// The response to `WantSeen`, as JSON.
    Seen { ask: u64, seen: String },
    /// The heartbeat of a standalone observer.
    Present(ObserverHeartbeat),
    /// A state update for a standalone observer.
    Brief(Brief),
    /// The agents and gateways that have asked the sender for a lease renewal since its last such
    /// message.
    Holders(Vec<Holder>),
    /// The number of connections that a gateway process has lost so far, by group.
    Losses(GatewayName, Incarnation, BTreeMap<GroupName, u64>),
    /// A gateway's traffic counters, by group.
    Traffic(GatewayName, BTreeMap<GroupName, Traffic>),
    /// The sender's report on certificates and tokens.
    Credentials(CredentialReport),
    /// The sender's report on its backups and on old controllers.
    Upkeep(UpkeepReport),
    /// Sent by the leader: the DNS servers, gateways and public endpoints that each switchover's
    /// verification is waiting for.
    Awaited(BTreeMap<SwitchoverId, Vec<String>>),
    /// The path report of a gateway or driver, as JSON.
    CarrierPaths(#[serde(with = "serde_bytes")] Vec<u8>),
    /// The sender's own path report, as JSON.
    OwnPaths(#[serde(with = "serde_bytes")] Vec<u8>),
    /// The round-trip time from the sender to each other controller and observer, in milliseconds.
    RoundTrips(BTreeMap<MemberId, u64>),
    /// A gateway's observations of users.
    Users(GatewayName, Observations),
    /// The sender's findings against active planes, by group, as JSON.
    Slow(#[serde(with = "serde_bytes")] Vec<u8>),
    /// A gateway's records of what users got, as JSON.
    Served(#[serde(with = "serde_bytes")] Vec<u8>),
    /// An agent's report of crossings, as JSON.
    Crossings(#[serde(with = "serde_bytes")] Vec<u8>),
    /// Sent with each heartbeat of a slow controller.
    Slowness(Slowness),
    /// The holds for which a gateway's requests have finished.
    Drained(GatewayName, BTreeMap<GroupName, u64>),
    /// Sent to the leader by a controller at a site without a plane. Since ruleset 15.
    OffersToLead,
}

/// The part of a [`GatewayReport`] that controllers relay in one message. Loss and traffic counters
/// are sent separately.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RelayedGatewayReport {
    gateway: GatewayName,
    incarnation: Incarnation,
    groups: BTreeMap<GroupName, Epoch>,
    connections_failed: u64,
}

impl From<GatewayReport> for RelayedGatewayReport {
    fn from(report: GatewayReport) -> Self {
        let GatewayReport { gateway, incarnation, groups, connections_failed, .. } = report;
        Self { gateway, incarnation, groups, connections_failed }
    }
}

impl From<RelayedGatewayReport> for GatewayReport {
    fn from(word: RelayedGatewayReport) -> Self {
        let RelayedGatewayReport { gateway, incarnation, groups, connections_failed } = word;
        Self {
            gateway,
            incarnation,
            groups,
            connections_failed,
            lost: BTreeMap::new(),
            traffic: BTreeMap::new(),
            credential: None,
            drained: BTreeMap::new(),
            users: BTreeMap::new(),
            served: BTreeMap::new(),
        }
    }
}

/// A part of a gateway's report that another controller has relayed. The sender comes first, and
/// then the counts, if there are any.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RelayedReportPart {
    /// The process that made the report.
    Sender { gateway: GatewayName, incarnation: Incarnation },
    /// Its traffic counters, by group.
    Counts { gateway: GatewayName, counts: BTreeMap<GroupName, Traffic> },
}

impl RelayedReportPart {
    /// The positions of `Gateway` and `Traffic` among the variants of `PeerMessage`.
    const VARIANTS: [u8; 2] = [4, 15];

    /// Returns whether `frame` holds such a part, without the cost of decoding it.
    pub fn is_in(frame: &[u8]) -> bool {
        matches!(frame, [FORMAT, variant, ..] if Self::VARIANTS.contains(variant))
    }

    /// Decodes a frame. Returns `None` if it is malformed or of another kind.
    pub fn decode(frame: &Bytes) -> Option<Self> {
        match PeerMessage::decode(frame)? {
            PeerMessage::Gateway(RelayedGatewayReport { gateway, incarnation, .. }) => {
                Some(Self::Sender { gateway, incarnation })
            }
            PeerMessage::Traffic(gateway, counts) => Some(Self::Counts { gateway, counts }),
            _ => None,
        }
    }
}

/// The heartbeat of a standalone observer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ObserverHeartbeat {
    pub(super) incarnation: Incarnation,
    /// The log index of the newest brief that the observer has applied.
    pub(super) taken: u64,
    /// The version of the configuration that the observer uses, or 0 if it has none.
    pub(super) config: u64,
    /// As in [`PeerMessage::Card`].
    pub(super) wall: u64,
    /// As in [`PeerMessage::Card`].
    pub(super) certificate_until: u64,
}

/// A state update (brief) that a controller sends to a standalone observer after applying log
/// entries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Brief {
    /// The log index that this brief reflects.
    pub(super) index: u64,
    /// The version of the active configuration.
    pub(super) config: u64,
    /// The active configuration as JSON, if the observer uses a different version.
    pub(super) settings: Option<Bytes>,
    /// The observer's state in the ledger. The outer `None` means that it has not changed since the
    /// last brief that the observer applied.
    pub(super) held: Option<Option<ObserverState>>,
    /// Every open confirmation round (question), with its services and the observer's health vote
    /// (ballot) in the ledger.
    pub(super) questions: Vec<(QuestionId, Vec<ServiceName>, Option<Ballot>)>,
}

/// A borrowing form of [`PeerMessage::Raft`]. It saves a copy for the most common kind of frame.
#[derive(Serialize)]
enum RaftFrame<'a> {
    Raft(#[serde(with = "serde_bytes")] &'a [u8]),
}

/// Initial capacity of a frame's buffer, in bytes. Most frames fit.
const FRAME_CAPACITY: usize = 64;

fn encode_frame(message: &impl Serialize, room: usize) -> Bytes {
    let mut bytes = Vec::with_capacity(room);
    bytes.push(FORMAT);
    postcard::to_extend(message, &mut bytes)
        .expect("frames hold numbers, text and lists of known length: postcard takes them all");
    Bytes::from(bytes)
}

impl PeerMessage {
    pub(super) fn encode(&self) -> Bytes {
        encode_frame(self, FRAME_CAPACITY)
    }

    /// Encodes a Raft message as a frame.
    pub(super) fn encode_raft(message: &[u8]) -> Bytes {
        encode_frame(&RaftFrame::Raft(message), FRAME_CAPACITY + message.len())
    }

    /// Returns the Raft message in `frame` without copying it, or `None` if this is not a Raft
    /// frame.
    pub(super) fn raft_in(frame: &Bytes) -> Option<Bytes> {
        let rest = frame.strip_prefix(&[FORMAT, 0])?;
        let (message, left) = postcard::take_from_bytes::<&[u8]>(rest).ok()?;
        left.is_empty().then(|| frame.slice_ref(message))
    }

    /// Decodes a frame. Returns `None` if it is malformed or has trailing bytes.
    pub(super) fn decode(frame: &Bytes) -> Option<Self> {
        let (format, rest) = frame.split_first()?;
        if *format != FORMAT {
            return None;
        }
        let (message, left) = postcard::take_from_bytes::<Self>(rest).ok()?;
        left.is_empty().then_some(message)
    }

    /// Splits `commands` into frames of bounded size and count. An oversized command gets a frame
    /// of its own.
    pub(super) fn forward(commands: &[Command]) -> Vec<Self> {
        let mut frames = Vec::new();
        let mut frame = Vec::new();
        let mut size = 0;
        for command in commands {
            let bytes = serde_json::to_vec(command);
            let bytes = bytes.expect("commands hold only text keys: all JSON");
            if !frame.is_empty() && (frame.len() >= COMMANDS_MAX || size + bytes.len() > BYTES_MAX)
            {
                frames.push(Self::Forward(std::mem::take(&mut frame)));
                size = 0;
            }
            size += bytes.len();
            frame.push(bytes.into());
        }
        if !frame.is_empty() {
            frames.push(Self::Forward(frame));
        }
        frames
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::Arc;

    use biplane_model::{HealthState, HolderName, PlaneName, StatePair};
    use proptest::prelude::*;

    use super::*;
    use crate::lease::Run;
    use crate::ledger::RequestKey;

    fn brief() -> Brief {
        let web = ServiceName::new("web").expect("a good name");
        let pair = StatePair([HealthState::Up, HealthState::Down]);
        let states = BTreeMap::from([(web.clone(), pair)]);
        let incarnation = Incarnation(2);
        let seq = 5;
        let isolated = false;
        let lost = true;
        let vote = Ballot { incarnation, seq, isolated, states: states.clone() };
        let held = ObserverState { incarnation, seq, lost, isolated, states: Arc::new(states) };
        Brief {
            index: 401,
            config: 3,
            settings: Some("{}".into()),
            held: Some(Some(held)),
            questions: vec![(QuestionId { term: 2, index: 300 }, vec![web], Some(vote))],
        }
    }

    /// Returns sample messages, each with its name in the golden file.
    fn messages() -> [(&'static str, PeerMessage); 15] {
        let service = ServiceName::new("web").expect("a good name");
        let gateway = GatewayName::new("edge-1").expect("a good name");
        let plane = PlaneName::new("east").expect("a good name");
        let group = GroupName::new("shop").expect("a good name");
        let holder = HolderName::new("db-1").expect("a good name");
        let report = GatewayReport {
            gateway: gateway.clone(),
            incarnation: Incarnation(4),
            groups: BTreeMap::from([(group.clone(), Epoch { generation: 1, counter: 300 })]),
            connections_failed: 2,
            lost: BTreeMap::new(),
            traffic: BTreeMap::new(),
            users: BTreeMap::new(),
            served: BTreeMap::new(),
            credential: None,
            drained: BTreeMap::new(),
        };
        let lost = BTreeMap::from([(group.clone(), 300)]);
        let losses = PeerMessage::Losses(gateway.clone(), Incarnation(4), lost);
        let heartbeat = PeerMessage::Heartbeat {
            incarnation: Incarnation(3),
            applied: 9,
            ruleset: 1,
            apart: true,
        };
        let present = ObserverHeartbeat {
            incarnation: Incarnation(2),
            taken: 400,
            config: 3,
            wall: 1_800_000_000_000,
            certificate_until: 300,
        };
        [
            ("raft", PeerMessage::Raft(vec![1, 2, 3])),
            ("heartbeat", heartbeat),
            ("forward", PeerMessage::Forward(vec!["{\"tick\":{}}".into()])),
            ("suspect", PeerMessage::Suspect(vec![(service.clone(), 1)])),
            ("gateway", PeerMessage::Gateway(report.into())),
            ("hint", PeerMessage::Hint(DataPlaneHint { gateway, route: service, plane })),
            ("ahead", PeerMessage::Ahead { committed: 7, last: 5 }),
            ("digest", PeerMessage::Digest { index: 64, digest: "00ff".repeat(16) }),
            ("card", PeerMessage::Card { wall: 1_800_000_000_000, certificate_until: 300 }),
            ("want-seen", PeerMessage::WantSeen { ask: 4, group }),
            ("seen", PeerMessage::Seen { ask: 4, seen: "{}".to_owned() }),
            ("present", PeerMessage::Present(present)),
            ("brief", PeerMessage::Brief(brief())),
            ("holders", PeerMessage::Holders(vec![Holder { name: holder, run: Run(7) }])),
            ("losses", losses),
        ]
    }

    #[test]
    fn parts_of_relayed_reports_are_recognised_without_decoding() {
        let gateway = GatewayName::new("edge-1").expect("a good name");
        let traffic = ("traffic", PeerMessage::Traffic(gateway, BTreeMap::new()));
        for (name, message) in messages().into_iter().chain([traffic]) {
            let frame = message.encode();
            let is_part = matches!(name, "gateway" | "traffic");
            assert_eq!(RelayedReportPart::is_in(&frame), is_part, "{name}");
            assert_eq!(RelayedReportPart::decode(&frame).is_some(), is_part, "{name}");
        }
    }

    /// Controllers of different versions exchange these frames during an upgrade.
    #[test]
    fn frame_encoding_matches_golden_file() {
        let mut now = String::new();
        for (name, message) in messages() {
            let frame = message.encode();
            let raft = PeerMessage::raft_in(&frame);
            if let PeerMessage::Raft(bytes) = &message {
                assert_eq!(raft.as_deref(), Some(bytes.as_slice()));
                assert_eq!(PeerMessage::encode_raft(bytes), frame);
            } else {
                assert_eq!(raft, None, "{name}");
            }
            assert_eq!(PeerMessage::decode(&frame), Some(message));
            let hex: String = frame.iter().map(|byte| format!("{byte:02x}")).collect();
            now.push_str(&format!("{name} {hex}\n"));
        }
        let path = "../../tests/data/golden/member/frames.txt";
        if std::env::var_os("REWRITE").is_some() {
            std::fs::write(path, &now).expect("tests/data/golden can be written");
        }
        assert_eq!(std::fs::read_to_string(path).expect("the golden file"), now);
    }

    #[test]
    fn forwarded_commands_are_split_by_count_and_size() {
        let freeze = |reason: usize| Command::Freeze {
            request: RequestKey::new(MemberId(1), Incarnation(1), 1),
            by: String::new(),
            groups: BTreeSet::new(),
            on: true,
            reason: "r".repeat(reason),
            for_ms: None,
            abort: false,
        };
        let sizes = |commands: &[Command]| -> Vec<usize> {
            let frames = PeerMessage::forward(commands).into_iter();
            frames
                .map(|frame| match frame {
                    PeerMessage::Forward(commands) => commands.len(),
                    other => panic!("{other:?}"),
                })
                .collect()
        };
        assert_eq!(sizes(&[]), Vec::<usize>::new());
        assert_eq!(sizes(&vec![freeze(1); COMMANDS_MAX + 1]), [COMMANDS_MAX, 1]);
        assert_eq!(sizes(&vec![freeze(BYTES_MAX / 3); 5]), [2, 2, 1]);
        assert_eq!(sizes(&[freeze(1), freeze(2 * BYTES_MAX), freeze(1)]), [1, 1, 1]);
    }

    proptest! {
        #[test]
        fn decoding_arbitrary_bytes_never_panics(bytes in proptest::collection::vec(any::<u8>(), 0..300)) {
            let _ = PeerMessage::decode(&Bytes::from(bytes.clone()));
            let mut framed = vec![FORMAT];
            framed.extend(bytes);
            let framed = Bytes::from(framed);
            if let Some(raft) = PeerMessage::raft_in(&framed) {
                prop_assert_eq!(PeerMessage::decode(&framed), Some(PeerMessage::Raft(raft.to_vec())));
            }
        }
    }
}
