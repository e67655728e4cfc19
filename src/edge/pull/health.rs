//! The health URL: 200 while a plane gets users of a group, 503 while it gets none.

use hyper::StatusCode;
use hyper::header::HeaderValue;

use super::http::{Answer, Refusal, text};
use super::server::Known;

/// The answer for `GROUP/PLANE`. A stale table is served too: a refusal would take both planes down.
pub(super) fn answer(known: &Known, path: &str) -> Result<Answer, Refusal> {
    let (name, group, plane) = known.table.find(path).map_err(Refusal::unknown)?;
    // When a lease may have run out, the other plane may have it. Then this controller must not name the old one.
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
