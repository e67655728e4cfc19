//! `/v1/outages`: read endpoints for recorded outages.

use std::sync::Arc;

use axum::response::Response;
use biplane_kernel::ledger::Outage;

use super::extract::Named;
use super::listing::{Listing, Newest};
use super::problem::Problem;
use super::read::{LAST, ReadState, no_such};

pub(super) async fn all(Listing(newest, seen): Listing<Newest>) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| {
        Ok(newest.of(&view, view.ledger.outages(), |it| &it.group).collect::<Vec<Outage>>())
    })
    .await
}

pub(super) async fn one(Named(id): Named, seen: ReadState) -> Result<Response, Problem> {
    let ledger = Arc::clone(&seen.view().ledger);
    seen.answer(move |_, _| {
        let found = if id == LAST {
            ledger.outages().next()
        } else {
            id.parse().ok().and_then(|id| ledger.find_outage(id))
        };
        found.ok_or_else(|| no_such("outage", &id, "/v1/outages"))
    })
    .await
}
