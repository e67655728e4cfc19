//! Finds the servers whose certificates have fewer `days` left than their `tls` checks ask for.

use std::collections::{BTreeMap, BTreeSet};

use biplane_io::probe::certificate_end;
use biplane_kernel::ledger::Cluster;
use biplane_model::{Endpoint, ProbeKind, TlsProbe, WallTime};
use biplane_net::names::Names;
use futures_util::{StreamExt as _, stream};
use tokio::time::{Instant, timeout_at};

use crate::clock::Clock;
use crate::limits::{ENDING_CERTIFICATES, PATH_QUERY, PATHS_AT_ONCE};

const DAY_MS: u64 = 86_400_000;

async fn end_if_near(names: &Names, endpoint: &Endpoint, probe: &TlsProbe) -> Option<WallTime> {
    let deadline = Instant::now() + 2 * PATH_QUERY;
    let stream = names.connect(endpoint, deadline).await.ok()?;
    let end = timeout_at(deadline, certificate_end(stream, endpoint, &probe.host)).await.ok()??;
    (end.0 < Clock.wall().0 + u64::from(probe.days) * DAY_MS).then_some(end)
}

/// Returns when each of them expires, by its server.
pub(super) async fn ending(names: &Names, config: &Cluster) -> BTreeMap<String, WallTime> {
    let checks = config.services.values().flat_map(|service| service.checks.values());
    let mut wanted = BTreeSet::new();
    for target in checks.flat_map(|check| check.targets.values()) {
        if let ProbeKind::Tls(probe @ TlsProbe { days: 1.., .. }) = &target.kind {
            wanted.insert((&target.endpoint, probe));
        }
    }
    let asked = Vec::from_iter(wanted.into_iter().map(|(endpoint, probe)| async move {
        Some((endpoint.to_string(), end_if_near(names, endpoint, probe).await?))
    }));
    let found: Vec<_> = stream::iter(asked).buffered(PATHS_AT_ONCE).collect().await;
    found.into_iter().flatten().take(ENDING_CERTIFICATES).collect()
}
