//! The measurements of one group by one source, summed up in fine and in coarse steps.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use biplane_api::{ChartSeries, ChartValues, Period};
use biplane_kernel::shift::Tally;
use biplane_model::{GatewayName, PlaneName, WallTime, whole_ms};

use super::limits::{COARSE_STEP, FINE_PERIOD, FINE_STEP, KEPT};

/// The number of coarse steps that a day touches.
pub(super) const COARSE_STEPS: usize = (KEPT.as_secs() / COARSE_STEP.as_secs()) as usize + 1;
/// A list of steps grows by this many at a time. Doubling would waste much of the memory.
const GROWTH: usize = 16;

/// Returns the number of the step of this length that contains `at`. Step 0 began in 1970.
fn number_of(at: WallTime, length: Duration) -> u32 {
    saturated(at.0 / whole_ms(length))
}

fn start_of(number: u32, length: Duration) -> WallTime {
    WallTime(u64::from(number) * whole_ms(length))
}

fn saturated(number: u64) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

/// One plane's values in a finished step. Response times are 0 if nothing was answered.
#[derive(Clone, Copy, Debug)]
struct Values {
    requests: u32,
    failed: u32,
    per_second: f32,
    median_us: u32,
    p99_us: u32,
}

/// A finished step.
#[derive(Clone, Copy, Debug)]
struct Step {
    number: u32,
    planes: [Values; 2],
}

/// The sum of one or more fine steps. It keeps the histograms, so percentiles are not averaged.
#[derive(Clone, Debug, Default)]
struct Sum {
    number: u32,
    tallies: [Tally; 2],
    /// The sum of the rates of the fine steps.
    rates: [f32; 2],
    steps: u16,
}

impl Sum {
    fn add(&mut self, other: &Self) {
        for plane in [0, 1] {
            self.tallies[plane].add(&other.tallies[plane]);
            self.rates[plane] += other.rates[plane];
        }
        self.steps += other.steps;
    }

    fn step(&self) -> Step {
        let values = |plane: usize| {
            let tally = &self.tallies[plane];
            let within = |percent| tally.waits.within_us(percent).map_or(0, saturated);
            Values {
                requests: saturated(tally.all()),
                failed: saturated(tally.failed),
                per_second: self.rates[plane] / f32::from(self.steps),
                median_us: within(50),
                p99_us: within(99),
            }
        };
        Step { number: self.number, planes: [0, 1].map(values) }
    }
}

/// The requests that one gateway has counted in a fine step, and the time that they came in.
#[derive(Clone, Debug, Default)]
struct Share {
    watched: Duration,
    requests: [u64; 2],
}

/// The fine step that is being measured.
#[derive(Clone, Debug, Default)]
struct Open {
    number: u32,
    tallies: [Tally; 2],
    shares: BTreeMap<GatewayName, Share>,
}

impl Open {
    /// Each gateway's rate is measured between its own reports, so it does not depend on how many
    /// of them fall into the step.
    fn sum(&self) -> Sum {
        let shares = self.shares.values().filter(|share| !share.watched.is_zero());
        let rate = |plane: usize| {
            let rates =
                shares.clone().map(|it| it.requests[plane] as f32 / it.watched.as_secs_f32());
            rates.fold(0.0, |sum, rate| sum + rate)
        };
        Sum {
            number: self.number,
            tallies: self.tallies.clone(),
            rates: [0, 1].map(rate),
            steps: 1,
        }
    }
}

/// The measurements of the last day. Steps without a measurement take no memory.
#[derive(Clone, Debug, Default)]
pub(super) struct Series {
    open: Option<Open>,
    fine: VecDeque<Step>,
    /// Fine steps from before this time were dropped to make room.
    fine_since: WallTime,
    open_coarse: Option<Sum>,
    coarse: VecDeque<Step>,
}

impl Series {
    /// Adds counts to one plane. `now` must not be earlier than in previous calls, unless
    /// [`Self::rewind`] was called.
    pub(super) fn count(&mut self, now: WallTime, plane: usize, tally: &Tally) {
        self.open(now).tallies[plane].add(tally);
    }

    /// Adds what a gateway has counted on both planes, and the time that it has watched them for.
    pub(super) fn count_traffic(
        &mut self,
        now: WallTime,
        gateway: GatewayName,
        watched: Duration,
        tallies: [Option<&Tally>; 2],
    ) {
        let open = self.open(now);
        let share = open.shares.entry(gateway).or_default();
        share.watched += watched;
        for (plane, tally) in tallies.into_iter().enumerate() {
            let Some(tally) = tally else { continue };
            share.requests[plane] = share.requests[plane].saturating_add(tally.all());
            open.tallies[plane].add(tally);
        }
    }

    fn open(&mut self, now: WallTime) -> &mut Open {
        self.finish_before(now);
        self.open
            .get_or_insert_with(|| Open { number: number_of(now, FINE_STEP), ..Open::default() })
    }

