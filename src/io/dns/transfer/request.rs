//! Authenticates and authorizes the requests of secondaries.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

use biplane_kernel::zone::Zone;
use domain::base::iana::{Class, Rcode, TsigRcode};
use domain::base::{Message, MessageBuilder, ParsedName, Rtype, ToName};
use domain::rdata::Soa;
use domain::rdata::tsig::Time48;
use domain::tsig::{Algorithm, Key, KeyStore, ServerError, ServerSequence};

use super::super::Published;
use super::super::answer::enclosing;
use super::super::query::{HEADER_LEN, NameText, Query};
use super::reply::Reply;
use super::{Secondary, Transfers};

/// Returns whether a message asks for SOA, AXFR or IXFR. This check is the only cost that zone
/// transfers add to an ordinary query.
pub(in crate::dns) fn is_for_secondaries(query: &[u8]) -> bool {
    let mut at = HEADER_LEN;
    while let Some(len @ 1..) = query.get(at) {
        at += 1 + usize::from(*len);
    }
    let Some(&[high, low]) = query.get(at + 1..at + 3) else { return false };
    matches!(
        Rtype::from_int(u16::from_be_bytes([high, low])),
        Rtype::SOA | Rtype::AXFR | Rtype::IXFR
    )
}

/// The kind of a secondary's request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TransferKind {
    /// A signed SOA query.
    Serial,
    /// AXFR.
    Whole,
    /// IXFR from this serial.
    Since(u32),
}

/// An authorized request.
#[derive(Debug)]
pub(super) struct Granted<'q> {
    pub(super) reply: Reply<'q>,
    pub(super) zone: Arc<Zone>,
    pub(super) wanted: TransferKind,
}

/// How to handle a message that may be from a secondary.
#[derive(Debug)]
pub(super) enum Decision<'q> {
    /// Answer it like any other query.
    Ordinary,
    /// Answer it like any other query, and sign the response.
    Signed(Box<Reply<'q>>),
    /// Reply with this error message.
    Rejected(Vec<u8>),
    Granted(Box<Granted<'q>>),
}

/// Counts a zone transfer or a rejected request in the metrics, under the label `result`.
pub(super) fn count(result: &'static str) {
    metrics::counter!("biplane_dns_transfers_total", "result" => result).increment(1);
}

struct Keys<'a>(&'a Transfers);

impl KeyStore for Keys<'_> {
    type Key = Arc<Key>;

    fn get_key<N: ToName>(&self, name: &N, algorithm: Algorithm) -> Option<Arc<Key>> {
        let current = self.0.keys.load();
        let mut keys = current.values().map(|it| &it.key);
        keys.find(|key| key.name() == name && key.algorithm() == algorithm).cloned()
    }
}

