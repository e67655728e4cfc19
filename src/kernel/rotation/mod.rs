//! Decides whether a step of `rotate-ca` would lock anybody out. The command and the simulator both
//! ask.

mod census;
mod party;
mod precondition;

pub use census::Census;
pub use party::{Party, PartyKind};
pub use precondition::Gate;
