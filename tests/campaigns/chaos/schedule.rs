//! The schedule of faults (troubles), generated from a seed before the run starts.

use std::fmt;

use biplane_sim::rng::{Rng, Stream};

/// Milliseconds without new faults at the start of a run (`QUIET`) and at its end (`LAST`).
const QUIET: u64 = 1_000;
const LAST: u64 = 3_000;
/// Range of the milliseconds between the starts of two faults.
const PAUSE: (u64, u64) = (1_200, 2_600);
/// Most faults take their kind from a rotation that steps through `Kind::ALL` by this stride. The
/// stride is coprime with the number of kinds, so the rotation visits all of them.
const STRIDE: usize = 9;
/// Every `FREE`-th fault has a random kind. The others follow the rotation (see `STRIDE`), so that
/// a few consecutive seeds cover every kind.
const FREE: usize = 4;

macro_rules! kinds {
    ($($(#[doc = $doc:literal])* $kind:ident $name:literal $low:literal $high:literal;)*) => {
        /// A kind of fault.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) enum Kind { $($(#[doc = $doc])* $kind),* }

        impl Kind {
            pub(crate) const ALL: &[Self] = &[$(Self::$kind),*];

            pub(crate) const fn name(self) -> &'static str {
                match self { $(Self::$kind => $name),* }
            }

            /// Returns the range of the fault's duration, in milliseconds.
            const fn lasts(self) -> (u64, u64) {
                match self { $(Self::$kind => ($low, $high)),* }
            }
        }
    };
}

kinds! {
    /// Kills a node and restarts it.
    KillNode "kill-node" 300 4_000;
    /// Pauses a node with SIGSTOP.
    StopNode "stop-node" 300 5_000;
    /// Kills all nodes at once and restarts them.
    RestartAll "restart-all" 100 1_500;
    /// Kills the leader right after it has accepted a switch.
    KillLeader "kill-leader-in-switch" 500 3_000;
    /// Kills the gateway and restarts it.
    KillGateway "kill-gateway" 300 2_500;
    /// Starts a new gateway process that takes over from the old one and then reloads its
    /// configuration.
    ReplaceGateway "replace-gateway" 1_500 3_000;
    /// Kills a plane and restarts it.
    KillPlane "kill-plane" 2_000 6_000;
    /// Pauses a plane with SIGSTOP.
    StopPlane "stop-plane" 2_000 6_000;
    /// Drops all packets from one node to another.
    CutOneWay "cut-one-way" 2_000 6_000;
    /// Drops all packets between two nodes.
    CutBothWays "cut-both-ways" 2_000 6_000;
    /// Drops all packets to and from a node.
    Isolate "isolate-node" 2_000 6_000;
    /// Blocks a node's traffic on the member port, which controllers use to talk to each other.
    CutMembers "cut-members" 2_000 6_000;
    /// Blocks a node's traffic on the API port.
    CutApi "cut-api" 2_000 5_000;
    /// Blocks a node's traffic on the DNS port.
    CutDns "cut-dns" 2_000 5_000;
    /// Blocks the health checks from one or two nodes to a group's active plane.
    CutProbes "cut-probes" 3_000 8_000;
    /// Blocks the gateway's access to the API of every node.
    CutGateway "cut-gateway" 2_000 6_000;
    /// Blocks the gateway's access to a plane.
    CutUpstream "cut-upstream" 2_000 5_000;
    /// Redirects the gateway's connections for each plane to the other plane.
    SwapUpstreams "swap-upstreams" 3_000 6_000;
    /// Drops a percentage of a node's packets.
    LosePackets "lose-packets" 3_000 8_000;
    /// Fills a node's disk.
    FullDisk "full-disk" 3_000 6_000;
    /// Delays a node's disk syncs.
    SlowDisk "slow-disk" 3_000 8_000;
    /// Kills a plane and its node, and delays the syncs of one or both other nodes.
    LoseSiteWithSlowDisks "lose-site-slow-disks" 6_000 14_000;
    /// Kills a plane and its node, and leaves one or both other nodes a tenth of a core.
    LoseSiteWhileStarved "lose-site-starved" 4_000 8_000;
    /// Steps a node's wall clock, and steps it back at the end.
    StepClock "step-clock" 7_000 12_000;
    /// Makes a node's monotonic and wall clocks run fast or slow.
    DriftClock "drift-clock" 9_000 14_000;
    /// Restarts a node with an expired certificate.
    EndedCertificate "ended-certificate" 3_000 6_000;
    /// Sets a node's clock past the expiry of all certificates.
    PastCertificates "clock-past-certificates" 4_000 7_000;
    /// Creates, uses and revokes a token.
    RevokeToken "revoke-token" 3_000 5_000;
}

impl Kind {
    pub(crate) const fn loses_site(self) -> bool {
        matches!(self, Self::LoseSiteWithSlowDisks | Self::LoseSiteWhileStarved)
    }
}

/// The kinds that cause switchovers. Half of the random faults are drawn from these.
const MOVING: [Kind; 4] = [Kind::KillPlane, Kind::StopPlane, Kind::CutProbes, Kind::KillLeader];

/// The direction in which packets are dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Way {
    /// Towards the node.
    In,
    /// Away from the node.
    Out,
    Both,
}

