//! Dynamic updates (RFC 2136) over TCP, signed with TSIG (RFC 8945).
//!
//! The stamp is the TXT record `_biplane.NAME`. Each update has it as a prerequisite, and replaces
//! it together with the addresses or the CNAME.
//!
//! A server silently ignores a new CNAME beside other records, and a new address beside a CNAME. So
//! an update deletes first, and one that adds a CNAME requires that the name has nothing else.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::driver::{Failure, Observed, Stamp, Wanted};
use biplane_model::Address;
use biplane_net::identity::TsigKey;
use biplane_net::names::{Names, Octets};
use domain::base::iana::{Class, Opcode, Rcode};
use domain::base::message_builder::AdditionalBuilder;
use domain::base::{
    Message, MessageBuilder, Name, ParsedName, Rtype, ToName as _, Ttl, UnknownRecordData,
};
use domain::rdata::Cname;
use domain::rdata::tsig::Time48;
use domain::tsig::{ClientTransaction, Key, ValidationError};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::Instant;

use super::addresses::Destination;
use super::interface::{Reply, Target};
use super::settings::Rfc2136Settings;

/// The numbers of the record types that conflict with a CNAME, except A and AAAA. Neither a
/// prerequisite nor a query can ask for all types at once: servers may answer ANY with one set.
const OTHER_TYPES: [u16; 29] = [
    6, 2, 15, 16, 257, 65, 64, 33, // SOA, NS, MX, TXT, CAA, HTTPS, SVCB, SRV
    12, 13, 17, 18, 29, 35, 36, 37, // PTR, HINFO, RP, AFSDB, LOC, NAPTR, KX, CERT
    39, 42, 44, 45, 49, 52, 53, 55, // DNAME, APL, SSHFP, IPSECKEY, DHCID, TLSA, SMIMEA, HIP
    61, 99, 108, 109, 256, // OPENPGPKEY, SPF, EUI48, EUI64, URI
];

/// A DNS name on one server, changed by dynamic updates.
#[derive(Debug)]
pub(super) struct Rfc2136 {
    pub(super) server: Address,
    pub(super) settings: Rfc2136Settings,
    pub(super) names: Names,
    pub(super) timeout: Duration,
}

/// A record in an update: name, class, TTL, type and data. The class selects the operation.
type Record<'a> = (&'a str, Class, u32, Rtype, Vec<u8>);

/// A record of a known name. The data of a CNAME is uncompressed and in lower case.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ZoneRecord {
    rtype: Rtype,
    ttl: u32,
    data: Vec<u8>,
}

/// One connection to the server.
struct Session<'a> {
    server: &'a Address,
    settings: &'a Rfc2136Settings,
    key: Arc<Key>,
    stream: TcpStream,
}

