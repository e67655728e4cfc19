//! Polls a controller's secondary DNS servers for their serials, more often while one is behind.

use std::sync::Arc;

use biplane_io::dns::{SecondaryAddress, Transfers, ask_serial};
use biplane_kernel::controller::limits::{VERIFY_PAUSE, ZONES_ASKED};
use biplane_kernel::controller::{ControllerReport, SecondaryChecked, View};
use biplane_kernel::zone::is_newer;
use futures_util::future::join_all;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::controller::{Views, confirmed};
use crate::limits::{PATH_CHECK_EVERY, PATH_QUERY, PATH_RECHECK, SECONDARY_STALE};

/// Runs until the future is dropped.
pub(super) async fn watch(
    transfers: Option<&Transfers>,
    views: Views,
    report: &watch::Sender<ControllerReport>,
) {
    let Some(transfers) = transfers else { return };
    join_all(
        transfers
            .addresses()
            .iter()
            .map(|secondary| follow(transfers, secondary, views.clone(), report)),
    )
    .await;
}

async fn follow(
    transfers: &Transfers,
    secondary: &SecondaryAddress,
    mut views: Views,
    report: &watch::Sender<ControllerReport>,
) {
    let name = secondary
        .address
        .map_or_else(|| secondary.name.clone(), |at| format!("{} ({at})", secondary.name));
    let mut behind_since: Option<Instant> = None;
    loop {
        let serials =
            views.borrow().as_ref().map(|view| view.ledger.serials().clone()).unwrap_or_default();
        let zones = serials.iter().filter(|(zone, _)| secondary.has_zone(zone)).take(ZONES_ASKED);
        let ask = |(zone, own): (&String, &u32)| {
            let zone = zone.clone();
            let own = *own;
            async move {
                let answer = match secondary.address {
                    Some(address) => confirmed(|| ask_serial(address, &zone, PATH_QUERY))
                        .await
                        .map_err(|error| error.to_string()),
                    None => Err("controller.toml names no address for it".to_owned()),
                };
                (zone, answer.as_ref().is_ok_and(|serial| is_newer(own, *serial)), answer)
            }
        };
        let answers = join_all(zones.map(ask)).await;
        let behind = answers.iter().any(|(_, behind, _)| *behind);
        // Every secondary is behind for a moment after a change, so only a lasting lag counts.
        behind_since = behind.then(|| behind_since.unwrap_or_else(Instant::now));
        let stale = behind_since.is_some_and(|since| since.elapsed() >= SECONDARY_STALE);
        let notify_fault = transfers.notify_fault(secondary);
        let checked = answers.into_iter().map(|(zone, behind, answer)| SecondaryChecked {
            name: name.clone(),
            zone,
            serial: answer.as_ref().ok().copied(),
            query_fault: answer.err(),
            notify_fault: notify_fault.clone(),
            stale: stale && behind,
        });
        report.send_if_modified(|report| {
            let (before, others): (Vec<_>, Vec<_>) =
                report.secondaries.drain(..).partition(|it| it.name == name);
            let checked: Vec<_> = checked.collect();
            let changed = before != checked;
            report.secondaries = others.into_iter().chain(checked).collect();
            changed
        });
        let pause = match (behind, stale || notify_fault.is_some()) {
            (_, true) => PATH_RECHECK,
            (true, false) => VERIFY_PAUSE,
            (false, false) => PATH_CHECK_EVERY,
        };
        let changed = |view: &Option<Arc<View>>| {
            view.as_ref().is_some_and(|view| *view.ledger.serials() != serials)
        };
        // A new serial ends the pause. A closed channel would end it at once, in a busy loop.
        if timeout(pause, views.wait_for(changed)).await.is_ok_and(|changed| changed.is_err()) {
            sleep(pause).await;
        }
    }
}
