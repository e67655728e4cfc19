//! An ordered map and an ordered set that compile to little code.
//!
//! They behave and serialize like the standard B-trees. The compiler copies a B-tree's code for each
//! pair of key and value types, and Biplane has many such pairs. These keep their entries in short
//! sorted vectors instead, which also take less memory for a map of two planes.

mod entry;
pub mod iter;
mod map;
mod order;
mod runs;
mod set;
mod wire;

pub use entry::Entry;
pub use map::SortedMap;
pub use order::Order;
pub use set::SortedSet;

#[cfg(test)]
mod tests;
