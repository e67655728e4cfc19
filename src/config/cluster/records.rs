//! Parses `[zones.Z.records]`: fixed DNS records, which do not follow a group.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr};

use biplane_kernel::zone::{DomainName, FixedData, FixedSet, RECORD_TYPES};
use biplane_model::nearest;

use super::super::limits;
use super::super::reader::{Placed, Section};
use super::record_text::{caa, mx, srv, target, txt};
use super::zone_rules::{Entry, EntryKind};
use super::zones::{entry, name_inside};

/// Number of octets added to the data of each DNS record when the size of an answer is estimated.
/// It covers the record's header and string lengths.
const RECORD_OVERHEAD: usize = 16;

/// Reads the table. Each record set is also added to `entries`, for the checks across the whole
/// zone.
pub(super) fn read(
    zone: &Section<'_>,
    origin: &str,
    entries: &mut Vec<Entry>,
) -> BTreeMap<DomainName, Vec<FixedSet>> {
    let mut records: BTreeMap<DomainName, Vec<FixedSet>> = BTreeMap::new();
    let Some(mut all) = zone.section("records") else { return records };
    for key in all.keys() {
        let Some(section) = all.named(&key) else { continue };
        let name = match name_inside(&key.value, origin) {
            Ok(name) => name,
            Err(error) => {
                let write = "write the full name, in quotes, or \"@\" for the apex";
                all.fault(&key.place, &key.value, error, write);
                continue;
            }
        };
        let sets = read_name(section, &name, origin, entries);
        if records.insert(name, sets).is_some() {
            let what = "is defined twice".to_owned();
            all.fault(&key.place, &key.value, what, "write all its records in one table");
        }
    }
    records.retain(|_, sets| !sets.is_empty());
    records
}

/// Reads the records of one name: a list for each type, and a default TTL.
fn read_name(
    mut section: Section<'_>,
    name: &str,
    origin: &str,
    entries: &mut Vec<Entry>,
) -> Vec<FixedSet> {
    let keys = section.keys();
    let ttl = ttl(&section);
    let mut sets: Vec<FixedSet> = Vec::new();
    for key in keys.iter().filter(|key| key.value != "ttl") {
        // Types are case-insensitive, so `MX` from a zone file works too.
        let kind = RECORD_TYPES.iter().find(|kind| kind.eq_ignore_ascii_case(&key.value));
        let Some(kind) = kind else {
            let write = match nearest(&key.value, RECORD_TYPES) {
                Some(near) => format!("did you mean `{near}`?"),
                None => format!("known here: ttl, {}", RECORD_TYPES.join(", ")),
            };
            section.fault(
                &key.place,
                &key.value,
                "is not a supported record type".to_owned(),
                &write,
            );
            continue;
        };
        if sets.iter().any(|set| set.data.kind() == *kind) {
            let what = "is defined twice".to_owned();
            section.fault(&key.place, &key.value, what, "write all records of a type in one list");
            continue;
        }
        let (texts, own) = texts(&section, key, kind);
        let dotless = texts.iter().any(|text| !text.value.trim_end().ends_with('.'));
        let data = parse(&section, key, kind, texts, origin);
        let has = match data.clone() {
            Some(data) => EntryKind::Records { data, dotless },
            None => EntryKind::Faulty,
        };
        entries.push(entry(&section, key, name, has));
        sets.extend(data.map(|data| FixedSet { ttl: own.or(ttl), data }));
    }
    if keys.iter().all(|key| key.value == "ttl") {
        let write = format!("write one of {}, or remove the name", RECORD_TYPES.join(", "));
        section.fault(&section.place.clone(), "", "has no record".to_owned(), &write);
    }
    sets.sort_by_key(|set| RECORD_TYPES.iter().position(|kind| *kind == set.data.kind()));
    sets
}

fn ttl(section: &Section<'_>) -> Option<u32> {
    let ttl = section.has("ttl").then(|| section.number("ttl", &limits::RECORD_TTL)).flatten();
    ttl.and_then(|ttl| u32::try_from(ttl).ok())
}

