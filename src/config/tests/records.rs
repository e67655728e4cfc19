//! Tests for zones: fixed records, CNAME targets, wildcards and nested zones.

use biplane_kernel::zone::{FixedData, ZoneSettings};

use super::*;

const ZONE: &str = "gslb.example.com";

/// Parses the example with `text` added, and returns its zone. `Z` is replaced by the zone's name.
fn with(text: &str) -> Result<ZoneSettings, String> {
    let text = text.replace('Z', ZONE);
    check(&format!("{EXAMPLE}\n{text}")).map(|checked| checked.cluster.zones[ZONE].clone())
}

fn record(name: &str, types: &str) -> String {
    format!("[zones.\"Z\".records]\n\"{name}\" = {{ {types} }}")
}

#[test]
fn records_are_parsed_in_common_spellings() {
    let table = [
        ("txt = \"v=spf1 -all\"", vec!["v=spf1 -all"]),
        ("TXT = ['\"v=DKIM1; \" \"p=MIIB\"']", vec!["\"v=DKIM1; \" \"p=MIIB\""]),
        (
            "mx = [\"10 mail.example.com\", \"20  MAIL2.example.com.\"]",
            vec!["10 mail.example.com.", "20 mail2.example.com."],
        ),
        ("a = [\"192.0.2.1\", \"192.0.2.1\"]", vec!["192.0.2.1"]),
        ("caa = [\"0 issue letsencrypt.org\"]", vec!["0 issue \"letsencrypt.org\""]),
    ];
    for (types, expected) in table {
        let zone = with(&record("x.Z", types)).unwrap();
        let sets = &zone.fixed.records["x.gslb.example.com"];
        assert_eq!(sets[0].data.to_texts(), expected, "{types}");
    }
    let zone =
        with(&record("@", "txt = { ttl = 60, data = [\"a\"] }, mx = \"0 .\", ttl = 600")).unwrap();
    let ttls: Vec<_> =
        zone.fixed.records[ZONE].iter().map(|set| (set.data.kind(), set.ttl)).collect();
    assert_eq!(ttls, [("mx", Some(600)), ("txt", Some(60))]);
}

#[test]
fn invalid_zone_contents_are_rejected_with_a_reason() {
    let server = "ns = [\"ns1.other.example.\"]";
    let table = [
        (record("x.Z", "cname = \"a.example.\", txt = \"b\""), "a CNAME allows no other record"),
        (record("@", "cname = \"a.example.\""), "cannot have a CNAME at its apex"),
        (
            record("www.Z", "cname = \"a.example.\""),
            "`www.gslb.example.com` follows a group in line",
        ),
        (record("www.Z", "a = \"192.0.2.1\""), "a group, which sets its addresses"),
        (record("ns1.Z", "a = \"192.0.2.1\""), "write its addresses in name_servers"),
        (record("www.example.com", "txt = \"a\""), "is not inside the zone"),
        (record("www", "txt = \"a\""), "write the full name in quotes, \"www.gslb.example.com\""),
        (
            record("x.Z", "cname = \"lb-1\""),
            "could be `lb-1.gslb.example.com`, or the top-level name `lb-1.`",
        ),
        (record("x.Z", "cname = [\"a.example.\", \"b.example.\"]"), "a CNAME has only one"),
        (record("x.Z", "mx = \"mail.example.\""), "is not a preference and a host"),
        (record("x.Z", "mx = \"10 mail.Z.\""), "this zone has no such name"),
        (record("x.Z", "mx = [\"0 .\", \"10 mail.example.\"]"), "accepts no mail"),
        (record("x.Z", ""), "has no record"),
        (record("x.Z", "ttl = 5"), "has no record"),
        (record("x.Z", "txt = \"\\\"open\""), "no closing one"),
        (record("x.Z", "txt = []"), "has no record"),
        (record("x.Z", "txtt = \"a\""), "did you mean `txt`?"),
        (record("x.Z", "spf = \"a\""), "known here: ttl, a, aaaa"),
        (record("x.Z", "txt = \"a\", TXT = \"b\""), "is defined twice"),
        (record("x.Z", "aaaa = \"192.0.2.1\""), "is not an address for this record type"),
        (record("x.Z", "cname = \"x.Z.\""), "or back to itself"),
        (record("_biplane.x.Z", "txt = \"a\""), "is reserved for Biplane"),
        (record("@", server), "belong in name_servers"),
        (record("*.Z", server), "a wildcard cannot be delegated"),
        (record("www.Z", server), "its own servers answer for `www.gslb.example.com`"),
        (record("d.Z", "ns = \"ns1.d.Z.\""), "this zone has no such name"),
        (
            format!("{}\n\"x.d.Z\" = {{ txt = \"a\" }}", record("d.Z", server)),
            "`d.gslb.example.com` is delegated",
        ),
        (
            format!("{}\n\"c.Z\" = {{ mx = \"1 b.Z.\" }}", record("b.Z", "cname = \"a.example.\"")),
            "has no address of its own",
        ),
        (
            format!("{}\n\"b.c.Z\" = {{ txt = \"1\" }}", record("x.Z", "cname = \"b.c\"")),
            "this zone has `b.c.gslb.example.com`",
        ),
    ];
    for (text, words) in table {
        let shown = with(&text).expect_err(&text);
        assert!(shown.contains(words), "{text}: expected `{words}` in\n{shown}");
    }
}