/// A scheduled fault.
#[derive(Clone, Debug)]
pub(crate) struct Trouble {
    /// The start time, in milliseconds since the start of the run.
    pub(crate) at: u64,
    /// The duration in milliseconds.
    pub(crate) lasts: u64,
    pub(crate) kind: Kind,
    /// The affected node.
    pub(crate) node: usize,
    /// The second node, for faults that involve two.
    pub(crate) other: usize,
    /// The affected plane. For `CutProbes` this is the index of a group instead, which the injector
    /// replaces with that group's active plane when the fault begins.
    pub(crate) plane: usize,
    pub(crate) way: Way,
    /// The magnitude, by kind: milliseconds for a slow disk or a clock step, ppm for clock drift, a
    /// percentage for packet loss, and the number of nodes for `CutProbes`.
    pub(crate) amount: i64,
}

impl Trouble {
    pub(crate) const fn end(&self) -> u64 {
        self.at + self.lasts
    }

    /// Returns the nodes that a fault makes slow. Beside a lost site, `way` chooses one or both.
    pub(crate) fn slowed_nodes(&self) -> Vec<usize> {
        let (other_plane, third) = (1 - self.plane, 2);
        match self.way {
            _ if !self.kind.loses_site() => vec![self.node],
            Way::In => vec![other_plane],
            Way::Out => vec![third],
            Way::Both => vec![other_plane, third],
        }
    }

    /// Returns whether two faults must not overlap because they manipulate the same resource.
    pub(crate) fn conflicts_with(&self, other: &Self) -> bool {
        let all =
            |kind: Kind| kind.loses_site() || matches!(kind, Kind::RestartAll | Kind::KillLeader);
        let node = |kind| {
            all(kind)
                || matches!(
                    kind,
                    Kind::KillNode
                        | Kind::StopNode
                        | Kind::FullDisk
                        | Kind::EndedCertificate
                        | Kind::PastCertificates
                )
        };
        let plane =
            |kind: Kind| kind.loses_site() || matches!(kind, Kind::KillPlane | Kind::StopPlane);
        let disk = |kind| matches!(kind, Kind::SlowDisk | Kind::LoseSiteWithSlowDisks);
        let gateway = |kind| matches!(kind, Kind::KillGateway | Kind::ReplaceGateway);
        let clock =
            |kind| matches!(kind, Kind::StepClock | Kind::DriftClock | Kind::PastCertificates);
        let (a, b) = (self.kind, other.kind);
        (node(a) && node(b) && (all(a) || all(b) || self.node == other.node))
            || (plane(a) && plane(b) && self.plane == other.plane)
            || (clock(a) && clock(b))
            || (gateway(a) && gateway(b))
            || (a == b && a == Kind::SwapUpstreams)
            || (disk(a) && disk(b) && (a != b || self.node == other.node))
    }
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { at, lasts, kind, node, other, plane, way, amount } = self;
        write!(
            f,
            "{at:>6} ms, for {lasts} ms: {}, node {node}, other {other}, plane {plane}, {way:?}, {amount}",
            kind.name()
        )
    }
}

