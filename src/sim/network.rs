//! The simulated network among controllers and observers, with one directed link for each pair. A
//! message is dropped if its link is cut when it *arrives*, so a cut also loses the messages in
//! flight.

use std::collections::BTreeMap;

use super::action::Frames;
use super::cuts::Cuts;
use super::frame::Kind;
use super::queue::{MS, Micros, SECOND};
use super::rng::Rng;

/// The delay, loss and duplication of all links.
#[derive(Clone, Copy, Debug)]
pub struct NetworkConditions {
    /// Minimum delay of a message.
    pub delay_min: Micros,
    /// Bound on the random extra delay, which is usually much smaller.
    pub delay_spread: Micros,
    /// Lost messages per thousand.
    pub loss: u32,
    /// Duplicated messages per thousand.
    pub duplicates: u32,
    /// Maximum extra delay of a duplicate.
    pub replay: Micros,
    /// Messages per thousand that are delayed by `held_for`.
    pub held: u32,
    pub held_for: Micros,
}

impl NetworkConditions {
    /// A healthy local network.
    pub const FAIR: Self = Self {
        delay_min: 200,
        delay_spread: 800,
        loss: 0,
        duplicates: 0,
        replay: 0,
        held: 0,
        held_for: 0,
    };

    /// Generates random degraded conditions.
    pub fn draw(rng: &mut Rng, lossy: bool, replaying: bool, clogged: bool) -> Self {
        Self {
            delay_min: rng.between(100, 5 * MS),
            delay_spread: rng.between(200, 30 * MS),
            loss: if lossy { u32::try_from(rng.between(5, 150)).unwrap_or(5) } else { 0 },
            duplicates: if replaying { u32::try_from(rng.between(5, 100)).unwrap_or(5) } else { 0 },
            replay: rng.between(MS, 2 * SECOND),
            held: if clogged { u32::try_from(rng.between(1, 30)).unwrap_or(1) } else { 0 },
            held_for: rng.between(10 * MS, SECOND),
        }
    }
}

/// The delivery of one message and of its duplicate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fate {
    /// Delay of the message, or `None` if it is lost.
    pub first: Option<Micros>,
    /// Delay of the duplicate, if there is one.
    pub again: Option<Micros>,
}

/// All links.
#[derive(Clone, Debug)]
pub struct Network {
    /// The current conditions.
    pub weather: NetworkConditions,
    /// The maximum extra delay of matching frames.
    held: BTreeMap<Frames, Micros>,
    /// The loss of matching frames, per thousand.
    lost: BTreeMap<Frames, u32>,
    /// The duplication of matching frames, per thousand, and the duplicate's maximum delay.
    doubled: BTreeMap<Frames, (u32, Micros)>,
    /// The cuts, indexed by sender and then receiver.
    cut: Vec<Vec<Cuts>>,
}

impl Network {
    /// Creates a network without cuts.
    pub fn new(nodes: usize, conditions: NetworkConditions) -> Self {
        Self {
            weather: conditions,
            held: BTreeMap::new(),
            lost: BTreeMap::new(),
            doubled: BTreeMap::new(),
            cut: vec![vec![Cuts::default(); nodes]; nodes],
        }
    }

    /// Draws the delivery of one message.
    pub fn fate(&self, rng: &mut Rng) -> Fate {
        let conditions = &self.weather;
        let mut delay = conditions.delay_min + rng.small(conditions.delay_spread);
        if rng.chance(conditions.held) {
            delay += conditions.held_for;
        }
        let first = (!rng.chance(conditions.loss)).then_some(delay);
        let again = rng.chance(conditions.duplicates).then(|| delay + rng.below(conditions.replay));
        Fate { first, again }
    }

    /// Delays matching frames by up to `by`. Zero ends the fault.
    pub fn hold(&mut self, frames: Frames, by: Micros) {
        if by == 0 {
            self.held.remove(&frames);
        } else {
            self.held.insert(frames, by);
        }
    }

    /// Drops `lost` per thousand of the matching frames. Zero ends the fault.
    pub fn lose(&mut self, frames: Frames, lost: u32) {
        if lost == 0 {
            self.lost.remove(&frames);
        } else {
            self.lost.insert(frames, lost);
        }
    }