impl Rfc2136 {
    async fn connect(&self) -> Result<Session<'_>, Failure> {
        let settings = &self.settings;
        let server = &self.server;
        let key =
            TsigKey::read(&settings.key).map_err(|error| Failure::Denied(error.to_string()))?.key;
        let stream = self.names.reach(server, Instant::now() + self.timeout).await;
        let stream = stream
            .map_err(|error| Failure::Unknown(format!("cannot connect to {server}: {error}")))?;
        // If this fails, a request only takes a little longer.
        let _ = stream.set_nodelay(true);
        Ok(Session { server, settings, key, stream })
    }

    /// Returns the records that the name should have.
    fn records(&self, wanted: &Wanted) -> Result<BTreeSet<ZoneRecord>, Failure> {
        let records = &self.settings.records;
        let held = |(rtype, data)| ZoneRecord { rtype, ttl: records.ttl, data };
        match records.of(wanted, &wanted.plane)? {
            Destination::Ips(ips) => Ok(ips.into_iter().map(data_of).map(held).collect()),
            Destination::Cname(host) => Ok([held(cname_of(&host)?)].into()),
            Destination::Alias(_) => {
                Err(Failure::Invalid("only Route 53 has alias records".to_owned()))
            }
        }
    }

    /// Reads the name. The version is `CNAME` or `A` for what the name has, a space, and the text of
    /// the stamp.
    async fn read(&self, wanted: &Wanted) -> Result<Observed, Failure> {
        let records = &self.settings.records;
        let expected = self.records(wanted)?;
        let mut session = self.connect().await?;
        // Read the stamp first: if another write lands between the queries, the old stamp fails as
        // a prerequisite.
        let place = records.stamp_name();
        let stamp = match &session.query(&place, Rtype::TXT).await?[..] {
            [] => Ok(None),
            [ZoneRecord { rtype: Rtype::CNAME, .. }] => return Err(Failure::of_cname(&place)),
            [ZoneRecord { data, .. }] => {
                let text = String::from_utf8_lossy(data.get(1..).unwrap_or_default()).into_owned();
                Stamp::parse(&text, &place).map(|stamp| Some((stamp, text)))
            }
            _ => Err(Failure::of_several_stamps(&place)),
        };
        let (stamp, text) = match stamp {
            Err(_) if session.is_unused(&place).await? => (None, None),
            stamp => stamp?.unzip(),
        };
        let found = session.records().await?;
        let cname = found.iter().find(|it| it.rtype == Rtype::CNAME);
        if let Some(cname) = cname.filter(|_| stamp.is_none()) {
            let host = Name::from_octets(cname.data.clone()).map_err(malformed)?;
            records.check_takeover_of_cname(&host.to_string())?;
        }
        let held = if cname.is_some() { "CNAME" } else { "A" };
        let version = format!("{held} {}", text.unwrap_or_default());
        Ok(Observed { stamp, matches: found == expected, version, ..Observed::default() })
    }

    async fn write(&self, wanted: &Wanted, expected: &Observed) -> Result<(), Failure> {
        let records = &self.settings.records;
        let name = &*records.name;
        let place = &*records.stamp_name();
        let (held, old_stamp) = expected.version.split_once(' ').unwrap_or_default();
        let mut prerequisites = vec![match expected.stamp {
            Some(_) => (place, Class::IN, 0, Rtype::TXT, txt(old_stamp)),
            None => (place, Class::NONE, 0, Rtype::TXT, Vec::new()),
        }];
        let mut sets = vec![(place, Rtype::TXT), (name, Rtype::A), (name, Rtype::AAAA)];
        // The key of a name that only ever has addresses need not be allowed to delete a CNAME.
        if held == "CNAME" || records.has_cname() {
            sets.push((name, Rtype::CNAME));
        }
        let delete = |(name, rtype)| (name, Class::ANY, 0, rtype, Vec::new());
        let mut updates: Vec<Record<'_>> = sets.into_iter().map(delete).collect();
        updates.push((place, Class::IN, records.ttl, Rtype::TXT, txt(&wanted.stamp().to_string())));
        for ZoneRecord { rtype, ttl, data } in self.records(wanted)? {
            updates.push((name, Class::IN, ttl, rtype, data));
        }
        let adds_cname = records.of(wanted, &wanted.plane)?.is_cname();
        if adds_cname {
            prerequisites.extend(absent(name, &OTHER_TYPES));
        }
        let mut session = self.connect().await?;
        let result = session.update(&prerequisites, &updates).await;
        if adds_cname && result == Err(Failure::Newer) {
            session.check_room_for_cname().await?;
        }
        result
    }
}

impl Target for Rfc2136 {
    fn observe<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, Observed> {
        Box::pin(self.read(wanted))
    }

    fn apply<'a>(&'a self, wanted: &'a Wanted, expected: &'a Observed) -> Reply<'a, ()> {
        Box::pin(self.write(wanted, expected))
    }

    /// Tests the permissions by deleting one non-existent record of each type. The server applies
    /// its update policy, but the zone and its serial do not change.
    fn check<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, ()> {
        Box::pin(async {
            let records = &self.settings.records;
            records.check(wanted)?;
            let name = &*records.name;
            let place = &*records.stamp_name();
            let mut none =
                vec![data_of(Ipv4Addr::UNSPECIFIED.into()), data_of(Ipv6Addr::UNSPECIFIED.into())];
            if records.has_cname() {
                none.push(cname_of("permission-check.invalid")?);
            }
            let delete = |(rtype, data)| (name, Class::NONE, 0, rtype, data);
            let mut updates: Vec<Record<'_>> = none.into_iter().map(delete).collect();
            updates.push((place, Class::NONE, 0, Rtype::TXT, txt("permission check")));
            let mut session = self.connect().await?;
            session.update(&[], &updates).await?;
            if records.has_cname() {
                session.check_room_for_cname().await?;
            }
            Ok(())
        })
    }
}

