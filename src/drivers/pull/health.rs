//! The health URL: returns 200 while a plane gets users of a group, and 503 otherwise.

use hyper::StatusCode;
use hyper::header::HeaderValue;

use super::http::{PullResponse, Refusal, text};
use super::server::ServedRoutes;

/// Returns the response for `GROUP/PLANE`. Routes that may be outdated are served too, because a
/// refusal would mark both planes as down.
pub(super) fn answer(known: &ServedRoutes, path: &str) -> Result<PullResponse, Refusal> {
    let (name, group, plane) = known.table.find(path).map_err(Refusal::unknown)?;
    // If the lease may have expired, the other plane may hold it, so do not report the old plane as
    // active.
    let length = group.lease.as_ref().and_then(|lease| lease.length);
    let expired = known.stale.zip(length).is_some_and(|(age, length)| age > length);
    let weight = if expired { 0 } else { group.weight(plane) };
    let status = if weight > 0 { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let epoch = group.route.epoch;
    let mut answer =
        text(status, &format!("group={name} plane={plane} weight={weight} epoch={epoch}"));
    if let Ok(epoch) = HeaderValue::try_from(epoch.to_string()) {
        answer.headers_mut().insert("biplane-epoch", epoch);
    }
    answer.headers_mut().insert("biplane-weight", u16::from(weight).into());
    Ok(answer)
}
