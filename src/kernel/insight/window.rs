//! One window of one service on one plane: its answers and failures, and the reading that they yield.

use serde::{Deserialize, Serialize};

/// Latencies that a window keeps. Of more answers it keeps an even sample.
const SAMPLES_KEPT: usize = 32;
/// Binary places of a kept latency: it is exact below 4 ms, and within 0.05 % above.
const PLACES: u32 = 11;

/// What one service did on one plane in one window. The default is a missing reading, which is no evidence.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reading {
    /// The median latency of the good answers, in microseconds.
    pub median_us: Option<u64>,
    /// Good answers. Zero beside a median means that their number is unknown, and the median is trusted.
    pub answers: u64,
    /// Failed requests. They are not among the answers.
    pub failures: u64,
}

impl Reading {
    /// A median latency in microseconds, from a source that does not count answers.
    pub const fn latency(median_us: u64) -> Self {
        Self { median_us: Some(median_us), answers: 0, failures: 0 }
    }

    /// Adds failures from a source that gives only their share, in parts per million. It counts as 10,000 requests.
    #[must_use]
    pub fn with_failure_share(self, ppm: u64) -> Self {
        let failures = ppm.min(1_000_000) / 100;
        Self { answers: 10_000 - failures, failures, ..self }
    }

    /// Answers and failures together.
    pub const fn requests(&self) -> u64 {
        self.answers.saturating_add(self.failures)
    }
}

/// Collects the results of one service on one plane until the window ends. 72 bytes, nothing on the heap.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    samples: [u16; SAMPLES_KEPT],
    answers: u32,
    failures: u32,
}

impl Window {
    /// Counts a good answer that took so many microseconds. More than an hour counts as about an hour.
    pub fn answer(&mut self, micros: u64) {
        let seen = u64::from(self.answers);
        // Reservoir sampling by a hash of the count: a fixed stride would keep the answers of one observer only.
        let slot = if seen < SAMPLES_KEPT as u64 { seen } else { scatter(seen) % (seen + 1) };
        if let Some(sample) = usize::try_from(slot).ok().and_then(|at| self.samples.get_mut(at)) {
            *sample = pack(micros);
        }
        self.answers = self.answers.saturating_add(1);
    }

    /// Counts a failed request.
    pub const fn fail(&mut self) {
        self.failures = self.failures.saturating_add(1);
    }

    /// The reading so far. Of two middle latencies, the median is the lower.
    pub fn reading(&self) -> Reading {
        let mut samples = self.samples;
        let kept = &mut samples[..SAMPLES_KEPT.min(self.answers as usize)];
        let middle = kept.len().checked_sub(1).map(|last| *kept.select_nth_unstable(last / 2).1);
        Reading {
            median_us: middle.map(unpack),
            answers: self.answers.into(),
            failures: self.failures.into(),
        }
    }

    /// Ends the window: returns its reading, and begins an empty one.
    pub fn take(&mut self) -> Reading {
        std::mem::take(self).reading()
    }
}

const fn scatter(count: u64) -> u64 {
    let mixed = count.wrapping_mul(0x9E37_79B9_7F4A_7C15);
    (mixed ^ (mixed >> 32)).wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 24
}

/// An exponent and a mantissa, which sort like the latency.
fn pack(micros: u64) -> u16 {
    let micros = micros.min(u32::MAX.into());
    let shift = micros.max(1).ilog2().saturating_sub(PLACES);
    u16::try_from((u64::from(shift) << PLACES) + (micros >> shift)).unwrap_or(u16::MAX)
}

fn unpack(packed: u16) -> u64 {
    let packed = u64::from(packed);
    let shift = (packed >> PLACES).saturating_sub(1);
    (packed - (shift << PLACES)) << shift
}
