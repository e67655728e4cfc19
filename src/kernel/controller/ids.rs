//! Ids that match a receipt to its effect, and a response to its request.

use biplane_wire::{Decode, Encode};

/// The id of an effect. Unique within one process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[serde(transparent)]
pub struct EffectId(pub u64);

/// The id of a client request. Unique within one process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[serde(transparent)]
pub struct RequestId(pub u64);
