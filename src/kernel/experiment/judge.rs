//! Decides whether the observations of the gateways prove that a plane fails its users, and that
//! the other one serves them better.

use std::collections::BTreeMap;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{GatewayName, PlaneName, PrincipalName, Reason, reasons, whole_ms};
use serde::{Deserialize, Serialize};

use super::count::{Count, Observation, Results};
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
    /// How it differs from the samples of two gateways with users. Since ruleset 13.
    #[serde(default, skip_serializing_if = "Basis::is_plain")]
    pub basis: Basis,
}

/// The evidence that replaces a second gateway with users, or the samples.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Basis {
    /// The results of the gateways without users that have requested the failing pages.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub checked: Option<Results>,
    /// The failing requests, if they cannot be sent to both planes. Only a trial can test them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub untested: Option<Count>,
    /// Whether only one witness has seen the failures.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_unconfirmed: bool,
    /// The credential that makes several gateways one witness.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shared_credential: Option<PrincipalName>,
}

impl Basis {
    pub fn is_plain(&self) -> bool {
        *self == Self::default()
    }
}

impl Proof {
    /// Makes the proof unconfirmed if its witnesses have one credential, whose holder can report under
    /// any number of names.
    pub(crate) fn count_by_credential(
        &mut self,
        credentials: &BTreeMap<GatewayName, PrincipalName>,
    ) {
        let mut known = self.witnesses.iter().filter_map(|it| credentials.get(it));
        if let Some(first) = known.next().filter(|_| self.witnesses.len() > 1)
            && known.all(|it| it == first)
        {
            self.basis.is_unconfirmed = true;
            self.basis.shared_credential = Some(first.clone());
        }
    }

