//! Compares what switchovers claim about users with the answers that users got at the gateway.

use biplane_harness::cluster::PLANES;
use serde_json::Value;

/// A switchover that is called verified.
#[derive(Clone, Debug)]
pub(crate) struct Claim {
    pub(crate) id: Value,
    pub(crate) group: usize,
    pub(crate) epoch: u64,
    pub(crate) to: usize,
}

/// One request, during which the gateway followed one epoch. Times are milliseconds of the run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Answer {
    pub(crate) group: usize,
    pub(crate) epoch: u64,
    pub(crate) sent: u64,
    pub(crate) received: u64,
    /// The plane that answered.
    pub(crate) plane: usize,
}

/// The switchovers that are called verified although their users got only the other plane.
///
/// A trouble that began or ended while no user was looking may have changed the path after its check, so that switchover is left out.
pub(crate) fn false_claims(claims: &[Claim], answers: &[Answer], changes: &[u64]) -> Vec<String> {
    let judge = |claim: &Claim| {
        let Claim { ref id, group, epoch, to } = *claim;
        let of_group = || answers.iter().filter(|it| it.group == group);
        let during: Vec<&Answer> = of_group().filter(|it| it.epoch == epoch).collect();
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
