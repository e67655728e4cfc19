//! Checks verified switchovers against the responses that users got through the gateway.

use biplane_harness::cluster::PLANES;
use serde_json::Value;

/// A switchover that the cluster reports as verified.
#[derive(Clone, Debug)]
pub(crate) struct Claim {
    pub(crate) id: Value,
    pub(crate) group: usize,
    pub(crate) epoch: u64,
    pub(crate) to: usize,
}

/// A response that a user got through the gateway. `epoch` is that of the gateway's route, and was
/// the same before and after the request. Times are milliseconds since the start of the run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GatewayResponse {
    pub(crate) group: usize,
    pub(crate) epoch: u64,
    pub(crate) sent: u64,
    pub(crate) received: u64,
    /// The plane that served the request.
    pub(crate) plane: usize,
}

/// Returns a violation (finding) for each verified switchover whose users were all served by the
/// wrong plane.
///
/// `changes` holds the times at which faults started or ended. A switchover is skipped if such a
/// time falls between the responses of its epoch and those of the previous or next epoch. The path
/// may then have been correct during verification, without any user seeing it.
pub(crate) fn false_claims(
    claims: &[Claim],
    answers: &[GatewayResponse],
    changes: &[u64],
) -> Vec<String> {
    let judge = |claim: &Claim| {
        let Claim { ref id, group, epoch, to } = *claim;
        let of_group = || answers.iter().filter(|it| it.group == group);
        let during: Vec<&GatewayResponse> = of_group().filter(|it| it.epoch == epoch).collect();
        let (first, last) = (during.first()?, during.last()?);
        let before = of_group().rfind(|it| it.epoch < epoch).map_or(0, |it| it.sent);
        let after = of_group().find(|it| it.epoch > epoch).map_or(u64::MAX, |it| it.received);
        let unwatched =
            |at: &u64| (before..=first.received).contains(at) || (last.sent..=after).contains(at);
        (during.iter().all(|it| it.plane != to) && !changes.iter().any(unwatched)).then(|| {
            format!(
                "{id} is verified, but {} answered all {} users of epoch {epoch}",
                PLANES[1 - to],
                during.len()
            )
        })
    };
    claims.iter().filter_map(judge).collect()
}