impl Transfers {
    /// Checks the signature, the address and the zone of a request.
    pub(super) fn decide<'q>(
        &self,
        published: &Published,
        octets: &'q [u8],
        from: IpAddr,
    ) -> Decision<'q> {
        let Ok(query) = Query::parse(octets) else { return Decision::Ordinary };
        if query.qclass != Class::IN || query.edns.as_ref().is_some_and(|edns| edns.version > 0) {
            return Decision::Ordinary;
        }
        let Ok(mut copy) = Message::from_octets(octets.to_vec()) else { return Decision::Ordinary };
        let signer = match ServerSequence::request(&Keys(self), &mut copy, Time48::now()) {
            Ok(None) if query.qtype == Rtype::SOA => return Decision::Ordinary,
            Ok(signer) => signer,
            Err(error) => return self.bad_signature(query.message, error, from),
        };
        let mut reply = Reply { request: query.message, edns: query.edns.is_some(), signer };
        if query.qtype == Rtype::SOA && is_below_apex(published, NameText::of(&query.name).as_str())
        {
            return Decision::Signed(Box::new(reply));
        }
        match self.grant(published, &query, reply.signer.as_ref().map(ServerSequence::key), from) {
            Ok((zone, wanted)) => Decision::Granted(Box::new(Granted { reply, zone, wanted })),
            Err(rcode) => {
                count(if rcode == Rcode::SERVFAIL { "withheld" } else { "refused" });
                reply.error(rcode).map_or(Decision::Ordinary, Decision::Rejected)
            }
        }
    }

    fn grant(
        &self,
        published: &Published,
        query: &Query<'_>,
        key: Option<&Key>,
        from: IpAddr,
    ) -> Result<(Arc<Zone>, TransferKind), Rcode> {
        let origin = NameText::of(&query.name);
        let origin = origin.as_str();
        let wanted = match query.qtype {
            Rtype::SOA => TransferKind::Serial,
            Rtype::AXFR => TransferKind::Whole,
            _ => TransferKind::Since(serial_in(query.message).ok_or(Rcode::FORMERR)?),
        };
        let may = |secondary: &Secondary| {
            let is_signed = self
                .key_of(secondary)
                .is_none_or(|due| key.is_some_and(|key| key.name() == due.key.name()));
            is_signed && secondary.has_zone(origin) && (secondary.allows)(from)
        };
        // Any client may query the serial.
        if wanted != TransferKind::Serial && !self.secondaries.iter().any(may) {
            self.log_rejection(
                from,
                "no table under [secondaries] has its address, its key and the zone",
            );
            return Err(Rcode::REFUSED);
        }
        if !published.zones.contains_key(origin) && !published.awaited.iter().any(|it| it == origin)
        {
            return Err(Rcode::NOTAUTH);
        }
        Ok((self.version(published, origin, Instant::now()).ok_or(Rcode::SERVFAIL)?, wanted))
    }

    fn bad_signature<'q>(
        &self,
        request: &Message<[u8]>,
        error: ServerError<Arc<Key>>,
        from: IpAddr,
    ) -> Decision<'q> {
        let code = error.error();
        count("bad-key");
        self.log_rejection(
            from,
            match code {
                TsigRcode::BADKEY => {
                    "no TSIG key under [secondaries] has the name and algorithm of its key"
                }
                TsigRcode::BADTIME => {
                    "its clock differs too much from this host's: synchronize both"
                }
                _ => "its TSIG signature is wrong: give both sides the same secret",
            },
        );
        let Ok(answer) = error.build_message(request, MessageBuilder::new_vec()) else {
            return Decision::Ordinary;
        };
        let has_tsig = answer.counts().arcount() > 0;
        let mut answer = answer.finish();
        // The library reports a wrong signature as FORMERR; RFC 8945, section 5.2.2, demands
        // BADSIG. Patch the code in place: the TSIG record ends with the error code and a zero
        // "other length", two octets each.
        if code == TsigRcode::FORMERR
            && has_tsig
            && let Some([high, low, _, _]) = answer.last_chunk_mut()
        {
            [*high, *low] = TsigRcode::BADSIG.to_int().to_be_bytes();
        }
        Decision::Rejected(answer)
    }

    /// Logs a rejected request. Any client can cause these lines, so they are logged less and less
    /// often.
    fn log_rejection(&self, client: IpAddr, why: &str) {
        let so_far = self.rejected.up();
        if so_far <= 16 || so_far.is_power_of_two() {
            tracing::warn!(%client, so_far, "DNS refused the request of a secondary: {why}");
        }
    }
}

/// Returns whether `name` is inside a zone, and is not itself the origin of one. Clients query the
/// SOA of such a name to find its zone.
fn is_below_apex(published: &Published, name: &str) -> bool {
    enclosing(published, name).is_some_and(|zone| zone.origin != name)
        && !published.awaited.iter().any(|origin| origin == name)
}

/// Returns the serial that the sender of an IXFR request has.
fn serial_in(request: &Message<[u8]>) -> Option<u32> {
    let soa = request.authority().ok()?.limit_to::<Soa<ParsedName<_>>>().next()?.ok()?;
    Some(soa.data().serial().0)
}
