//! Oracle for guarantee P9 (replayable) from a checkpoint: a kernel that was serialised and read
//! back must give the same outputs as the original for the following inputs, and end in an
//! identical state.

use biplane_kernel::controller::{Controller, Input};
use biplane_model::Moment;
use biplane_model::bits::next_splitmix;

use crate::states::States;
use crate::trace::Digest;

/// The first copy starts within this many inputs.
const FIRST: u64 = 1_000;
/// Maximum number of inputs between two copies. Serialising a kernel costs as much as hundreds of
/// inputs.
const PAUSE: u64 = 2_000;
/// Maximum number of inputs that a copy runs for. One copy in four runs ten times as long.
const LIFE: u64 = 200;

/// Maximum number of bytes of an input that an error message quotes.
const MAX_QUOTED_BYTES: usize = 300;

/// Runs a deserialised copy beside the original kernel from time to time.
#[derive(Clone, Debug)]
pub(super) struct Resumed {
    draws: u64,
    begins: u64,
    ends: u64,
    copy: Option<Controller>,
    /// The cache of state digests for the copy.
    states: States,
}

fn written(kernel: &Controller) -> Option<Vec<u8>> {
    let copy = kernel.copy()?;
    Some(copy.to_json().expect("every part of a kernel can be written as JSON"))
}

/// Returns a digest of the kernel's whole state.
fn state_digest(kernel: &Controller) -> Option<Digest> {
    let mut all = Digest::default();
    all.value_of(&kernel.copy()?);
    Some(all)
}

/// Quotes the first place at which the states of two kernels differ.
fn difference(first: &Controller, copy: &Controller) -> Option<String> {
    let (first, copy) = (written(first)?, written(copy)?);
    let at = first.iter().zip(&copy).position(|(one, other)| one != other)?;
    let around = |state: &[u8]| {
        let range = at.saturating_sub(MAX_QUOTED_BYTES)..state.len().min(at + MAX_QUOTED_BYTES / 3);
        String::from_utf8_lossy(&state[range]).into_owned()
    };
    Some(format!("; the original has `{}`, and the copy `{}`", around(&first), around(&copy)))
}

impl Resumed {
    /// Creates the checker. `seed` determines when copies start and end.
    pub(super) const fn new(seed: u64) -> Self {
        let mut all = Self { draws: seed, begins: 0, ends: 0, copy: None, states: States::new() };
        all.begins = all.draw(FIRST);
        all
    }

    const fn draw(&mut self, below: u64) -> u64 {
        next_splitmix(&mut self.draws) % below
    }

    /// Feeds the copy an input that the original kernel has just handled, and compares their
    /// `outputs`.
    ///
    /// # Errors
    /// Returns a message if the copy behaves differently.
    pub(super) fn took(
        &mut self,
        number: u64,
        first: &Controller,
        (now, input): (Moment, &Input),
        outputs: Digest,
    ) -> Result<(), String> {
        let Some(copy) = &mut self.copy else {
            self.begin(number, first);
            return Ok(());
        };
        let bytes = postcard::to_vec(input)
            .map_err(|error| format!("input {number} cannot be written down: {error}"))?;
        let input: Input = postcard::from_bytes_exact(&bytes)
            .map_err(|error| format!("input {number} cannot be read back: {error}"))?;
        copy.handle(now, input.clone());
        let mut same = Digest::default();
        let mut gave = Vec::new();
        while let Some(output) = copy.poll() {
            super::replay::digest_whole(&mut same, &mut self.states, &output);
            gave.push(output.kind());
        }
        if same != outputs {
            let mut input = format!("{input:?}");
            input.truncate(input.floor_char_boundary(MAX_QUOTED_BYTES));
            return Err(format!(
                "a kernel that was read back gave other outputs for input {number}: {gave:?} for {input}{}",
                difference(first, copy).unwrap_or_default()
            ));
        }
        if number < self.ends {
            return Ok(());
        }
        match (state_digest(first), state_digest(copy)) {
            (None, None) => return Ok(()),
            (Some(first), Some(copy)) if first == copy => {}
            _ => {
                return Err(format!(
                    "a kernel that was read back is another one at input {number}"
                ));
            }
        }
        self.copy = None;
        self.begins = number + self.draw(PAUSE);
        Ok(())
    }

    fn begin(&mut self, number: u64, first: &Controller) {
        if number < self.begins {
            return;
        }
        let Some(bytes) = written(first) else { return };
        let copy = Controller::from_json(&bytes).expect("what was just written can be read");
        self.copy = Some(copy);
        let long = self.draw(4) == 0;
        self.ends = number + self.draw(LIFE) * if long { 10 } else { 1 };
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use biplane_kernel::consensus::Recovered;
    use biplane_kernel::controller::Boot;
    use biplane_model::MemberId;

    use super::*;
    use crate::cluster::{Shape, cluster};
    use crate::oracle::replay::digest_whole;

    /// Runs a kernel and a copy of it. Unless `honest`, the copy gets a different time from input
    /// 1,500 on.
    fn run(honest: bool) -> Result<(), String> {
        let boot = Boot {
            me: MemberId(1),
            founders: None,
            cluster: Arc::new(cluster(&Shape::default())),
            text: Arc::from(""),
            certificate_until: None,
            recovered: Recovered::default(),
            seed: 1,
            log_entries: 100,
            ruleset: biplane_kernel::ledger::RULESET,
            raise: biplane_kernel::controller::Raise::AtOnce,
            learned: Arc::default(),
        };
        let mut now = Moment::ZERO;
        let mut first = Controller::start(now, boot).map_err(|error| error.to_string())?;
        let mut resumed = Resumed::new(1);
        let mut states = States::default();
        for number in 0..6_000 {
            now = now + Duration::from_millis(20);
            first.handle(now, Input::TimePassed);
            let mut outputs = Digest::default();
            while let Some(output) = first.poll() {
                digest_whole(&mut outputs, &mut states, &output);
            }
            let later = now + Duration::from_micros(u64::from(!honest && number >= 1_500));
            resumed.took(number, &first, (later, &Input::TimePassed), outputs)?;
        }
        Ok(())
    }

    #[test]
    fn detects_diverging_copy_and_accepts_identical_one() {
        assert_eq!(run(true), Ok(()));
        let found = run(false).expect_err("it hears another time");
        assert!(found.contains("read back"), "{found}");
    }
}