impl Session<'_> {
    /// Returns the CNAME of the target's name, or else its addresses.
    async fn records(&mut self) -> Result<BTreeSet<ZoneRecord>, Failure> {
        let records = &self.settings.records;
        // A query for an address shows a CNAME too, but the server then follows it, which may fail.
        let cname = records.has_cname().then_some(Rtype::CNAME);
        let mut found = BTreeSet::new();
        for rtype in cname.into_iter().chain([Rtype::A, Rtype::AAAA]) {
            found.extend(self.query(&records.name, rtype).await?);
            if found.iter().any(|it: &ZoneRecord| it.rtype == Rtype::CNAME) {
                break;
            }
        }
        Ok(found)
    }

    /// Checks that the target's name has no records that conflict with a CNAME.
    async fn check_room_for_cname(&mut self) -> Result<(), Failure> {
        let records = &self.settings.records;
        match self.update(&absent(&records.name, &OTHER_TYPES), &[]).await {
            Err(Failure::Newer) => {}
            result => return result,
        }
        for number in OTHER_TYPES {
            match self.update(&absent(&records.name, &[number]), &[]).await {
                Err(Failure::Newer) => {
                    return Err(records.cname_conflict(&Rtype::from_int(number).to_string()));
                }
                result => result?,
            }
        }
        Ok(())
    }

    /// Returns the records of this type, or the name's CNAME if it has one.
    async fn query(&mut self, name: &str, rtype: Rtype) -> Result<Vec<ZoneRecord>, Failure> {
        let (server, zone) = (self.server, &self.settings.zone);
        let asked = dns_name(name)?;
        let mut question = MessageBuilder::new_vec().question();
        question.push((&asked, rtype, Class::IN)).map_err(malformed)?;
        let answer = self.exchange(question.additional()).await?;
        if !answer.header().aa() {
            return Err(Failure::Invalid(format!(
                "{server} is not authoritative for {name}: set `server` to the primary of {zone}"
            )));
        }
        let mut found = Vec::new();
        for record in answer.answer().map_err(malformed)? {
            let record = record.map_err(malformed)?;
            if !record.owner().name_eq(&asked) {
                continue;
            }
            let ttl = record.ttl().as_secs();
            if let Some(cname) = record.to_record::<Cname<ParsedName<_>>>().map_err(malformed)? {
                let data = cname.data().cname().to_vec().as_slice().to_ascii_lowercase();
                found = vec![ZoneRecord { rtype: Rtype::CNAME, ttl, data }];
                break;
            }
            let record = record.to_record::<UnknownRecordData<_>>().map_err(malformed)?;
            let record = record.filter(|it| it.rtype() == rtype);
            found.extend(record.map(|it| ZoneRecord {
                rtype,
                ttl,
                data: it.data().data().to_vec(),
            }));
        }
        if found.iter().any(|it| it.rtype == Rtype::CNAME) && self.is_unused(name).await? {
            found.clear();
        }
        Ok(found)
    }

    /// Returns whether the zone has no record with this name, so that an answer for it came from a
    /// wildcard. Uses an update prerequisite, which ignores wildcards.
    async fn is_unused(&mut self, name: &str) -> Result<bool, Failure> {
        match self.update(&[(name, Class::NONE, 0, Rtype::ANY, Vec::new())], &[]).await {
            Err(Failure::Newer) => Ok(false),
            result => result.map(|()| true),
        }
    }

    async fn update(
        &mut self,
        prerequisites: &[Record<'_>],
        updates: &[Record<'_>],
    ) -> Result<(), Failure> {
        let record = |(name, class, ttl, rtype, data): &Record<'_>| {
            let data = UnknownRecordData::from_octets(*rtype, data.clone()).map_err(malformed)?;
            Ok::<_, Failure>((dns_name(name)?, *class, Ttl::from_secs(*ttl), data))
        };
        let mut zone = MessageBuilder::new_vec().question();
        zone.header_mut().set_opcode(Opcode::UPDATE);
        zone.push((dns_name(&self.settings.zone)?, Rtype::SOA, Class::IN)).map_err(malformed)?;
        let mut section = zone.answer();
        for prerequisite in prerequisites {
            section.push(record(prerequisite)?).map_err(malformed)?;
        }
        let mut section = section.authority();
        for update in updates {
            section.push(record(update)?).map_err(malformed)?;
        }
        self.exchange(section.additional()).await.map(drop)
    }

    /// Signs and sends a request. Returns the response if it is signed and successful.
    async fn exchange(
        &mut self,
        mut request: AdditionalBuilder<Vec<u8>>,
    ) -> Result<Octets, Failure> {
        let server = self.server;
        // The signature binds the response to the request, so the ID need not be random.
        request.header_mut().set_id(1);
        let is_query = request.header().opcode() == Opcode::QUERY;
        let signed = ClientTransaction::request(&self.key, &mut request, Time48::now());
        let transaction = signed.map_err(malformed)?;
        let request = request.finish();
        let length = u16::try_from(request.len()).map_err(malformed)?;
        let stream = &mut self.stream;
        let answer = async {
            stream.write_all(&[&length.to_be_bytes(), &request[..]].concat()).await?;
            let mut answer = vec![0; usize::from(stream.read_u16().await?)];
            stream.read_exact(&mut answer).await.map(|_| answer)
        };
        let broke = |error| Failure::Unknown(format!("the connection to {server} broke: {error}"));
        let mut answer = Message::from_octets(answer.await.map_err(broke)?).map_err(malformed)?;
        let signature = transaction.answer(&mut answer, Time48::now());
        match (answer.header().rcode(), signature) {
            (Rcode::NOERROR, Ok(())) => Ok(answer),
            (Rcode::NXDOMAIN, Ok(())) if is_query => Ok(answer),
            (rcode, signature) => Err(self.refusal(rcode, signature.err())),
        }
    }

    fn refusal(&self, rcode: Rcode, signature: Option<ValidationError>) -> Failure {
        let (server, Rfc2136Settings { zone, records, .. }) = (self.server, self.settings);
        let key = self.key.name();
        let name = &records.name;
        let types = match records.has_cname() {
            true => "A, AAAA and CNAME",
            false => "A and AAAA (and CNAME, while it is one)",
        };
        match (rcode, signature) {
            (Rcode::NXRRSET | Rcode::YXRRSET | Rcode::NXDOMAIN | Rcode::YXDOMAIN, None) => {
                Failure::Newer
            }
            (_, Some(ValidationError::ServerBadTime { .. } | ValidationError::BadTime)) => {
                Failure::Denied(format!(
                    "the clocks of {server} and this host differ by more than TSIG allows: set them"
                ))
            }
            // Knot also returns BADKEY when its ACL forbids the update, and PowerDNS returns an
            // unsigned REFUSED for a wrong key.
            (Rcode::NOTAUTH | Rcode::REFUSED, _) => Failure::Denied(format!(
                "{server} answered {rcode} for key {key}: compare the key with the server's, check \
                 that it is the primary of {zone} and has not frozen it, and allow the key to update {types} of {name} \
                 and TXT of _biplane.{name} (update-policy, acl or TSIG-ALLOW-DNSUPDATE)"
            )),
            (Rcode::NOTZONE | Rcode::NOTIMP | Rcode::FORMERR, _) => Failure::Invalid(format!(
                "{server} answered {rcode}: check that it accepts dynamic updates for {zone}"
            )),
            (Rcode::NOERROR | Rcode::NXDOMAIN, Some(error)) => Failure::Denied(format!(
                "the answer of {server} is not signed with key {key} ({error}): give it this key"
            )),
            _ => Failure::Unknown(format!(
                "{server} answered {rcode}: see its log; it may be unable to write the journal of {zone}"
            )),
        }
    }
}

