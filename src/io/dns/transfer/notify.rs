//! Sends NOTIFY to each secondary for each new serial, until the secondary confirms it.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

use arc_swap::ArcSwap;
use backon::{BackoffBuilder as _, ExponentialBuilder};
use biplane_kernel::zone::Zone;
use domain::base::iana::{Opcode, Rcode};
use domain::base::{Message, MessageBuilder, Rtype};
use domain::rdata::tsig::Time48;
use domain::tsig::ClientTransaction;
use futures_util::StreamExt as _;
use futures_util::stream::iter;
use tokio::net::UdpSocket;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::super::Published;
use super::super::limits::{
    NOTIFY_AT_ONCE, NOTIFY_INTERVAL, NOTIFY_PAUSE, NOTIFY_PAUSE_MAX, NOTIFY_WAIT, TICK, UDP_PAYLOAD,
};
use super::super::records::wire;
use super::history::History;
use super::listing::soa;
use super::{Secondary, Transfers, Zones};

/// Watches the zones for changes until the future is dropped, notifying secondaries and updating
/// the history. Messages are sent from `source`, the server's address, because secondaries accept
/// them only from their primaries.
pub(in crate::dns) async fn announce(
    transfers: Arc<Transfers>,
    published: Arc<ArcSwap<Published>>,
    source: IpAddr,
) {
    let versions = watch::Sender::new(Zones::default());
    let mut tasks = JoinSet::new();
    for (index, secondary) in transfers.secondaries.iter().enumerate() {
        for &to in &secondary.notify {
            let transfers = Arc::clone(&transfers);
            let versions = versions.subscribe();
            tasks.spawn(async move {
                Target {
                    transfers: &transfers,
                    secondary: &transfers.secondaries[index],
                    source,
                    to,
                }
                .follow(versions)
                .await;
            });
        }
    }
    loop {
        let now = Instant::now();
        let served = published.load_full();
        let version =
            |origin: &String| Some((origin.clone(), transfers.version(&served, origin, now)?));
        let zones: Zones = Arc::new(served.zones.keys().filter_map(version).collect());
        if !serials(&zones).eq(serials(&versions.borrow())) {
            versions.send_replace(Arc::clone(&zones));
            let transfers = Arc::clone(&transfers);
            // A panic here only loses the history, so secondaries get whole zones.
            let _ =
                tokio::task::spawn_blocking(move || update_histories(&transfers, &served, &zones))
                    .await;
        }
        // Poll as well, because `changed` is not notified when routes arrive from another
        // controller, or when a zone is served again after a time of SERVFAIL.
        let _ = timeout(TICK, transfers.changed.notified()).await;
    }
}

fn serials(zones: &Zones) -> impl Iterator<Item = (&String, u32)> {
    zones.iter().map(|(origin, zone)| (origin, zone.serial))
}

fn update_histories(transfers: &Transfers, published: &Published, zones: &Zones) {
    let mut histories = transfers.histories();
    histories.retain(|origin, _| published.zones.contains_key(origin));
    for (origin, zone) in zones.iter() {
        histories.entry(origin.clone()).or_insert_with(|| History::new(zone)).advance(zone);
    }
}

/// A secondary's final response to the NOTIFY for one serial.
#[derive(Clone, Copy)]
struct Receipt {
    serial: u32,
    /// `false` after NOTIMP, which also ends the retries (RFC 1996, section 3.12).
    implemented: bool,
}

/// The fault of a secondary that answers NOTIMP.
const NOT_IMPLEMENTED: &str = "the secondary does not implement NOTIFY, so it follows only at its \
    next refresh: turn NOTIFY on there, or remove its address from `notify`";

/// One address of a secondary.
#[derive(Clone, Copy)]
struct Target<'a> {
    transfers: &'a Transfers,
    secondary: &'a Secondary,
    source: IpAddr,
    to: SocketAddr,
}

