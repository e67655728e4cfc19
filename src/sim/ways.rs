//! The links (ways) between nodes and outside parties: from gateways, clients, resolvers and agents
//! to each node's API or DNS server, and from each node to the public endpoint.

use super::action::{LinkQuality, Outsider};
use super::cuts::Cuts;
use super::queue::Micros;
use super::rng::Rng;

/// One link.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Way {
    cuts: Cuts,
    rough: LinkQuality,
}

/// The delivery of one message on a link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Passage {
    /// The extra delay, compared with a healthy link.
    pub late: Micros,
    /// The extra delay of a duplicate, if there is one.
    pub again: Option<Micros>,
}

/// All links, indexed by node and kind of outside party.
#[derive(Clone, Debug)]
pub struct OutsideLinks(Vec<[Way; 5]>);

impl OutsideLinks {
    /// Creates links that are all open and fast.
    pub fn new(nodes: usize) -> Self {
        Self(vec![<[Way; 5]>::default(); nodes])
    }

    /// Cuts a link until this cut is lifted or the link is opened. Returns whether it was already
    /// cut.
    pub fn shut(&mut self, node: usize, from: Outsider, cut: u64) -> bool {
        self.0[node][from as usize].cuts.add(cut)
    }

    /// Removes all cuts of a link.
    pub fn open(&mut self, node: usize, from: Outsider) {
        self.0[node][from as usize].cuts.clear();
    }

    /// Lifts a cut. Links stay cut if another cut also applies.
    pub fn lift(&mut self, cut: u64) {
        self.0.iter_mut().flatten().for_each(|way| way.cuts.lift(cut));
    }

    /// Returns whether a link is cut.
    pub fn is_shut(&self, node: usize, from: Outsider) -> bool {
        self.0[node][from as usize].cuts.any()
    }

    /// Returns whether any link is cut.
    pub fn any_shut(&self) -> bool {
        self.0.iter().flatten().any(|way| way.cuts.any())
    }

    /// Sets a link's loss, duplication and delay.
    pub fn roughen(&mut self, node: usize, from: Outsider, rough: LinkQuality) {
        self.0[node][from as usize].rough = rough;
    }

    /// Returns whether a link has any loss, duplication or delay.
    pub fn is_rough(&self, node: usize, from: Outsider) -> bool {
        self.roughness(node, from) != LinkQuality::default()
    }

    /// Returns a link's loss, duplication and delay.
    pub fn roughness(&self, node: usize, from: Outsider) -> LinkQuality {
        self.0[node][from as usize].rough
    }

    /// Removes all cuts.
    pub fn open_all(&mut self) {
        self.0.iter_mut().flatten().for_each(|way| way.cuts.clear());
    }

    /// Removes loss, duplication and delay from all links.
    pub fn smooth_all(&mut self) {
        self.0.iter_mut().flatten().for_each(|way| way.rough = LinkQuality::default());
    }

    /// Draws the delivery of one message. Returns `None` if it is lost.
    pub fn fate(&self, node: usize, from: Outsider, rng: &mut Rng) -> Option<Passage> {
        let rough = self.roughness(node, from);
        if rough.lost > 0 && rng.chance(rough.lost) {
            return None;
        }
        let late = if rough.late > 0 { rng.below(rough.late) } else { 0 };
        let twice = rough.twice > 0 && rng.chance(rough.twice);
        let again = twice.then(|| late + rng.below(rough.late.max(1)));
        Some(Passage { late, again })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::queue::SECOND;
    use crate::rng::Stream;

    #[test]
    fn degraded_link_loses_duplicates_and_delays_only_its_own_messages() {
        let mut rng = Rng::stream(1, Stream::Workload);
        let mut ways = OutsideLinks::new(2);
        let smooth = Some(Passage::default());
        assert_eq!(ways.fate(0, Outsider::Clients, &mut rng), smooth);
        let rough = LinkQuality { lost: 500, twice: 500, late: SECOND };
        ways.roughen(0, Outsider::Clients, rough);
        let fates: Vec<_> = (0..100).map(|_| ways.fate(0, Outsider::Clients, &mut rng)).collect();
        let arrived: Vec<Passage> = fates.iter().flatten().copied().collect();
        assert!((20..80).contains(&arrived.len()));
        assert!(arrived.iter().any(|passage| passage.late > SECOND / 2));
        let twice = arrived.iter().filter(|passage| passage.again >= Some(passage.late)).count();
        assert!(twice > 10 && twice < arrived.len());
        assert_eq!(ways.fate(1, Outsider::Clients, &mut rng), smooth);
        assert_eq!(ways.fate(0, Outsider::Gateway, &mut rng), smooth);
        ways.smooth_all();
        assert!(!ways.is_rough(0, Outsider::Clients));
    }

    #[test]
    fn link_opens_when_all_cuts_are_lifted_or_cleared() {
        let mut ways = OutsideLinks::new(2);
        assert!(!ways.shut(0, Outsider::Gateway, 1));
        assert!(ways.shut(0, Outsider::Gateway, 2));
        ways.smooth_all();
        ways.lift(1);
        assert!(ways.is_shut(0, Outsider::Gateway) && !ways.is_shut(0, Outsider::Door));
        ways.lift(2);
        assert!(!ways.is_shut(0, Outsider::Gateway));
        ways.shut(0, Outsider::Door, 3);
        ways.shut(0, Outsider::Clients, 3);
        ways.open(0, Outsider::Door);
        assert!(!ways.is_shut(0, Outsider::Door) && ways.is_shut(0, Outsider::Clients));
        ways.open_all();
        assert!(!ways.is_shut(0, Outsider::Clients));
    }
}