    /// Finishes the open steps that ended before `now`.
    fn finish_before(&mut self, now: WallTime) {
        if let Some(open) = self.open.take_if(|open| open.number < number_of(now, FINE_STEP)) {
            let sum = open.sum();
            push(&mut self.fine, sum.step());
            let number = number_of(start_of(open.number, FINE_STEP), COARSE_STEP);
            self.open_coarse.get_or_insert_with(|| Sum { number, ..Sum::default() }).add(&sum);
        }
        if let Some(sum) = self.open_coarse.take_if(|sum| sum.number < number_of(now, COARSE_STEP))
        {
            push(&mut self.coarse, sum.step());
        }
    }

    /// Drops the steps that are older than a day, and all but the newest `fine_steps` fine ones.
    pub(super) fn trim(&mut self, now: WallTime, fine_steps: usize) {
        self.finish_before(now);
        let oldest = WallTime(now.0.saturating_sub(whole_ms(KEPT)));
        for (steps, length) in [(&mut self.fine, FINE_STEP), (&mut self.coarse, COARSE_STEP)] {
            let expired = steps.partition_point(|step| step.number < number_of(oldest, length));
            steps.drain(..expired);
        }
        let surplus = self.fine.len().saturating_sub(fine_steps);
        if let Some(dropped) = self.fine.drain(..surplus).next_back() {
            self.fine_since = start_of(dropped.number.saturating_add(1), FINE_STEP);
        }
        for steps in [&mut self.fine, &mut self.coarse] {
            steps.shrink_to(steps.len() + GROWTH);
        }
    }

    /// Drops the steps that are not over at `now`, after the clock was set back.
    pub(super) fn rewind(&mut self, now: WallTime) {
        self.finish_before(now);
        (self.open, self.open_coarse) = (None, None);
        self.fine.retain(|step| step.number < number_of(now, FINE_STEP));
        self.coarse.retain(|step| step.number < number_of(now, COARSE_STEP));
        self.fine_since = self.fine_since.min(now);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.open.is_none() && self.open_coarse.is_none() && self.coarse.is_empty()
    }

    /// Returns the number of steps that there is memory for.
    #[cfg(test)]
    pub(super) fn capacity(&self) -> usize {
        self.fine.capacity() + self.coarse.capacity()
    }

    /// Returns the steps that overlap `period`: fine ones if it is short and they reach back far
    /// enough. `every` is the usual time between two measurements.
    pub(super) fn shown(
        &self,
        period: Period,
        planes: [&PlaneName; 2],
        every: Duration,
    ) -> ChartSeries {
        let is_short = period.until.0.saturating_sub(period.from.0) <= whole_ms(FINE_PERIOD);
        let open = self.open.as_ref().map(Open::sum);
        let (length, finished, newest) = if is_short && self.fine_since <= period.from {
            (FINE_STEP, &self.fine, open)
        } else {
            (COARSE_STEP, &self.coarse, self.newest_coarse(open))
        };
        let wanted = number_of(period.from, length)..=number_of(period.until, length);
        let steps = finished.iter().copied().chain(newest.as_ref().map(Sum::step));
        let steps: Vec<Step> = steps.filter(|step| wanted.contains(&step.number)).collect();
        ChartSeries {
            step_ms: whole_ms(length),
            every_ms: whole_ms(every),
            at: steps.iter().map(|step| start_of(step.number, length)).collect(),
            planes: [0, 1].map(|plane| (planes[plane].clone(), columns(&steps, plane))).into(),
        }
    }

    /// Returns the open coarse step, including the open fine step, which always lies within it.
    fn newest_coarse(&self, fine: Option<Sum>) -> Option<Sum> {
        let Some(fine) = fine else { return self.open_coarse.clone() };
        let number = number_of(start_of(fine.number, FINE_STEP), COARSE_STEP);
        let mut sum = Sum { number, ..fine };
        self.open_coarse.iter().for_each(|earlier| sum.add(earlier));
        Some(sum)
    }
}

fn push(steps: &mut VecDeque<Step>, step: Step) {
    if steps.len() == steps.capacity() {
        steps.reserve_exact(GROWTH);
    }
    steps.push_back(step);
}

fn columns(steps: &[Step], plane: usize) -> ChartValues {
    let values = || steps.iter().map(|step| step.planes[plane]);
    let known = |us: u32| (us > 0).then_some(us);
    ChartValues {
        requests: values().map(|it| it.requests).collect(),
        failed: values().map(|it| it.failed).collect(),
        per_second: values().map(|it| (it.per_second * 1000.0).round() / 1000.0).collect(),
        median_us: values().map(|it| known(it.median_us)).collect(),
        p99_us: values().map(|it| known(it.p99_us)).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn step_has_the_size_that_its_limit_names() {
        assert_eq!(size_of::<Step>(), 44);
    }
}