    /// Duplicates `twice` per thousand of the matching frames, up to `within` later. Zero ends the
    /// fault.
    pub fn double(&mut self, frames: Frames, twice: u32, within: Micros) {
        if twice == 0 {
            self.doubled.remove(&frames);
        } else {
            self.doubled.insert(frames, (twice, within));
        }
    }

    /// Ends all faults that select frames by kind or link. Only the general conditions remain.
    pub fn spare_kinds(&mut self) {
        self.held.clear();
        self.lost.clear();
        self.doubled.clear();
    }

    /// Returns the delay faults with their maximum delays.
    pub fn held(&self) -> impl Iterator<Item = (&Frames, Micros)> {
        self.held.iter().map(|(frames, by)| (frames, *by))
    }

    /// Returns the loss faults with their rates per thousand.
    pub fn lost(&self) -> impl Iterator<Item = (&Frames, u32)> {
        self.lost.iter().map(|(frames, lost)| (frames, *lost))
    }

    /// Returns the duplication faults with their rates per thousand and maximum delays.
    pub fn doubled(&self) -> impl Iterator<Item = (&Frames, u32, Micros)> {
        self.doubled.iter().map(|(frames, (twice, within))| (frames, *twice, *within))
    }

    /// Applies the faults that match a frame's kind and link to `fate`. Returns the frame's kind if
    /// any fault matched.
    pub fn befall(
        &self,
        frame: &[u8],
        (from, to): (usize, usize),
        fate: &mut Fate,
        rng: &mut Rng,
    ) -> Option<Kind> {
        if self.held.is_empty() && self.lost.is_empty() && self.doubled.is_empty() {
            return None;
        }
        let kind = Kind::of(frame);
        let held: Micros =
            self.held().filter(|(frames, _)| frames.has(kind, from, to)).map(|(_, by)| by).sum();
        let lost = self.lost().filter(|(frames, _)| frames.has(kind, from, to));
        let lost = lost.map(|(_, lost)| lost).max().unwrap_or_default();
        let doubled = self.doubled().filter(|(frames, ..)| frames.has(kind, from, to));
        let doubled = doubled.map(|(_, twice, within)| (twice, within)).max();
        if let (Some((twice, within)), Some(delay)) = (doubled, fate.first)
            && fate.again.is_none()
            && rng.chance(twice)
        {
            fate.again = Some(delay + rng.below(within.max(1)));
        }
        // The faults also apply to the duplicate.
        for arrives in [&mut fate.first, &mut fate.again] {
            if held > 0
                && let Some(delay) = arrives
            {
                *delay += rng.below(held);
            }
            if lost > 0 && arrives.is_some() && rng.chance(lost) {
                *arrives = None;
            }
        }
        (held > 0 || lost > 0 || doubled.is_some()).then_some(kind)
    }

    /// Returns the filters of the faults that match a frame of this kind on this link.
    pub fn struck(&self, kind: Kind, (from, to): (usize, usize)) -> impl Iterator<Item = &Frames> {
        let all = self.held.keys().chain(self.lost.keys()).chain(self.doubled.keys());
        all.filter(move |frames| frames.has(kind, from, to))
    }

    /// Returns whether any fault delays, drops or duplicates selected frames.
    pub fn is_struck(&self) -> bool {
        !(self.held.is_empty() && self.lost.is_empty() && self.doubled.is_empty())
    }

    /// Returns whether messages that arrive on this link are dropped.
    pub fn is_cut(&self, from: usize, to: usize) -> bool {
        self.cut[from][to].any()
    }

    /// Cuts one direction until this cut is lifted or the network is healed. Returns whether it was
    /// already cut.
    pub fn cut(&mut self, from: usize, to: usize, cut: u64) -> bool {
        from != to && self.cut[from][to].add(cut)
    }

    /// Lifts a cut. Links stay cut if another cut also applies.
    pub fn lift(&mut self, cut: u64) {
        self.cut.iter_mut().flatten().for_each(|link| link.lift(cut));
    }

