//! The DNS probe: sends one query and checks the response.

use std::io;
use std::net::SocketAddr;
use std::str::FromStr;

use biplane_model::{DnsProbe, DnsType, ProbeFault, ProbeTimings};
use biplane_net::names::{self, Octets};
use domain::base::iana::{Class, Rcode};
use domain::base::{MessageBuilder, Name, ParsedName, Rtype};
use domain::rdata::AllRecordData;
use tokio::time::Instant;

use super::fault::{self, short};
use super::limits;

/// Queries the addresses until one responds, and checks the response. An unanswered query is resent
/// after half of the remaining time.
pub(super) async fn ask(
    addresses: &[SocketAddr],
    probe: &DnsProbe,
    deadline: Instant,
    timings: &mut ProbeTimings,
) -> Result<(), ProbeFault> {
    let query = query(probe)?;
    let answered = names::race(addresses, deadline, async |address| {
        let asked = Instant::now();
        let again = deadline.saturating_duration_since(asked) / 2;
        let answer = names::exchange(address, &query, again, limits::DNS_UDP_BYTES).await?;
        Ok((answer, asked.elapsed()))
    });
    match answered.await {
        Ok((answer, took)) => {
            timings.first_byte = took;
            judge(probe, &answer)
        }
        Err(error) if error.kind() == io::ErrorKind::InvalidData => {
            Err(ProbeFault::WrongAnswer(short(error)))
        }
        Err(error) => Err(fault::of_socket(&error)),
    }
}

const fn rtype(record: DnsType) -> Rtype {
    match record {
        DnsType::A => Rtype::A,
        DnsType::Aaaa => Rtype::AAAA,
        DnsType::Caa => Rtype::CAA,
        DnsType::Cname => Rtype::CNAME,
        DnsType::Mx => Rtype::MX,
        DnsType::Ns => Rtype::NS,
        DnsType::Ptr => Rtype::PTR,
        DnsType::Soa => Rtype::SOA,
        DnsType::Srv => Rtype::SRV,
        DnsType::Txt => Rtype::TXT,
    }
}

/// Builds the query. Its id is random, so a response cannot have been prepared in advance.
fn query(probe: &DnsProbe) -> Result<Octets, ProbeFault> {
    let cannot = |why: &dyn std::fmt::Display| {
        ProbeFault::NotProbed(short(format_args!("cannot ask for `{}`: {why}", probe.name)))
    };
    let name: Name<Vec<u8>> = Name::from_str(&probe.name).map_err(|error| cannot(&error))?;
    let mut id = [0; 2];
    getrandom::fill(&mut id).map_err(|error| cannot(&error))?;
    let mut builder = MessageBuilder::new_vec();
    builder.header_mut().set_id(u16::from_be_bytes(id));
    // Recursion lets the check target a resolver. Authoritative servers ignore the flag.
    builder.header_mut().set_rd(true);
    let mut question = builder.question();
    let pushed = question.push((name, rtype(probe.record), Class::IN));
    pushed.map_err(|error| cannot(&error))?;
    let mut additional = question.additional();
    let opt = additional.opt(|opt| {
        opt.set_udp_payload_size(limits::DNS_UDP_BYTES);
        Ok(())
    });
    opt.map_err(|error| cannot(&error))?;
    Ok(additional.into_message())
}

fn judge(probe: &DnsProbe, answer: &Octets) -> Result<(), ProbeFault> {
    let DnsProbe { name, contains, .. } = probe;
    let asked = probe.record.name();
    let wrong = |what: String| Err(ProbeFault::WrongAnswer(short(what)));
    let rcode = answer.header().rcode();
    if rcode != Rcode::NOERROR {
        return wrong(format!("{rcode} for {name} {asked}, not NOERROR"));
    }
    let records = match records(probe, answer) {
        Ok(records) => records,
        Err(error) => return wrong(format!("an answer that cannot be read: {error}")),
    };
    let Some(first) = records.first() else {
        return wrong(format!("no {asked} record for {name}"));
    };
    let fits = |record: &String| match probe.record {
        DnsType::A | DnsType::Aaaa => record == contains,
        _ => record.contains(contains),
    };
    if contains.is_empty() || records.iter().any(fits) {
        return Ok(());
    }
    let more = match records.len() - 1 {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    wrong(format!("{asked} of {name} is `{first}`{more}, without `{contains}`"))
}

/// Returns the data of the answer records of the requested type, in zone-file notation. Records
/// reached through a CNAME are included.
fn records(probe: &DnsProbe, answer: &Octets) -> Result<Vec<String>, String> {
    let wanted = rtype(probe.record);
    let mut shown = Vec::new();
    for record in answer.answer().map_err(|error| error.to_string())? {
        let record = record.map_err(|error| error.to_string())?;
        if record.rtype() != wanted || record.class() != Class::IN {
            continue;
        }
        let record = record.to_any_record::<AllRecordData<_, ParsedName<_>>>();
        shown.push(record.map_err(|error| error.to_string())?.data().to_string());
    }
    Ok(shown)
}
