//! Decides whether the observations of the gateways prove that a plane fails its users, and that
//! the other one serves them better.

use std::collections::BTreeMap;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{GatewayName, PlaneName, Reason, reasons, whole_ms};
use serde::{Deserialize, Serialize};

use super::count::{Observation, Results};
use super::limits;

/// The χ² that the samples must reach: 4.5 standard deviations. The test is repeated every second
/// for as long as requests fail, so the usual 2 or 3 would give false alarms within an hour.
const PROVEN: u128 = 20;
/// The χ² from which retries on the same plane count as better than those on the other.
const SUSPICIOUS: u128 = 4;
/// Fewest requests that a gateway must have sent to the other plane to be a witness.
const WITNESS_SAMPLE: u32 = 3;

/// The evidence that a plane fails its users.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proof {
    /// The gateways that found it.
    pub witnesses: Vec<GatewayName>,
    /// The sum of their results.
    pub results: Results,
}

impl Proof {
    /// Returns the text for records.
    pub fn reason(&self, plane: &PlaneName, other: &PlaneName) -> Reason {
        let Results { here, there, retried, control } = self.results;
        let mut parts = Vec::new();
        if retried.requests > 0 {
            parts.push(reasons::users_retried(&retried.passed(), &retried.requests, plane, other));
        }
        if control.requests > 0 {
            parts.push(reasons::users_control(&control.passed(), &control.requests, plane));
        }
        parts.push(reasons::users_sampled(
            &here.failed,
            &here.requests,
            plane,
            &there.failed,
            &there.requests,
            other,
        ));
        reasons::users_fail(plane, &reasons::several(&parts), &self.witnesses)
    }
}

/// Returns the proof that the observed plane should be left, if there is one.
///
/// - At least two gateways, and most of those that have users, each see the plane fail, and the
///   other one fail less than half as often.
/// - In their samples together, that difference is significant. It is not explained by 4xx
///   responses, as from a plane that lacks the application or the users' sessions.
/// - Most retries pass on the other plane, and retries on the same plane are no better.
pub fn judge(gateways: &BTreeMap<GatewayName, Observation>, max_errors: u8) -> Option<Proof> {
    let has_users = |it: &&Observation| u64::from(it.recent.requests) >= limits::REQUESTS;
    let voters = gateways.values().filter(has_users).count();
    let mut proof = Proof { witnesses: Vec::new(), results: Results::default() };
    for (name, observation) in gateways {
        if has_users(&observation) && is_witness(observation, max_errors) {
            proof.witnesses.push(name.clone());
            proof.results += observation.results;
        }
    }
    let Results { here, there, retried, control } = proof.results;
    let witnesses = proof.witnesses.len();
    let agreed = (witnesses >= limits::WITNESSES && witnesses * 2 > voters)
        || (witnesses == 1 && mutants::active(Mutant::M130OneWitnessSuffices));
    let better = here.fails(max_errors)
        && here.fails_significantly_more(there, PROVEN)
        && here.with_rejected_as_failed().fails_more_than(1, there.with_rejected_as_failed());
    let retries_help = retried.failed <= retried.passed()
        && !retried.fails_significantly_more(control, SUSPICIOUS);
    (agreed && better && retries_help).then_some(proof)
}

/// Returns whether gateways observe the plane, and too few of them still find the other one better.
/// This is much weaker than the opposite of a proof, so that evidence does not flap.
pub fn refutes(gateways: &BTreeMap<GatewayName, Observation>, max_errors: u8) -> bool {
    let witnesses = gateways.values().filter(|it| is_witness(it, max_errors)).count();
    gateways.len() >= limits::WITNESSES && witnesses < limits::WITNESSES
}

fn is_witness(observation: &Observation, max_errors: u8) -> bool {
    observation.failing_ms >= whole_ms(limits::FAILING_FOR)
        && observation.recent.fails(max_errors)
        && observation.results.there.requests >= WITNESS_SAMPLE
        && observation.results.favours_other_plane()
}