    /// Returns whether any link is cut.
    pub fn any_cut(&self) -> bool {
        self.cut.iter().flatten().any(Cuts::any)
    }

    /// Opens every link.
    pub fn heal(&mut self) {
        self.cut.iter_mut().flatten().for_each(Cuts::clear);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::Stream;

    #[test]
    fn only_degraded_network_loses_and_duplicates_messages() {
        let mut rng = Rng::stream(3, Stream::Network);
        let fair = Network::new(3, NetworkConditions::FAIR);
        assert!((0..500).all(|_| fair.fate(&mut rng).first.is_some()));
        let bad = NetworkConditions {
            loss: 200,
            duplicates: 200,
            replay: SECOND,
            ..NetworkConditions::FAIR
        };
        let bad = Network::new(3, bad);
        let fates: Vec<Fate> = (0..500).map(|_| bad.fate(&mut rng)).collect();
        assert!(fates.iter().filter(|fate| fate.first.is_none()).count() > 50);
        assert!(fates.iter().filter(|fate| fate.again.is_some()).count() > 50);
    }

    #[test]
    fn frame_fault_applies_only_to_matching_kind_and_link() {
        let mut rng = Rng::stream(3, Stream::Network);
        // The format byte, the frame kind "commands", and an empty list.
        let commands = [1, 2, 0];
        let mut network = Network::new(3, NetworkConditions::FAIR);
        let frames = Frames { kind: Some(Kind::Commands), from: Some(0), to: None };
        network.lose(frames, 1000);
        network.hold(Frames::all(Kind::Votes), SECOND);
        let mut fate = |network: &Network, from| {
            let mut fate = Fate { first: Some(7), again: Some(7) };
            let kind = network.befall(&commands, (from, 2), &mut fate, &mut rng);
            assert_eq!(fate.first.is_some(), fate.again.is_some());
            (kind, fate.first)
        };
        assert_eq!(fate(&network, 0), (Some(Kind::Commands), None));
        assert_eq!(fate(&network, 1), (None, Some(7)));
        network.lose(frames, 0);
        assert_eq!(fate(&network, 0), (None, Some(7)));
        network.hold(frames, SECOND);
        assert!(matches!(fate(&network, 0), (Some(Kind::Commands), Some(7..))));
        network.spare_kinds();
        assert_eq!(fate(&network, 0), (None, Some(7)));
    }

    #[test]
    fn link_fault_applies_only_to_its_link() {
        let mut rng = Rng::stream(3, Stream::Network);
        let heartbeat = [1, 0, 0];
        let mut network = Network::new(3, NetworkConditions::FAIR);
        network.double(Frames::of(0, true), 1000, SECOND);
        let mut fate = |network: &Network, from| {
            let mut fate = Fate { first: Some(7), again: None };
            network.befall(&heartbeat, (from, 2), &mut fate, &mut rng);
            (fate.first, fate.again)
        };
        assert!(matches!(fate(&network, 0), (Some(7), Some(7..))));
        assert_eq!(fate(&network, 1), (Some(7), None));
        network.lose(Frames::of(2, false), 1000);
        assert_eq!((fate(&network, 0), fate(&network, 1)), ((None, None), (None, None)));
        network.double(Frames::of(0, true), 0, 0);
        network.lose(Frames::of(2, false), 0);
        assert_eq!(fate(&network, 0), (Some(7), None));
    }

    #[test]
    fn cuts_are_directed_and_lifted_independently() {
        let mut network = Network::new(3, NetworkConditions::FAIR);
        assert!(!network.cut(0, 1, 1));
        assert!(network.is_cut(0, 1) && !network.is_cut(1, 0));
        assert!(network.cut(0, 1, 2) && !network.cut(1, 2, 2));
        network.lift(1);
        assert!(network.is_cut(0, 1) && network.is_cut(1, 2));
        network.lift(2);
        assert!(!network.any_cut());
        network.cut(0, 1, 3);
        network.heal();
        // Lifting an already healed cut must not end a later one.
        network.cut(0, 1, 4);
        network.lift(3);
        assert!(network.is_cut(0, 1));
    }
}
