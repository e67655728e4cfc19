//! Sends responses to secondaries: a serial, the changes since their serial, or the whole zone.

use std::mem;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

use biplane_kernel::zone::{Zone, is_newer};
use domain::base::iana::Rcode;
use domain::base::message_builder::AnswerBuilder;
use tokio::io::{AsyncWrite, AsyncWriteExt as _};
use tokio::task::yield_now;
use tokio::time::timeout;

use super::super::Published;
use super::super::answer::{QueryContext, Transport, answer_any};
use super::super::limits::{TCP_PAYLOAD, TRANSFER_MESSAGE, TRANSFER_TIME, UDP_CLASSIC};
use super::Transfers;
use super::history::{Change, History};
use super::listing::{Record, records_at, soa};
use super::reply::Reply;
use super::request::{Decision, Granted, TransferKind, count};

/// Returns the response to a UDP message, or `None` if it is an ordinary query. IXFR gets only the
/// SOA record, which tells the secondary to use TCP if it is behind (RFC 1995, section 2).
pub(in crate::dns) fn answer_udp(
    transfers: &Transfers,
    published: &Published,
    query: &[u8],
    from: IpAddr,
) -> Option<Vec<u8>> {
    let Granted { mut reply, zone, wanted } = match transfers.decide(published, query, from) {
        Decision::Ordinary => return None,
        Decision::Signed(reply) => return signed(published, *reply, UDP_CLASSIC),
        Decision::Rejected(error) => return Some(error),
        Decision::Granted(granted) => *granted,
    };
    if wanted == TransferKind::Whole {
        return reply.error(Rcode::FORMERR).ok();
    }
    let mut answer = reply.start(Rcode::NOERROR).ok()?;
    let soa = soa(&zone).ok()?;
    if answer.as_slice().len() + soa.0.len() + reply.trailer() <= usize::from(UDP_CLASSIC) {
        answer.push(soa).ok()?;
    } else {
        answer.header_mut().set_tc(true);
    }
    reply.finish(answer).ok()
}

/// Answers a TCP message. Returns `None` if it is an ordinary query, and otherwise whether the
/// connection can stay open.
pub(in crate::dns) async fn answer_tcp(
    transfers: &Arc<Transfers>,
    published: &Published,
    query: &[u8],
    from: IpAddr,
    stream: &mut (impl AsyncWrite + Unpin),
) -> Option<bool> {
    let decision = transfers.decide(published, query, from);
    let sent = match decision {
        Decision::Ordinary => return None,
        Decision::Signed(reply) => {
            let response = signed(published, *reply, TCP_PAYLOAD)?;
            timeout(TRANSFER_TIME, write(stream, &response)).await
        }
        Decision::Rejected(error) => timeout(TRANSFER_TIME, write(stream, &error)).await,
        Decision::Granted(granted) => {
            let origin = granted.zone.origin.clone();
            let serial = granted.zone.serial;
            let sent = timeout(TRANSFER_TIME, transfer(transfers, *granted, stream)).await;
            let result = sent.ok().flatten();
            if result != Some(SERIAL) {
                let result = result.unwrap_or("failed");
                count(result);
                tracing::info!(zone = origin, serial, secondary = %from, result, "zone transfer");
            }
            return Some(result.is_some());
        }
    };
    Some(sent == Ok(Some(())))
}

/// Returns the ordinary response to a request, signed and within `room` octets.
fn signed(published: &Published, mut reply: Reply<'_>, room: u16) -> Option<Vec<u8>> {
    // Answer as if over TCP, so that nothing is truncated yet. Only `sign` knows how much room the
    // signature needs.
    let (asker, mut response) = (QueryContext::plain(Transport::Tcp), Vec::new());
    answer_any(published, Instant::now(), reply.request.as_slice(), &asker, &mut response);
    reply.sign(&response, room.into())
}

/// The result label of an SOA query, which is not counted as a transfer.
const SERIAL: &str = "serial";

/// Sends the response to a granted request. Returns the result label for metrics, or `None` if the
/// transfer was aborted.
async fn transfer(
    transfers: &Arc<Transfers>,
    Granted { mut reply, zone, wanted }: Granted<'_>,
    stream: &mut (impl AsyncWrite + Unpin),
) -> Option<&'static str> {
    let only_soa = match wanted {
        TransferKind::Serial => Some(SERIAL),
        // The secondary is up to date, or ahead of this controller. In the latter case it must not
        // be sent the older zone.
        TransferKind::Since(serial) if !is_newer(zone.serial, serial) => Some("current"),
        TransferKind::Since(_) | TransferKind::Whole => None,
    };
    let running = transfers.running.try_acquire();
    if only_soa.is_none() && running.is_err() {
        return write(stream, &reply.error(Rcode::SERVFAIL).ok()?).await.map(|()| "busy");
    }
    let soa = soa(&zone).ok()?;
    let mut messages =
        Messages { answer: reply.start(Rcode::NOERROR).ok()?, reply, stream, records: 0 };
    messages.push(&soa).await?;
    if let Some(result) = only_soa {
        return messages.flush().await.map(|()| result);
    }
    let changes = match wanted {
        TransferKind::Since(serial) => changes_since(transfers, &zone, serial).await,
        TransferKind::Serial | TransferKind::Whole => None,
    };
    if let Some(changes) = &changes {
        for change in changes {
            for record in &change.records {
                messages.push(record).await?;
            }
        }
    } else {
        for (name, set) in &zone.names {
            for record in records_at(&zone, name, set).ok()? {
                messages.push(&record).await?;
            }
        }
    }
    messages.push(&soa).await?;
    messages.flush().await?;
    Some(if changes.is_some() { "ixfr" } else { "axfr" })
}

async fn changes_since(
    transfers: &Arc<Transfers>,
    zone: &Arc<Zone>,
    serial: u32,
) -> Option<Vec<Arc<Change>>> {
    let transfers = Arc::clone(transfers);
    let zone = Arc::clone(zone);
    let look_up = move || {
        let mut histories = transfers.histories();
        let history: &mut History = histories.get_mut(&zone.origin)?;
        history.advance(&zone);
        history.between(serial, zone.serial)
    };
    tokio::task::spawn_blocking(look_up).await.ok().flatten()
}

/// Packs records into messages. Only one message is in memory at a time.
struct Messages<'q, 's, S> {
    reply: Reply<'q>,
    answer: AnswerBuilder<Vec<u8>>,
    stream: &'s mut S,
    /// The number of records in all messages so far.
    records: usize,
}

impl<S: AsyncWrite + Unpin> Messages<'_, '_, S> {
    async fn push(&mut self, record: &Record) -> Option<()> {
        // Keep the first two records in one message: a secondary needs both to tell an incremental
        // transfer from a full one.
        if self.records > 1 && self.answer.as_slice().len() + record.0.len() > TRANSFER_MESSAGE {
            self.flush().await?;
            // Yield, because ordinary TCP queries share this thread.
            yield_now().await;
        }
        self.records += 1;
        self.answer.push(record).ok()
    }

    async fn flush(&mut self) -> Option<()> {
        let full = mem::replace(&mut self.answer, self.reply.start(Rcode::NOERROR).ok()?);
        write(self.stream, &self.reply.finish(full).ok()?).await
    }
}

/// Writes one length-prefixed message.
async fn write(stream: &mut (impl AsyncWrite + Unpin), message: &[u8]) -> Option<()> {
    let len = u16::try_from(message.len()).ok()?;
    stream.write_all(&[&len.to_be_bytes(), message].concat()).await.ok()
}
