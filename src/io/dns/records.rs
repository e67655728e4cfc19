//! Encodes resource records in the wire format.

use std::str::FromStr;

use biplane_kernel::zone::{FixedData, RecordSet, Zone};
use domain::base::charstr::CharStr;
use domain::base::message_builder::{
    AdditionalBuilder, AnswerBuilder, PushError, StaticCompressor,
};
use domain::base::record::ComposeRecord;
use domain::base::{Name, Serial, ToName, Ttl};
use domain::rdata::caa::{CaaFlags, CaaTag};
use domain::rdata::rfc1035::TxtBuilder;
use domain::rdata::{A, Aaaa, Caa, Cname, Hinfo, Mx, Ns, Soa, Srv, Txt};

use super::find::Records;

pub(super) type WireName = Name<Vec<u8>>;
pub(super) type AnswerSection = AnswerBuilder<StaticCompressor<Vec<u8>>>;
pub(super) type Additional = AdditionalBuilder<StaticCompressor<Vec<u8>>>;

/// A destination for records: a response, or the record list of a zone transfer.
pub(super) trait Section {
    fn push(&mut self, record: impl ComposeRecord) -> Result<(), PushError>;
}

impl Section for AnswerSection {
    fn push(&mut self, record: impl ComposeRecord) -> Result<(), PushError> {
        Self::push(self, record)
    }
}

/// The reason why the records of a lookup could not be written.
pub(super) enum EncodeFailure {
    /// The records do not fit in the message.
    TooLong,
    /// The zone contains an invalid name.
    BadName,
}

impl From<PushError> for EncodeFailure {
    fn from(_: PushError) -> Self {
        Self::TooLong
    }
}

/// Writes one record set into the answer.
pub(super) fn push_records(
    owner: &impl ToName,
    zone: &Zone,
    records: &Records<'_>,
    ttl: u32,
    answer: &mut impl Section,
) -> Result<(), EncodeFailure> {
    match records {
        Records::A(all) => {
            for address in *all {
                answer.push((owner, ttl, A::new(*address)))?;
            }
        }
        Records::Aaaa(all) => {
            for address in *all {
                answer.push((owner, ttl, Aaaa::new(*address)))?;
            }
        }
        Records::Ns(servers) => {
            for server in *servers {
                answer.push((owner, ttl, Ns::new(wire(server)?)))?;
            }
        }
        Records::Txt(texts) => {
            for text in *texts {
                answer.push((owner, ttl, txt(std::slice::from_ref(text))?))?;
            }
        }
        Records::Cname(target) => answer.push((owner, ttl, Cname::new(wire(target)?)))?,
        Records::Soa => answer.push((owner, ttl, soa(zone)?))?,
        Records::Fixed(data) => push_fixed(owner, zone, data, ttl, answer)?,
        Records::Minimal => {
            let hinfo = Hinfo::new(charstr("RFC8482")?, charstr("")?);
            answer.push((owner, ttl, hinfo))?;
        }
    }
    Ok(())
}

fn push_fixed(
    owner: &impl ToName,
    zone: &Zone,
    data: &FixedData,
    ttl: u32,
    answer: &mut impl Section,
) -> Result<(), EncodeFailure> {
    match data {
        FixedData::A(all) => push_records(owner, zone, &Records::A(all), ttl, answer)?,
        FixedData::Aaaa(all) => push_records(owner, zone, &Records::Aaaa(all), ttl, answer)?,
        FixedData::Cname(target) => answer.push((owner, ttl, Cname::new(wire(target)?)))?,
        FixedData::Ns(all) => push_records(owner, zone, &Records::Ns(all), ttl, answer)?,
        FixedData::Mx(all) => {
            for mx in all {
                answer.push((owner, ttl, Mx::new(mx.preference, wire(&mx.exchange)?)))?;
            }
        }
        FixedData::Txt(all) => {
            for strings in all {
                answer.push((owner, ttl, txt(strings)?))?;
            }
        }
        FixedData::Caa(all) => {
            for caa in all {
                let tag = CaaTag::new(charstr(&caa.tag)?).map_err(|_| EncodeFailure::BadName)?;
                let value = caa.value.as_bytes();
                answer.push((owner, ttl, Caa::new(CaaFlags::new(caa.flags), tag, value)))?;
            }
        }
        FixedData::Srv(all) => {
            for srv in all {
                let data = Srv::new(srv.priority, srv.weight, srv.port, wire(&srv.target)?);
                answer.push((owner, ttl, data))?;
            }
        }
    }
    Ok(())
}

fn charstr(text: &str) -> Result<CharStr<&[u8]>, EncodeFailure> {
    CharStr::from_octets(text.as_bytes()).map_err(|_| EncodeFailure::BadName)
}

/// Builds TXT data from strings of any length. Each is split into parts of 255 octets, which
/// readers join again.
fn txt(strings: &[String]) -> Result<Txt<Vec<u8>>, EncodeFailure> {
    let mut txt = TxtBuilder::<Vec<u8>>::new();
    for string in strings {
        let mut rest = string.as_bytes();
        loop {
            let (part, more) = rest.split_at(rest.len().min(255));
            let part = CharStr::from_octets(part).map_err(|_| EncodeFailure::TooLong)?;
            txt.append_charstr(&part).map_err(|_| EncodeFailure::TooLong)?;
            rest = more;
            if rest.is_empty() {
                break;
            }
        }
    }
    txt.finish().map_err(|_| EncodeFailure::TooLong)
}

/// Writes the addresses of those name servers that are in this zone.
pub(super) fn push_server_addresses(
    zone: &Zone,
    servers: &[String],
    additional: &mut Additional,
) -> Result<(), EncodeFailure> {
    for server in servers {
        let Some(set) = zone.names.get(server) else { continue };
        let owner = wire(server)?;
        let mut four = set.a.clone();
        let mut six = set.aaaa.clone();
        for fixed in &set.fixed {
            match &fixed.data {
                FixedData::A(all) => four.extend(all),
                FixedData::Aaaa(all) => six.extend(all),
                _ => {}
            }
        }
        for address in four {
            additional.push((&owner, zone.fixed_ttl, A::new(address)))?;
        }
        for address in six {
            additional.push((&owner, zone.fixed_ttl, Aaaa::new(address)))?;
        }
    }
    Ok(())
}

/// Returns the name servers of a delegated name, and their TTL.
pub(super) fn servers<'z>(zone: &Zone, set: &'z RecordSet) -> (&'z [String], u32) {
    let ns = set.fixed.iter().find_map(|fixed| match &fixed.data {
        FixedData::Ns(servers) => Some((&servers[..], fixed.ttl.unwrap_or(zone.fixed_ttl))),
        _ => None,
    });
    ns.unwrap_or((&[], zone.fixed_ttl))
}

pub(super) fn soa(zone: &Zone) -> Result<Soa<WireName>, EncodeFailure> {
    let fields = &zone.soa;
    Ok(Soa::new(
        wire(&fields.mname)?,
        wire(&fields.rname)?,
        Serial(zone.serial),
        Ttl::from_secs(fields.refresh),
        Ttl::from_secs(fields.retry),
        Ttl::from_secs(fields.expire),
        Ttl::from_secs(fields.negative_ttl),
    ))
}

/// Converts a fully qualified name, written without its final dot, to the wire format. The empty
/// name is the root.
pub(super) fn wire(name: &str) -> Result<WireName, EncodeFailure> {
    if name.is_empty() {
        return Ok(WireName::root_vec());
    }
    WireName::from_str(name).map_err(|_| EncodeFailure::BadName)
}
