//! The services of one group, and their true performance on each plane.

use biplane_kernel::insight::Calls;

use super::ONE;
use super::faults::{Effect, Fault};
use crate::rng::Rng;

const MILLION: u64 = 1_000_000;

#[derive(Clone, Debug)]
struct Service {
    /// The service's own work on each idle plane, in microseconds.
    work: [u64; 2],
    /// The time spent waiting for the store that both planes share, in microseconds.
    store: u64,
    /// The services that it calls in sequence. All have higher indices.
    callees: Vec<usize>,
    /// The baseline failure rate, in parts per million.
    failing: u64,
}

/// The noise-free result of checking one service on one plane.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Truth {
    pub(super) micros: u64,
    pub(super) failing_ppm: u64,
}

/// Two to eight services on two planes of unequal speed.
#[derive(Clone, Debug)]
pub(super) struct Stack {
    services: Vec<Service>,
    /// The round-trip time from the observers to each plane, in microseconds.
    round_trip: [u64; 2],
}

impl Stack {
    pub(super) fn draw(rng: &mut Rng) -> Self {
        let count = 2 + rng.place(7);
        let speeds = [(); 2].map(|()| rng.between(850, 1_150));
        let failing = *rng.pick(&[0, 0, 200, 2_000, 10_000]);
        let services = (0..count)
            .map(|index| {
                let work = rng.between(2_000, 40_000);
                let mut callees: Vec<usize> =
                    (index + 1..count).filter(|_| rng.chance(300)).collect();
                callees.truncate(2);
                Service {
                    work: speeds.map(|speed| work * speed / ONE * rng.between(950, 1_050) / ONE),
                    store: if rng.chance(500) { rng.between(1_000, 10_000) } else { 0 },
                    callees,
                    failing: rng.below(failing),
                }
            })
            .collect();
        Self { services, round_trip: [(); 2].map(|()| rng.between(200, 2_000)) }
    }

    pub(super) const fn services(&self) -> usize {
        self.services.len()
    }

    pub(super) fn calls(&self) -> Calls {
        let services = self.services.iter().enumerate();
        services
            .flat_map(|(caller, s)| s.callees.iter().map(move |callee| (caller, *callee)))
            .collect()
    }

    /// Returns each service's true performance on a plane under these faults, while queueing slows
    /// all work by the factor `queueing`.
    pub(super) fn truth(&self, plane: usize, queueing: u64, faults: &[&Fault]) -> Vec<Truth> {
        let mut truths = vec![Truth::default(); self.services.len()];
        for (index, service) in self.services.iter().enumerate().rev() {
            let mut work = service.work[plane] * queueing / ONE;
            let mut store = service.store;
            let mut extra = 0;
            let mut good = MILLION - service.failing;
            for fault in faults.iter().filter(|fault| fault.touches(index, plane)) {
                match fault.effect {
                    Effect::Work(factor) => work = work * factor / ONE,
                    Effect::Extra(factor) => {
                        extra += service.work[plane] * queueing / ONE * factor / ONE
                    }
                    Effect::Store(factor) => store = store * factor / ONE,
                    Effect::Failing(ppm) => good = good * (MILLION - ppm) / MILLION,
                }
            }
            for callee in &service.callees {
                work += truths[*callee].micros;
                good = good * (MILLION - truths[*callee].failing_ppm) / MILLION;
            }
            truths[index] = Truth { micros: work + extra + store, failing_ppm: MILLION - good };
        }
        truths.iter_mut().for_each(|truth| truth.micros += self.round_trip[plane]);
        truths
    }
}
