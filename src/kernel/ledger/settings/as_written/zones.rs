//! Converts DNS zones back to the keys and values of the cluster file.

use serde_json::{Value, json};

use super::values::{named, put, span, table};
use crate::zone::{CutOff, FixedSet, NameServer, ZoneName, ZoneSettings, absolute};

pub(super) fn zone(zone: &ZoneSettings) -> Value {
    let ZoneSettings { ttl, soa, name_servers, names, fixed, cut_off, .. } = zone;
    let server = |s: &NameServer| (s.name.clone(), json!(s.addresses));
    let name = |name: &ZoneName| {
        let ZoneName { name, group, addresses, aliases, all_gateways } = name;
        let mut words = if *all_gateways { json!({}) } else { json!(addresses) };
        for (plane, target) in aliases {
            put(&mut words, plane.as_str(), Some(json!([absolute(target)])));
        }
        put(&mut words, "group", Some(json!(group)));
        (name.clone(), words)
    };
    let cut_off = match cut_off {
        CutOff::ServeStale => json!("serve-stale"),
        CutOff::Servfail(after) => json!({ "servfail": span(*after) }),
    };
    let mut words = json!({
        "ttl": ttl,
        "fixed_ttl": fixed.ttl,
        "mname": soa.mname,
        "rname": soa.rname,
        "refresh": soa.refresh,
        "retry": soa.retry,
        "expire": soa.expire,
        "negative_ttl": soa.negative_ttl,
        "name_servers": table(name_servers.iter().map(server)),
        "names": table(names.iter().map(name)),
        "cut_off": cut_off,
    });
    if !fixed.records.is_empty() {
        put(&mut words, "records", Some(named(&fixed.records, |sets| records(sets))));
    }
    words
}

fn records(sets: &[FixedSet]) -> Value {
    table(sets.iter().map(|FixedSet { ttl, data }| {
        let texts = json!(data.to_texts());
        let words = match ttl {
            Some(ttl) => json!({ "ttl": ttl, "data": texts }),
            None => texts,
        };
        (data.kind().to_owned(), words)
    }))
}
