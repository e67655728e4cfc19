//! Compares `delegation.zone` with what the domain's DNS provider answers.
//!
//! A resolver would not do: it caches, and prefers what the controllers say about themselves to the provider's records.

use std::collections::BTreeSet;
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use biplane_model::Endpoint;
use biplane_net::names::{self, Names};
use biplane_runtime::clock::Clock;
use domain::base::iana::Rcode;
use domain::base::{MessageBuilder, Name, ParsedName, Rtype};
use domain::rdata::AllRecordData;
use tokio::time::Instant;

use super::inventory::DNS_PORT;

const PATIENCE: Duration = Duration::from_secs(3);
/// Without EDNS, a longer answer comes by TCP.
const UDP_BYTES: u16 = 512;

/// A line of `delegation.zone`. Its names are in lower case, and lack the last dot.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Record {
    owner: String,
    kind: Rtype,
    data: String,
}

impl Record {
    fn new(owner: &str, kind: Rtype, data: &str) -> Self {
        let [owner, data] = [owner, data].map(|it| it.trim_end_matches('.').to_ascii_lowercase());
        Self { owner, kind, data }
    }

    pub(super) fn read_all(text: &str) -> io::Result<BTreeSet<Self>> {
        let lines = text.lines().map(|it| it.split(';').next().unwrap_or(it).trim());
        let read = |line: &str| match Vec::from_iter(line.split_whitespace())[..] {
            [owner, .., kind, data] if let Ok(kind) = kind.parse() => {
                Ok(Self::new(owner, kind, data))
            }
            _ => Err(io::Error::other(format!("`{line}` is not a name, a type and a value"))),
        };
        lines.filter(|it| !it.is_empty()).map(read).collect()
    }

    fn is_address(&self) -> bool {
        [Rtype::A, Rtype::AAAA].contains(&self.kind)
    }
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { owner, kind, data } = self;
        write!(f, "{owner}. {kind} {data}{}", if self.is_address() { "" } else { "." })
    }
}

/// Returns a line for each record that the provider must add or remove.
pub(super) async fn differences(wanted: &BTreeSet<Record>) -> io::Result<Vec<String>> {
    let (names, mut found) = (Names::of_system(), BTreeSet::new());
    // The addresses of the name servers come with the delegation.
    let asked = wanted.iter().filter(|it| !it.is_address());
    for (owner, kind) in BTreeSet::from_iter(asked.map(|it| (&it.owner, it.kind))) {
        found.extend(ask(&provider_of(&names, owner).await?, owner, kind).await?);
    }
    let is_ours = |found: &&Record| wanted.iter().any(|it| it.owner == found.owner);
    let stale = found.difference(wanted).filter(is_ours).map(|it| format!("remove {it}"));
    Ok(wanted.difference(&found).map(|it| format!("add {it}")).chain(stale).collect())
}

/// Returns the addresses of the name servers of the nearest zone above `name`.
async fn provider_of(names: &Names, name: &str) -> io::Result<Vec<SocketAddr>> {
    let (resolvers, mut below) = (names.servers(), name);
    while let Some((_, zone)) = below.split_once('.') {
        let (servers, mut addresses) = (ask(&resolvers, zone, Rtype::NS).await?, Vec::new());
        for server in servers.into_iter().filter(|it| it.owner == zone && it.kind == Rtype::NS) {
            let server = Endpoint { host: server.data, port: DNS_PORT };
            let found = names.addresses(&server, Instant::now() + PATIENCE).await;
            addresses.extend(found.into_iter().flatten());
        }
        if !addresses.is_empty() {
            return Ok(addresses);
        }
        below = zone;
    }
    Err(io::Error::other(format!("no name server is known for a domain above {name}")))
}

/// Returns the records in all sections of the first answer.
async fn ask(servers: &[SocketAddr], name: &str, kind: Rtype) -> io::Result<Vec<Record>> {
    let (mut query, [first, second, ..]) = (MessageBuilder::new_vec(), Clock.entropy());
    query.header_mut().set_id(u16::from_be_bytes([first, second]));
    query.header_mut().set_rd(true);
    let mut query = query.question();
    query
        .push((Name::vec_from_str(name).map_err(io::Error::other)?, kind))
        .map_err(io::Error::other)?;
    let query = query.into_message();
    let answered = names::race(servers, Instant::now() + PATIENCE, async |server| {
        let answer = names::exchange(server, &query, PATIENCE / 4, UDP_BYTES).await?;
        match answer.header().rcode() {
            Rcode::NOERROR | Rcode::NXDOMAIN => Ok(answer),
            code => Err(io::Error::other(format!("{} answers {code}", server.ip()))),
        }
    });
    let about = |error| io::Error::other(format!("no answer about {name}: {error}"));
    let (answer, mut records) = (answered.await.map_err(about)?, Vec::new());
    for item in &answer {
        let (record, _) = item.map_err(io::Error::other)?;
        let record =
            record.to_any_record::<AllRecordData<_, ParsedName<_>>>().map_err(io::Error::other)?;
        let (owner, data) = (record.owner().to_string(), record.data().to_string());
        records.push(Record::new(&owner, record.rtype(), &data));
    }
    Ok(records)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_read_as_people_edit_them() {
        let read = |text| {
            Record::read_all(text).map(|all| Vec::from_iter(all.iter().map(Record::to_string)))
        };
        assert_eq!(
            read("; mine\r\n\r\nWWW.Example.com 300 IN CNAME www.gslb.example.com. ; site\r\n")
                .unwrap(),
            ["www.example.com. CNAME www.gslb.example.com."]
        );
        assert!(read("www.example.com.\n").is_err());
    }
}