impl Target<'_> {
    async fn follow(self, mut versions: watch::Receiver<Zones>) {
        let transfers = self.transfers;
        let mut confirmed = BTreeMap::<String, Receipt>::new();
        let backoff = ExponentialBuilder::new().with_min_delay(NOTIFY_PAUSE);
        let backoff = backoff.with_max_delay(NOTIFY_PAUSE_MAX).without_max_times();
        let mut pauses = backoff.build();
        let mut failing = false;
        loop {
            let zones = Arc::clone(&versions.borrow_and_update());
            confirmed.retain(|origin, _| zones.contains_key(origin));
            // When a zone changes, announce the new serial at once instead of waiting for the
            // responses to the old one.
            let round = tokio::select! {
                Ok(()) = versions.changed() => continue,
                round = self.round(&zones, &mut confirmed) => round,
            };
            match &round {
                Err(why) if !failing => {
                    tracing::warn!(secondary = self.secondary.name, address = %self.to, "NOTIFY failed, and is repeated: {why}");
                }
                Ok(()) if failing => {
                    tracing::info!(secondary = self.secondary.name, address = %self.to, "NOTIFY works again");
                }
                _ => {}
            }
            let key = (self.secondary.name.clone(), self.to);
            match &round {
                // Record a fault only on the second failure in a row, since one packet may be lost.
                Err(why) if failing => drop(transfers.notify_faults().insert(key, why.clone())),
                Err(_) => {}
                Ok(()) if confirmed.values().any(|receipt| !receipt.implemented) => {
                    drop(transfers.notify_faults().insert(key, NOT_IMPLEMENTED.to_owned()));
                }
                Ok(()) => drop(transfers.notify_faults().remove(&key)),
            }
            failing = round.is_err();
            let wait = if failing {
                pauses.next().unwrap_or(NOTIFY_PAUSE_MAX)
            } else {
                pauses = backoff.build();
                NOTIFY_INTERVAL
            };
            match timeout(wait, versions.changed()).await {
                Ok(Err(_)) => return,
                // Notify again even without a change, to detect a wrong key or a closed port before
                // a switchover depends on NOTIFY.
                Err(_) if !failing => confirmed.clear(),
                _ => {}
            }
        }
    }

    /// Sends NOTIFY for each serial that is not confirmed yet. The error is that of the last zone
    /// that failed.
    async fn round(
        self,
        zones: &Zones,
        confirmed: &mut BTreeMap<String, Receipt>,
    ) -> Result<(), String> {
        let mut due = Vec::new();
        for zone in zones.values() {
            if self.secondary.has_zone(&zone.origin)
                && confirmed.get(&zone.origin).is_none_or(|receipt| receipt.serial != zone.serial)
            {
                due.push(async move { (zone, self.notify(zone).await) });
            }
        }
        let mut answers = iter(due).buffer_unordered(NOTIFY_AT_ONCE);
        let mut round = Ok(());
        while let Some((zone, answer)) = answers.next().await {
            let origin = &zone.origin;
            let result = match answer {
                Ok(rcode @ (Rcode::NOERROR | Rcode::NOTIMP)) => {
                    let implemented = rcode == Rcode::NOERROR;
                    confirmed.insert(origin.clone(), Receipt { serial: zone.serial, implemented });
                    if implemented { "confirmed" } else { "refused" }
                }
                Ok(rcode) => {
                    round = Err(format!(
                        "the secondary answers {rcode} for {origin}: check that it has the zone, this controller as a primary, and the same key"
                    ));
                    "refused"
                }
                Err(error) => {
                    round = Err(format!("the secondary does not answer for {origin}: {error}"));
                    "unanswered"
                }
            };
            let secondary = self.secondary.name.clone();
            metrics::counter!("biplane_dns_notifies_total", "secondary" => secondary, "result" => result).increment(1);
        }
        round
    }

    /// Sends one NOTIFY and returns the response code. The response only stops the retries, so its
    /// signature is not checked.
    async fn notify(self, zone: &Zone) -> io::Result<Rcode> {
        let id = getrandom::u32().unwrap_or_default() as u16;
        let message = self
            .message(zone, id)
            .ok_or_else(|| io::Error::other("the zone has an invalid name"))?;
        let source = match (self.source, self.to) {
            (own, to) if own.is_ipv4() == to.is_ipv4() => own,
            (_, SocketAddr::V4(_)) => Ipv4Addr::UNSPECIFIED.into(),
            (_, SocketAddr::V6(_)) => Ipv6Addr::UNSPECIFIED.into(),
        };
        let socket = UdpSocket::bind((source, 0)).await?;
        socket.connect(self.to).await?;
        socket.send(&message).await?;
        let answered = async {
            let mut octets = vec![0; usize::from(UDP_PAYLOAD)];
            loop {
                let len = socket.recv(&mut octets).await?;
                let header = Message::from_slice(&octets[..len]).map(Message::header);
                if let Some(header) = header.ok().filter(|header| header.qr() && header.id() == id)
                {
                    return Ok(header.rcode());
                }
            }
        };
        timeout(NOTIFY_WAIT, answered).await?
    }

    /// Builds a NOTIFY message. Its SOA record lets a secondary that already has this serial skip
    /// its query.
    fn message(self, zone: &Zone, id: u16) -> Option<Vec<u8>> {
        let mut message = MessageBuilder::new_vec().question();
        message.header_mut().set_id(id);
        message.header_mut().set_opcode(Opcode::NOTIFY);
        message.header_mut().set_aa(true);
        message.push((wire(&zone.origin).ok()?, Rtype::SOA)).ok()?;
        let mut message = message.answer();
        message.push(soa(zone).ok()?).ok()?;
        let mut message = message.additional();
        if let Some(key) = self.transfers.key_of(self.secondary) {
            ClientTransaction::request(&key.key, &mut message, Time48::now()).ok()?;
        }
        Some(message.finish())
    }
}
