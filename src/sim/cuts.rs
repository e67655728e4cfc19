//! Tracks overlapping cuts of a link. The link is open once every cut has been lifted.

/// The ids of the active cuts of one link.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cuts(Vec<u64>);

impl Cuts {
    /// Adds a cut, and returns whether the link was already cut.
    pub fn add(&mut self, cut: u64) -> bool {
        let overlaps = !self.0.is_empty();
        self.0.push(cut);
        overlaps
    }

    /// Lifts a cut, if it is still active.
    pub fn lift(&mut self, cut: u64) {
        self.0.retain(|known| *known != cut);
    }

    /// Lifts all cuts.
    pub fn clear(&mut self) {
        self.0.clear();
    }

    /// Returns whether the link is cut.
    pub fn any(&self) -> bool {
        !self.0.is_empty()
    }
}