fn dns_name(text: &str) -> Result<Name<Vec<u8>>, Failure> {
    text.parse().map_err(|error| Failure::Invalid(format!("`{text}` is not a DNS name: {error}")))
}

fn malformed(error: impl std::fmt::Display) -> Failure {
    Failure::Unknown(format!("a DNS message is malformed: {error}"))
}

fn data_of(address: IpAddr) -> (Rtype, Vec<u8>) {
    match address {
        IpAddr::V4(address) => (Rtype::A, address.octets().to_vec()),
        IpAddr::V6(address) => (Rtype::AAAA, address.octets().to_vec()),
    }
}

fn cname_of(host: &str) -> Result<(Rtype, Vec<u8>), Failure> {
    Ok((Rtype::CNAME, dns_name(host)?.as_slice().to_vec()))
}

/// Returns the prerequisites that `name` has no records of the types with these numbers.
fn absent<'a>(name: &'a str, types: &[u16]) -> Vec<Record<'a>> {
    types.iter().map(|it| (name, Class::NONE, 0, Rtype::from_int(*it), Vec::new())).collect()
}

/// Encodes the data of a TXT record with one string. A stamp has fewer than 255 bytes.
fn txt(text: &str) -> Vec<u8> {
    let length = u8::try_from(text.len()).unwrap_or(u8::MAX);
    std::iter::once(length).chain(text.bytes().take(length.into())).collect()
}
