//! The hello: the first frame in each direction of a connection.
//!
//! It consists of four magic bytes and a postcard record. Later versions may append fields, which a
//! reader ignores, so that controllers of different versions can still tell each other why they
//! disconnect.

use biplane_kernel::controller::Traffic;
use biplane_model::{Fingerprint, MemberId};
use serde::{Deserialize, Serialize};

/// The first four bytes of a hello and of its reply.
const MAGIC: &[u8; 4] = b"BPLM";
/// The oldest version of the protocol between controllers that this release supports.
pub(super) const PROTOCOL_MIN: u16 = 1;
/// The newest version of the protocol between controllers that this release supports.
pub(super) const PROTOCOL_MAX: u16 = 1;

/// The purpose of a connection, as sent in the hello.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Lane {
    /// Heartbeats and log entries.
    Normal,
    /// Snapshots.
    Bulk,
    /// The connection of a standalone observer, used in both directions.
    Observer,
}

impl From<Traffic> for Lane {
    fn from(traffic: Traffic) -> Self {
        match traffic {
            Traffic::Normal => Self::Normal,
            Traffic::Bulk => Self::Bulk,
        }
    }
}

/// The sender's identity, protocol range and lane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Hello {
    /// The oldest supported protocol version.
    pub min: u16,
    /// The newest supported protocol version.
    pub max: u16,
    /// The cluster's name.
    pub cluster: String,
    /// The sender's id.
    pub member: MemberId,
    pub lane: Lane,
}

/// An extension that follows the hello of the connecting side.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Postscript {
    /// The authorities that the sender trusts.
    pub trusts: Vec<Fingerprint>,
    /// Not read. The extensions that follow have their places after it.
    pub reserved: bool,
}

/// An extension that follows a controller's `Postscript` and its lineage, the id of the log's
/// history, which changes with each restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Greeting {
    /// The controller that the sender wants to reach. A new controller may have the name and
    /// address of the one that it replaces.
    pub to: MemberId,
    /// The DNS name in the sender's certificate.
    pub server_name: String,
    /// The sender's listening address, for a controller that does not know it yet.
    pub address: String,
}

/// A random number, drawn at each start, that tells two processes of one controller apart. In a
/// hello it follows a controller's `Greeting`, or an observer's lineage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Run(pub u64);

impl Run {
    /// Returns the run in an encoded hello for `lane`, if it has one.
    pub(super) fn of(hello: &[u8], lane: Lane) -> Option<Self> {
        if lane == Lane::Observer {
            return decode::<(Hello, Postscript, u128, Self)>(hello).ok().map(|(.., run)| run);
        }
        decode::<(Hello, Postscript, u128, Greeting, Self)>(hello).ok().map(|(.., run)| run)
    }
}

/// The accepting side's reply to a hello.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum HelloReply {
    /// The connection is accepted.
    Welcome(Hello),
    /// The connection is refused for this reason, and will be closed.
    Refused(String),
    /// The controller with this id listens at the address, not the requested one. Sent only in
    /// reply to a [`Greeting`].
    Elsewhere(MemberId),
    /// The connecting controller has left the cluster and must stop. Sent only in reply to a
    /// [`Greeting`].
    Replaced,
}

/// The reason why a peer is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Mismatch {
    #[error("it does not speak Biplane's peer protocol")]
    NotAHello,
    #[error(
        "it speaks protocols {0} to {1}, this controller {PROTOCOL_MIN} to {PROTOCOL_MAX}: upgrade the older one first"
    )]
    Protocol(u16, u16),
    #[error(
        "it belongs to cluster `{theirs}`, this controller to `{ours}`: check the cluster files"
    )]
    Cluster { theirs: String, ours: String },
    #[error(
        "it says that it is controller {claimed}, but its certificate is that of controller {shown}: check the controller files. If it was replaced, stop it"
    )]
    Name { claimed: MemberId, shown: MemberId },
    #[error("its certificate is not that of a controller of this cluster")]
    Stranger,
    #[error(
        "its certificate is not that of an observer of the configuration in force: see [observers] there \
         (`biplane config show`), and which certificate observer.toml names"
    )]
    NoObserver,
    #[error("it was replaced, or its admission was cancelled")]
    Replaced,
    #[error("it wants controller {wanted}, and controller {here} listens here")]
    Elsewhere { wanted: MemberId, here: MemberId },
    #[error(
        "it claims to be this controller itself ({0}): was a data directory or controller file copied?"
    )]
    Myself(MemberId),
    #[error(
        "it belongs to generation {0}, which a restore has replaced by generation {1}: stop it, and remove its data directory"
    )]
    BeforeRestore(u32, u32),
    #[error(
        "it belongs to generation {0}, which a restore has made of this controller's generation {1}: stop this controller, and \
         remove its data directory"
    )]
    Restored(u32, u32),
    #[error(
        "it comes from another restore that also began generation {0}: stop one of the two clusters, and restore the other again"
    )]
    Rival(u32),
}

