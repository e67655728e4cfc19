//! Summarises the responses and failures of one service on one plane during one window.
//!
//! The plane comparison measures in fixed periods, called *windows*.

use serde::{Deserialize, Serialize};

/// Maximum number of latencies that a window stores. Beyond that, it stores a uniform sample.
const SAMPLES_KEPT: usize = 32;
/// Number of mantissa bits of a stored latency. Latencies are exact below 4 ms, and within 0.05 %
/// above that.
const MANTISSA_BITS: u32 = 11;

/// The summary of one service on one plane in one window. The default is a missing reading, which
/// is no evidence.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reading {
    /// The median latency of successful responses, in microseconds.
    pub median_us: Option<u64>,
    /// Number of successful responses. Zero together with a median means that the count is unknown
    /// and the median is trusted.
    pub answers: u64,
    /// Number of failed requests, which `answers` does not include.
    pub failures: u64,
}

impl Reading {
    /// Creates a reading from a source that reports a median latency but no counts.
    pub const fn latency(median_us: u64) -> Self {
        Self { median_us: Some(median_us), answers: 0, failures: 0 }
    }

    /// Sets the counts from a source that reports only a failure rate, in parts per million. The
    /// reading counts as 10,000 requests.
    #[must_use]
    pub fn with_failure_share(self, ppm: u64) -> Self {
        let failures = ppm.min(1_000_000) / 100;
        Self { answers: 10_000 - failures, failures, ..self }
    }

    /// Returns the number of successful and failed requests.
    pub const fn requests(&self) -> u64 {
        self.answers.saturating_add(self.failures)
    }
}

/// Collects the results of one service on one plane until the window ends. It takes 72 bytes and
/// does not allocate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    samples: [u16; SAMPLES_KEPT],
    answers: u32,
    failures: u32,
}

impl Window {
    /// Records a successful response that took `micros`. Latencies are capped at about an hour.
    pub fn answer(&mut self, micros: u64) {
        let seen = u64::from(self.answers);
        // Reservoir sampling, driven by a hash of the count. A fixed stride could sample the
        // responses of only one observer.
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

    /// Returns the reading so far. For an even count, the median is the lower of the two middle
    /// latencies.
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

    /// Returns the reading and starts an empty window.
    pub fn take(&mut self) -> Reading {
        std::mem::take(self).reading()
    }
}

const fn scatter(count: u64) -> u64 {
    let mixed = count.wrapping_mul(0x9E37_79B9_7F4A_7C15);
    (mixed ^ (mixed >> 32)).wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 24
}

/// Compresses a latency into an exponent and a mantissa. The encoding preserves order.
fn pack(micros: u64) -> u16 {
    let micros = micros.min(u32::MAX.into());
    let shift = micros.max(1).ilog2().saturating_sub(MANTISSA_BITS);
    u16::try_from((u64::from(shift) << MANTISSA_BITS) + (micros >> shift)).unwrap_or(u16::MAX)
}

fn unpack(packed: u16) -> u64 {
    let packed = u64::from(packed);
    let shift = (packed >> MANTISSA_BITS).saturating_sub(1);
    (packed - (shift << MANTISSA_BITS)) << shift
}
