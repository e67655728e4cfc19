//! Encodes Raft messages as a format number followed by postcard records that mirror them. Protobuf
//! is never parsed from the network, so a hostile member faces only a small decoder that handles
//! every input.

use std::fmt;
use std::marker::PhantomData;

use biplane_model::MemberId;
use bytes::Bytes;
use raft::eraftpb as pb;
use serde::de::{Error as _, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use super::log::{entry_type, from_conf_state, kind_of, to_conf_state};
use super::record::Membership;
use super::wire_error::{FORMAT, WireError};
use super::{admit, limits};

/// Typical upper bound on the encoded header of a message or entry, in bytes. Used to size the
/// buffer so that it need not grow.
const HEAD_ROOM: usize = 40;

#[derive(Serialize, Deserialize)]
struct EntryFrame<'a> {
    kind: u8,
    term: u64,
    index: u64,
    #[serde(borrow, with = "serde_bytes")]
    data: &'a [u8],
    #[serde(borrow, with = "serde_bytes")]
    context: &'a [u8],
}

#[derive(Serialize, Deserialize)]
struct MembershipFrame {
    #[serde(deserialize_with = "members")]
    voters: Vec<u64>,
    #[serde(deserialize_with = "members")]
    learners: Vec<u64>,
    #[serde(deserialize_with = "members")]
    voters_outgoing: Vec<u64>,
    #[serde(deserialize_with = "members")]
    learners_next: Vec<u64>,
    auto_leave: bool,
}

#[derive(Serialize, Deserialize)]
struct SnapshotFrame<'a> {
    index: u64,
    term: u64,
    membership: MembershipFrame,
    #[serde(borrow, with = "serde_bytes")]
    data: &'a [u8],
}

#[derive(Serialize, Deserialize)]
struct MessageFrame<'a> {
    kind: u8,
    to: u64,
    from: u64,
    term: u64,
    log_term: u64,
    index: u64,
    #[serde(borrow, deserialize_with = "entries")]
    entries: Vec<EntryFrame<'a>>,
    commit: u64,
    commit_term: u64,
    #[serde(borrow)]
    snapshot: Option<SnapshotFrame<'a>>,
    request_snapshot: u64,
    reject: bool,
    reject_hint: u64,
    #[serde(borrow, with = "serde_bytes")]
    context: &'a [u8],
    priority: i64,
}

/// A visitor for a list of at most `most` items, so that a few bytes on the wire cannot allocate
/// much memory.
struct BoundedList<T> {
    most: usize,
    item: PhantomData<T>,
}

impl<'de, T: Deserialize<'de>> Visitor<'de> for BoundedList<T> {
    type Value = Vec<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a list of at most {}", self.most)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Vec<T>, A::Error> {
        // The announced length is untrusted, so allocate as items arrive.
        let mut items = Vec::new();
        while let Some(item) = list.next_element()? {
            if items.len() == self.most {
                return Err(A::Error::custom("too many"));
            }
            items.push(item);
        }
        Ok(items)
    }
}

fn members<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<u64>, D::Error> {
    from.deserialize_seq(BoundedList { most: limits::MEMBERS, item: PhantomData })
}

fn entries<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<EntryFrame<'de>>, D::Error> {
    from.deserialize_seq(BoundedList { most: limits::MESSAGE_ENTRIES, item: PhantomData })
}

/// Maps a wire number to a message type that members may exchange.
///
/// Proposals travel in the controller's own frames, so Raft never sees a foreign membership change.
/// Only the leader starts a leadership transfer, and local messages are never sent.
const fn kind(kind: u8) -> Option<pb::MessageType> {
    use pb::MessageType as T;
    Some(match kind {
        3 => T::MsgAppend,
        4 => T::MsgAppendResponse,
        5 => T::MsgRequestVote,
        6 => T::MsgRequestVoteResponse,
        7 => T::MsgSnapshot,
        8 => T::MsgHeartbeat,
        9 => T::MsgHeartbeatResponse,
        14 => T::MsgTimeoutNow,
        15 => T::MsgReadIndex,
        16 => T::MsgReadIndexResp,
        17 => T::MsgRequestPreVote,
        18 => T::MsgRequestPreVoteResponse,
        _ => return None,
    })
}

fn kind_number(message_type: pb::MessageType) -> u8 {
    (0..=u8::MAX)
        .find(|number| kind(*number) == Some(message_type))
        .expect("raft's outgoing messages are of the kinds above: only a leader is asked for more")
}

/// Returns whether an accepted message is a response to a leader's append or heartbeat.
pub fn is_answer(message: &Bytes) -> bool {
    use pb::MessageType as T;
    let kind = message.get(1).and_then(|number| kind(*number));
    matches!(kind, Some(T::MsgAppendResponse | T::MsgHeartbeatResponse))
}