#[test]
fn compatible_record_combinations_are_accepted() {
    for text in [
        record("www.Z", "txt = \"beside a group's addresses\", mx = \"10 www.Z\""),
        record("@", "mx = \"10 mail.example.com.\", txt = \"v=spf1 -all\""),
        format!("{}\n\"ns1.d.Z\" = {{ a = \"192.0.2.1\" }}", record("d.Z", "ns = \"ns1.d.Z.\"")),
        format!(
            "{}\n\"c.Z\" = {{ cname = \"x.d.Z.\" }}",
            record("d.Z", "ns = \"ns1.other.example.\"")
        ),
        format!("{}\n\"c.Z\" = {{ mx = \"1 x.w.Z.\" }}", record("*.w.Z", "a = \"192.0.2.1\"")),
    ] {
        assert_eq!(with(&text).map(|_| ()), Ok(()), "{text}");
    }
}

fn followed(name: &str, east: &str) -> String {
    let planes = format!("group = \"shop\"\neast = {east}\nwest = [\"198.51.100.20\"]\n");
    format!("[zones.\"Z\".names.\"{name}\"]\n{planes}")
}

#[test]
fn group_names_support_cname_targets_and_wildcards() {
    let zone = with(&followed("*.apps.Z", "[\"LB-1.cloud.example.\"]")).unwrap();
    let name = zone.names.iter().find(|name| name.is_wildcard()).unwrap();
    assert_eq!((name.name.as_str(), name.addresses.len()), ("*.apps.gslb.example.com", 1));
    assert_eq!(name.aliases.values().collect::<Vec<_>>(), ["lb-1.cloud.example"]);
    let table = [
        (
            followed("x.Z", "[\"lb-1.cloud.example.\", \"192.0.2.1\"]"),
            "write one name, or addresses",
        ),
        (followed("x.Z", "[\"lb-1\"]"), "has no dot"),
        (followed("x.Z", "[\"192.0.2.1:443\"]"), "is not an address"),
        (followed("Z", "[\"lb-1.cloud.example.\"]"), "a name below it (www.gslb.example.com)"),
        (followed("a.*.Z", "[\"192.0.2.1\"]"), "can only be the whole first label"),
        (
            format!(
                "{}{}",
                followed("x.Z", "[\"lb-1.cloud.example.\"]"),
                record("x.Z", "txt = \"a\"")
            ),
            "answered with a CNAME to lb-1.cloud.example, so it can have no other record",
        ),
    ];
    for (text, words) in table {
        let shown = with(&text).expect_err(&text);
        assert!(shown.contains(words), "{text}: expected `{words}` in\n{shown}");
    }
}

#[test]
fn name_belongs_to_the_innermost_zone() {
    let inner = "[zones.\"eu.Z\"]\nname_servers = { \"ns1.Z\" = [\"192.0.2.10\"] }\n";
    for name in ["www.eu.Z", "eu.Z"] {
        let shown = with(&format!("{inner}{}", followed(name, "[\"192.0.2.1\"]"))).unwrap_err();
        let words = "belongs to the zone `eu.gslb.example.com` of this file";
        assert!(shown.contains(words), "{shown}");
    }
    assert!(with(&format!("{inner}{}", followed("www.neu.Z", "[\"192.0.2.1\"]"))).is_ok());
}

#[test]
fn fixed_records_wildcards_and_aliases_need_ruleset_8() {
    let needs = |text: &str| {
        check(&format!("{EXAMPLE}\n{}", text.replace('Z', ZONE))).unwrap().cluster.needs_ruleset()
    };
    assert!(needs("") < 8);
    for newer in [
        record("x.Z", "txt = \"a\""),
        followed("*.Z", "[\"192.0.2.1\"]"),
        followed("x.Z", "[\"lb-1.cloud.example.\"]"),
    ] {
        assert_eq!(needs(&newer), 8, "{newer}");
    }
    let json = serde_json::to_string(&check(EXAMPLE).unwrap().cluster.zones).unwrap();
    assert!(!json.contains("fixed") && !json.contains("aliases"), "{json}");
}

#[test]
fn record_set_over_the_size_limit_is_rejected() {
    let most = usize::try_from(limits::RECORD_SET.max).unwrap() - 16;
    let fits = with(&record("x.Z", &format!("txt = \"{}\"", "k".repeat(most)))).unwrap();
    assert!(matches!(fits.fixed.records["x.gslb.example.com"][0].data, FixedData::Txt(_)));
    let over = with(&record("x.Z", &format!("txt = \"{}\"", "k".repeat(most + 1)))).unwrap_err();
    assert!(over.contains("takes 32769 octets in one answer; the limit is 32768"), "{over}");
}

/// A quadratic comparison of names would make this test take minutes.
#[test]
fn ten_thousand_records_are_validated_quickly() {
    let lines = (0..10_000).map(|n| format!("\"n{n}.Z\" = {{ cname = \"n{}.w.Z.\" }}\n", n + 1));
    let text = record("*.w.Z", "a = \"192.0.2.1\"") + "\n" + &lines.collect::<String>();
    assert_eq!(with(&text).unwrap().fixed.records.len(), 10_001);
}