/// All faults of a run.
pub(crate) struct Schedule {
    /// The faults, ordered by start time.
    pub(crate) troubles: Vec<Trouble>,
    /// The only node whose clocks are manipulated.
    pub(crate) odd: usize,
}

impl Schedule {
    /// Generates the schedule of a seed for a run of `length` milliseconds.
    pub(crate) fn draw(seed: u64, length: u64) -> Self {
        let mut rng = Rng::stream(seed, Stream::Faults);
        let odd = rng.place(3);
        let mut troubles: Vec<Trouble> = Vec::new();
        // A run consumes about `dealt` positions of the rotation. Start at `seed * dealt`, so that
        // each seed continues roughly where the previous one stopped.
        let slots = usize::try_from(length / PAUSE.1).unwrap_or(0) + 1;
        let dealt = slots - slots / FREE;
        let first = usize::try_from(seed).unwrap_or(0).wrapping_mul(dealt);
        let (mut turn, mut waiting) = (0, Vec::new());
        let (mut at, mut slot) = (QUIET, 0);
        while at + LAST < length {
            let free = slot % FREE == FREE - 1;
            let kind = if free && rng.chance(500) {
                *rng.pick(&MOVING)
            } else if free {
                *rng.pick(Kind::ALL)
            } else {
                turn += 1;
                Kind::ALL[(first.wrapping_add(turn - 1)).wrapping_mul(STRIDE) % Kind::ALL.len()]
            };
            let room = length.saturating_sub(at);
            // If a kind conflicts with an earlier fault, keep it in `waiting` and try it again at
            // the next start time.
            waiting.push(kind);
            waiting.retain(|kind| {
                let trouble = place(&mut rng, *kind, (at, room), odd, &troubles);
                trouble.map(|it| troubles.push(it)).is_none()
            });
            slot += 1;
            at += rng.between(PAUSE.0, PAUSE.1);
        }
        troubles.sort_by_key(|trouble| trouble.at);
        Self { troubles, odd }
    }
}

/// Generates a fault that conflicts with none in `before`. Returns `None` after 20 failed attempts.
fn place(
    rng: &mut Rng,
    kind: Kind,
    (at, room): (u64, u64),
    odd: usize,
    before: &[Trouble],
) -> Option<Trouble> {
    for _ in 0..20 {
        let (low, high) = kind.lasts();
        let node = rng.place(3);
        let clock = matches!(kind, Kind::StepClock | Kind::DriftClock | Kind::PastCertificates);
        let trouble = Trouble {
            at,
            lasts: rng.between(low, high).min(room),
            kind,
            node: if clock { odd } else { node },
            other: (node + 1 + rng.place(2)) % 3,
            plane: rng.place(2),
            way: *rng.pick(&[Way::In, Way::Out, Way::Both]),
            amount: amount(rng, kind),
        };
        let apart =
            |other: &Trouble| trouble.at > other.end() + 1_500 || !trouble.conflicts_with(other);
        if before.iter().all(apart) {
            return Some(trouble);
        }
    }
    None
}

fn amount(rng: &mut Rng, kind: Kind) -> i64 {
    let (low, high, both) = match kind {
        Kind::SlowDisk => (20, 1_000, false),
        Kind::LoseSiteWithSlowDisks => (100, 1_000, false),
        Kind::StepClock => (2_500, 3_600_000, true),
        Kind::DriftClock => (150_000, 300_000, true),
        Kind::LosePackets => (5, 30, false),
        Kind::CutProbes => (1, 2, false),
        _ => return 0,
    };
    let amount = i64::try_from(rng.between(low, high)).unwrap_or(0);
    if both && rng.chance(500) { -amount } else { amount }
}