    /// Returns the text for records.
    pub fn reason(&self, plane: &PlaneName, other: &PlaneName) -> Reason {
        let Results { here, there, retried, control } = self.results;
        let Basis { checked, untested, is_unconfirmed, ref shared_credential } = self.basis;
        let mut parts = Vec::new();
        if let Some(Count { requests, failed, .. }) = untested {
            parts.push(reasons::users_untested(&failed, &requests, other));
        } else {
            if retried.requests > 0 {
                let passed = retried.passed();
                parts.push(reasons::users_retried(&passed, &retried.requests, plane, other));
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
        }
        parts.extend(checked.map(|Results { here, there, .. }| {
            reasons::users_checked(&here.failed, &here.requests, plane, &there.failed, other)
        }));
        let shared = shared_credential.as_ref().map(|name| reasons::users_one_credential(name));
        parts.extend(shared.or_else(|| is_unconfirmed.then(reasons::users_unconfirmed)));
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
    let voters = gateways.values().filter(|it| has_users(it)).count();
    let mut proof =
        Proof { witnesses: Vec::new(), results: Results::default(), basis: Basis::default() };
    for (name, observation) in gateways {
        if has_users(observation) && is_witness(observation, max_errors) {
            proof.witnesses.push(name.clone());
            proof.results += observation.results;
        }
    }
    let witnesses = proof.witnesses.len();
    let agreed = (witnesses >= limits::WITNESSES && witnesses * 2 > voters)
        || (witnesses == 1 && mutants::active(Mutant::M130OneWitnessSuffices));
    (agreed && shows_better_plane(proof.results, max_errors)).then_some(proof)
}

fn has_users(observation: &Observation) -> bool {
    u64::from(observation.recent.requests) >= limits::REQUESTS
}

fn shows_better_plane(results: Results, max_errors: u8) -> bool {
    let Results { here, there, retried, control } = results;
    let better = here.fails(max_errors)
        && here.fails_significantly_more(there, PROVEN)
        && here.with_rejected_as_failed().fails_more_than(1, there.with_rejected_as_failed());
    let retries_help = retried.failed <= retried.passed()
        && !retried.fails_significantly_more(control, SUSPICIOUS);
    better && retries_help
}

/// Returns a proof for the cases that [`judge()`] leaves open, in which most gateways with users
/// see the plane fail:
///
/// - Only one gateway has enough users. `checks` then has the results of those that requested its failing
///   pages. If none confirms it in time, the proof is unconfirmed.
/// - The requests that fail are not sampled, because they are writes or must not be retried.
pub(crate) fn judge_further(
    gateways: &BTreeMap<GatewayName, Observation>,
    checks: &BTreeMap<GatewayName, Results>,
    only_writes_fail: bool,
    max_errors: u8,
) -> Option<Proof> {
    let voters = || gateways.iter().filter(|(_, it)| has_users(it));
    let is_sampled =
        |it: &Observation| it.results.here.requests > 0 || it.results.there.requests > 0;
    let is_untested = only_writes_fail || !voters().any(|(_, it)| is_sampled(it));
    let testifies = |it: &Observation| {
        if is_untested { is_failing(it, max_errors) } else { is_witness(it, max_errors) }
    };
    let mut proof =
        Proof { witnesses: Vec::new(), results: Results::default(), basis: Basis::default() };
    let (mut recent, mut failing_ms) = (Count::default(), u64::MAX);
    for (name, observation) in voters().filter(|(_, it)| testifies(it)) {
        proof.witnesses.push(name.clone());
        proof.results += observation.results;
        recent += observation.recent;
        failing_ms = failing_ms.min(observation.failing_ms);
    }
    // A gateway with a trickle of users, such as those with an old DNS answer, has too few requests
    // to confirm the failures or to deny them.
    let denies = |it: &Observation| {
        let is_busy = u64::from(it.recent.requests) * 2 >= u64::from(recent.requests);
        !testifies(it)
            && (recent.fails_significantly_more(it.recent, SUSPICIOUS)
                || (is_busy && it.results.there.failed >= WITNESS_SAMPLE))
    };
    if proof.witnesses.len() <= voters().filter(|(_, it)| denies(it)).count() {
        return None;
    }
    let is_alone = proof.witnesses.len() < limits::WITNESSES;
    let has_waited = failing_ms >= whole_ms(limits::CONFIRMED_WITHIN);
    let Results { here, there, .. } = proof.results;
    if is_untested {
        proof.basis =
            Basis { untested: Some(recent), is_unconfirmed: is_alone, ..Basis::default() };
        let reads_are_no_worse = !there
            .with_rejected_as_failed()
            .fails_significantly_more(here.with_rejected_as_failed(), PROVEN);
        let has_lasted =
            if is_alone { has_waited } else { failing_ms >= whole_ms(limits::UNTESTED_FOR) };
        return (has_lasted && reads_are_no_worse).then_some(proof);
    }
    if !is_alone {
        return None;
    }
    let mut pooled = proof.results;
    let confirms = |it: &Results| it.here.failed >= WITNESS_SAMPLE && it.favours_other_plane();
    for (name, results) in checks.iter().filter(|(_, it)| confirms(it)) {
        if !proof.witnesses.contains(name) {
            proof.witnesses.push(name.clone());
            *proof.basis.checked.get_or_insert_default() += *results;
            pooled += *results;
        }
    }
    proof.basis.is_unconfirmed = proof.basis.checked.is_none();
    (shows_better_plane(pooled, max_errors) && (has_waited || !proof.basis.is_unconfirmed))
        .then_some(proof)
}

/// Like [`refutes`], for a proof of [`judge_further`].
pub(crate) fn refutes_further(
    gateways: &BTreeMap<GatewayName, Observation>,
    basis: &Basis,
    max_errors: u8,
) -> bool {
    let supports = |it: &Observation| match basis.untested {
        Some(_) => is_failing(it, max_errors),
        None => is_witness(it, max_errors),
    };
    !gateways.is_empty() && !gateways.values().any(supports)
}

/// Returns whether gateways observe the plane, and too few of them still find the other one better.
/// This is much weaker than the opposite of a proof, so that evidence does not flap.
pub fn refutes(gateways: &BTreeMap<GatewayName, Observation>, max_errors: u8) -> bool {
    let witnesses = gateways.values().filter(|it| is_witness(it, max_errors)).count();
    gateways.len() >= limits::WITNESSES && witnesses < limits::WITNESSES
}

fn is_failing(observation: &Observation, max_errors: u8) -> bool {
    observation.failing_ms >= whole_ms(limits::FAILING_FOR) && observation.recent.fails(max_errors)
}

fn is_witness(observation: &Observation, max_errors: u8) -> bool {
    is_failing(observation, max_errors)
        && observation.results.there.requests >= WITNESS_SAMPLE
        && observation.results.favours_other_plane()
}