/// Reads the value of a record type: a string, a list of strings, or `{ ttl = 60, data = […] }`.
fn texts(
    section: &Section<'_>,
    key: &Placed<String>,
    kind: &str,
) -> (Vec<Placed<String>>, Option<u32>) {
    let write = example(kind);
    if !section.is_table(key) {
        return (section.named_texts(key, write), None);
    }
    let Some(table) = section.named(key) else { return (Vec::new(), None) };
    let list = table.list("data", write);
    let ttl = ttl(&table);
    table.finish();
    (list, ttl)
}

fn example(kind: &str) -> &'static str {
    match kind {
        "a" => "[\"192.0.2.1\"]",
        "aaaa" => "[\"2001:db8::1\"]",
        "cname" => "\"www.example.com.\", one name",
        "ns" => "[\"ns1.example.com.\"]",
        "mx" => "[\"10 mail.example.com.\"]: preference, host",
        "txt" => "[\"v=spf1 mx -all\"]",
        "caa" => "[\"0 issue \\\"ca.example\\\"\"]: flags, tag, value",
        _ => "[\"10 60 5060 sip.example.com.\"]: priority, weight, port, host",
    }
}

/// Parses the records of one type. Returns `None` after an error.
fn parse(
    section: &Section<'_>,
    key: &Placed<String>,
    kind: &str,
    texts: Vec<Placed<String>>,
    origin: &str,
) -> Option<FixedData> {
    let write = format!("write {}", example(kind));
    let refuse = |what: String| section.fault(&key.place, &key.value, what, &write);
    let octets: usize = texts.iter().map(|text| text.value.len() + RECORD_OVERHEAD).sum();
    if u64::try_from(octets).is_ok_and(|octets| octets > limits::RECORD_SET.max) {
        let most = limits::RECORD_SET.max;
        refuse(format!("takes {octets} octets in one answer; the limit is {most}"));
        return None;
    }
    let count = texts.len();
    let mut sound = true;
    let mut note = |place: &std::ops::Range<usize>, error: String| {
        sound = false;
        section.fault(place, &key.value, error, &write);
    };
    let name = |text: &str| target(text.trim(), origin);
    let data = match kind {
        "a" => FixedData::A(each(texts, &mut note, address::<Ipv4Addr>)),
        "aaaa" => FixedData::Aaaa(each(texts, &mut note, address::<Ipv6Addr>)),
        "cname" => FixedData::Cname(each(texts, &mut note, name).pop().unwrap_or_default()),
        "ns" => FixedData::Ns(each(texts, &mut note, name)),
        "mx" => FixedData::Mx(each(texts, &mut note, |text| mx(text, origin))),
        "txt" => FixedData::Txt(each(texts, &mut note, txt)),
        "caa" => FixedData::Caa(each(texts, &mut note, caa)),
        _ => FixedData::Srv(each(texts, &mut note, |text| srv(text, origin))),
    };
    if count == 0 {
        // A value of the wrong type also ends up here, in addition to its type error.
        refuse("has no record".to_owned());
    } else if count > 1 && kind == "cname" {
        refuse(format!("has {count} names, but a CNAME has only one"));
    }
    if let Some(FixedData::Mx(all)) = sound.then_some(&data)
        && all.len() > 1
        && all.iter().any(|mx| mx.exchange.is_empty())
    {
        // A null MX must be the only MX record of its name (RFC 7505, section 3).
        refuse("contains `0 .` (this name accepts no mail) together with mail servers".to_owned());
        return None;
    }
    (sound && count > 0).then_some(data)
}

/// Parses each text, keeping file order. Duplicate records count as one (RFC 2181, section 5).
fn each<T: PartialEq>(
    texts: Vec<Placed<String>>,
    note: &mut impl FnMut(&std::ops::Range<usize>, String),
    parse: impl Fn(&str) -> Result<T, String>,
) -> Vec<T> {
    let mut all = Vec::new();
    for text in texts {
        match parse(&text.value) {
            Ok(record) if all.contains(&record) => {}
            Ok(record) => all.push(record),
            Err(error) => note(&text.place, error),
        }
    }
    all
}

fn address<A: std::str::FromStr>(text: &str) -> Result<A, String> {
    text.trim().parse().map_err(|_| format!("`{text}` is not an address for this record type"))
}