/// Encodes a message.
pub(super) fn encode(message: &pb::Message) -> Bytes {
    // Destructure exhaustively, so that a field added by a later `raft` is a compile error.
    let pb::Message {
        msg_type,
        to,
        from,
        term,
        log_term,
        index,
        entries,
        commit,
        commit_term,
        snapshot,
        request_snapshot,
        reject,
        reject_hint,
        context,
        deprecated_priority: _,
        priority,
        unknown_fields: _,
        cached_size: _,
    } = message;
    let frame = MessageFrame {
        kind: kind_number(*msg_type),
        to: *to,
        from: *from,
        term: *term,
        log_term: *log_term,
        index: *index,
        entries: entries.iter().map(entry_frame).collect(),
        commit: *commit,
        commit_term: *commit_term,
        snapshot: snapshot.as_ref().map(snapshot_frame),
        request_snapshot: *request_snapshot,
        reject: *reject,
        reject_hint: *reject_hint,
        context,
        priority: *priority,
    };
    let payload: usize = entries.iter().map(|entry| HEAD_ROOM + entry.data.len()).sum();
    let state = snapshot.as_ref().map_or(0, |snapshot| snapshot.data.len());
    let mut bytes = Vec::with_capacity(2 * HEAD_ROOM + payload + state);
    bytes.push(FORMAT);
    postcard::to_extend(&frame, &mut bytes)
        .expect("frames hold numbers and bytes of known length: postcard takes them all");
    Bytes::from(bytes)
}

fn entry_frame(entry: &pb::Entry) -> EntryFrame<'_> {
    EntryFrame {
        kind: kind_of(entry.entry_type),
        term: entry.term,
        index: entry.index,
        data: &entry.data,
        context: &entry.context,
    }
}

fn snapshot_frame(snapshot: &pb::Snapshot) -> SnapshotFrame<'_> {
    let metadata = snapshot.get_metadata();
    SnapshotFrame {
        index: metadata.index,
        term: metadata.term,
        membership: membership_frame(from_conf_state(metadata.get_conf_state())),
        data: &snapshot.data,
    }
}

fn membership_frame(membership: Membership) -> MembershipFrame {
    let Membership { voters, learners, voters_outgoing, learners_next, auto_leave } = membership;
    MembershipFrame { voters, learners, voters_outgoing, learners_next, auto_leave }
}

fn to_membership(frame: MembershipFrame) -> Membership {
    let MembershipFrame { voters, learners, voters_outgoing, learners_next, auto_leave } = frame;
    Membership { voters, learners, voters_outgoing, learners_next, auto_leave }
}

/// Decodes a message, and checks that it is from `from`, is addressed to `me`, and is well-formed.
pub(super) fn decode(
    bytes: &Bytes,
    from: MemberId,
    me: MemberId,
) -> Result<pb::Message, WireError> {
    let (format, body) =
        bytes.split_first().ok_or_else(|| WireError::Garbled("no bytes".to_owned()))?;
    if *format != FORMAT {
        return Err(WireError::Format(*format));
    }
    let (frame, rest) = postcard::take_from_bytes::<MessageFrame<'_>>(body)
        .map_err(|error| WireError::Garbled(error.to_string()))?;
    if !rest.is_empty() {
        return Err(WireError::Garbled(format!("{} bytes too many", rest.len())));
    }
    if frame.from != from.0 || frame.to != me.0 {
        return Err(WireError::Misaddressed { from: frame.from, to: frame.to });
    }
    let message = to_message(bytes, frame)?;
    admit::check_well_formed(&message)?;
    Ok(message)
}

/// Returns `part` as a slice of the received bytes, without copying.
fn slice(bytes: &Bytes, part: &[u8]) -> Bytes {
    if part.is_empty() { Bytes::new() } else { bytes.slice_ref(part) }
}

fn to_message(bytes: &Bytes, frame: MessageFrame<'_>) -> Result<pb::Message, WireError> {
    let mut message = pb::Message {
        msg_type: kind(frame.kind).ok_or(WireError::Kind(frame.kind))?,
        to: frame.to,
        from: frame.from,
        term: frame.term,
        log_term: frame.log_term,
        index: frame.index,
        commit: frame.commit,
        commit_term: frame.commit_term,
        request_snapshot: frame.request_snapshot,
        reject: frame.reject,
        reject_hint: frame.reject_hint,
        context: slice(bytes, frame.context),
        priority: frame.priority,
        ..pb::Message::default()
    };
    let mut entries = Vec::with_capacity(frame.entries.len());
    for entry in frame.entries {
        let kind = entry_type(entry.kind)
            .ok_or_else(|| WireError::Garbled(format!("entry of kind {}", entry.kind)))?;
        entries.push(pb::Entry {
            entry_type: kind,
            term: entry.term,
            index: entry.index,
            data: slice(bytes, entry.data),
            context: slice(bytes, entry.context),
            ..pb::Entry::default()
        });
    }
    message.set_entries(entries.into());
    if let Some(frame) = frame.snapshot {
        let mut snapshot =
            pb::Snapshot { data: slice(bytes, frame.data), ..pb::Snapshot::default() };
        let metadata = snapshot.mut_metadata();
        metadata.index = frame.index;
        metadata.term = frame.term;
        metadata.set_conf_state(to_conf_state(&to_membership(frame.membership)));
        message.set_snapshot(snapshot);
    }
    Ok(message)
}
