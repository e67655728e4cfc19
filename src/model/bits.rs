//! Small functions on bits and bytes that several layers need.

/// Increment that SplitMix64 adds to its state for each number.
const SPLITMIX_STEP: u64 = 0x9e37_79b9_7f4a_7c15;

/// The finaliser of SplitMix64 (Steele, Lea and Flood, 2014). Every input bit affects every output
/// bit.
pub const fn mix(z: u64) -> u64 {
    let z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

/// Returns the number that SplitMix64 yields from `state`.
pub const fn splitmix(state: u64) -> u64 {
    mix(state.wrapping_add(SPLITMIX_STEP))
}

/// Advances `state`, and returns the next number of its sequence.
pub const fn next_splitmix(state: &mut u64) -> u64 {
    let number = splitmix(*state);
    *state = state.wrapping_add(SPLITMIX_STEP);
    number
}