impl Hello {
    /// Creates a hello with this version's protocol range.
    pub(super) const fn new(cluster: String, member: MemberId, lane: Lane) -> Self {
        Self { min: PROTOCOL_MIN, max: PROTOCOL_MAX, cluster, member, lane }
    }

    /// Checks a peer's hello against our cluster name and the id `shown` in its certificate.
    /// Returns the newest common protocol version.
    pub(super) fn accept(&self, ours: &str, shown: MemberId) -> Result<u16, Mismatch> {
        let protocol = self.max.min(PROTOCOL_MAX);
        if self.min > self.max || protocol < self.min.max(PROTOCOL_MIN) {
            return Err(Mismatch::Protocol(self.min, self.max));
        }
        if self.cluster != ours {
            // The peer's cluster name appears in logs, so keep it short and printable.
            let theirs = self.cluster.chars().filter(|c| c.is_ascii_graphic()).take(64).collect();
            return Err(Mismatch::Cluster { theirs, ours: ours.to_owned() });
        }
        if self.member != shown {
            return Err(Mismatch::Name { claimed: self.member, shown });
        }
        Ok(protocol)
    }
}

/// Encodes a hello or a reply.
pub(super) fn encode(record: &impl Serialize) -> Vec<u8> {
    let mut bytes = MAGIC.to_vec();
    bytes.extend(postcard::to_vec(record).expect("plain records of numbers and strings encode"));
    bytes
}

/// Decodes what [`encode`] wrote, ignoring trailing bytes.
pub(super) fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, Mismatch> {
    let record = bytes.strip_prefix(MAGIC.as_slice()).ok_or(Mismatch::NotAHello)?;
    let (record, _rest) = postcard::take_from_bytes(record).map_err(|_| Mismatch::NotAHello)?;
    Ok(record)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn hello() -> Hello {
        Hello::new("demo".to_owned(), MemberId(2), Lane::Bulk)
    }

    #[test]
    fn hello_round_trips_and_ignores_trailing_fields() {
        let mut bytes = encode(&hello());
        assert_eq!(decode(&bytes), Ok(hello()));
        bytes.extend_from_slice(b"fields of a later version");
        assert_eq!(decode(&bytes), Ok(hello()));
        let welcome = HelloReply::Welcome(hello());
        assert_eq!(decode(&encode(&welcome)), Ok(welcome));
    }

    /// Controllers of different versions must be able to tell each other why they disconnect.
    #[test]
    fn hello_encoding_matches_golden_file() {
        let lines = [
            ("hello", encode(&hello())),
            ("welcome", encode(&HelloReply::Welcome(hello()))),
            ("refused", encode(&HelloReply::Refused("it belongs to another cluster".to_owned()))),
        ];
        let mut now = String::new();
        for (name, bytes) in lines {
            let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
            now.push_str(&format!("{name} {hex}\n"));
        }
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/data/golden/member/hello.txt");
        if std::env::var_os("REWRITE").is_some() {
            std::fs::write(path, &now).unwrap();
        }
        assert_eq!(std::fs::read_to_string(path).unwrap(), now);
    }

    #[test]
    fn overlapping_protocol_ranges_agree_on_the_newest_common_one() {
        let range = |min, max| Hello { min, max, ..hello() }.accept("demo", MemberId(2));
        assert_eq!(range(0, 9), Ok(PROTOCOL_MAX));
        assert_eq!(range(PROTOCOL_MAX, PROTOCOL_MAX), Ok(PROTOCOL_MAX));
        assert_eq!(range(PROTOCOL_MAX + 1, 9), Err(Mismatch::Protocol(PROTOCOL_MAX + 1, 9)));
        assert_eq!(range(0, PROTOCOL_MIN - 1), Err(Mismatch::Protocol(0, PROTOCOL_MIN - 1)));
        assert_eq!(range(9, 0), Err(Mismatch::Protocol(9, 0)));
    }

    #[test]
    fn wrong_cluster_or_member_id_is_a_mismatch() {
        let cluster = hello().accept("prod", MemberId(2));
        assert!(matches!(cluster, Err(Mismatch::Cluster { .. })), "{cluster:?}");
        let name = hello().accept("demo", MemberId(3));
        assert_eq!(name, Err(Mismatch::Name { claimed: MemberId(2), shown: MemberId(3) }));
    }

    proptest! {
        #[test]
        fn decoding_arbitrary_hello_never_panics(mut bytes: Vec<u8>, magic: bool) {
            if magic {
                bytes.splice(..0, MAGIC.iter().copied());
            }
            let _ = decode::<Hello>(&bytes);
            let _ = decode::<HelloReply>(&bytes);
        }
    }
}
