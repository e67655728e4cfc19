//! A record set of Route 53 in a form that can be compared, and its XML.

use std::collections::BTreeSet;
use std::net::IpAddr;

use crate::addresses::{Alias, plain};
use crate::xml;

/// A record set without its name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RecordSet {
    pub(super) kind: String,
    /// Empty, like `weight`, unless the set is weighted.
    pub(super) identifier: String,
    pub(super) weight: String,
    pub(super) content: Content,
}

/// The answer of a record set. Host names are in lower case and have no final dot.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Content {
    Records {
        ttl: String,
        values: BTreeSet<String>,
    },
    /// The records of another name, with its TTL. The prefix `dualstack.` is part of that name.
    Alias {
        zone_id: String,
        name: String,
        evaluates_health: bool,
    },
}

impl Content {
    /// Route 53 must not judge the target's health: it would move users without the controllers,
    /// also to a plane that they have fenced.
    pub(super) fn of_alias(alias: &Alias) -> Self {
        let Alias { name, zone_id, .. } = alias.clone();
        Self::Alias { zone_id, name, evaluates_health: false }
    }
}

impl RecordSet {
    /// Returns a set without a routing policy.
    pub(super) fn simple(kind: &str, content: Content) -> Self {
        Self { kind: kind.to_owned(), identifier: String::new(), weight: String::new(), content }
    }

    /// Parses an A, AAAA or CNAME set.
    pub(super) fn parse(set: &str) -> Self {
        let canonical = |value: String| {
            value.parse::<IpAddr>().map_or_else(|_| plain(&value), |ip| ip.to_string())
        };
        let content = match xml::elements(set, "AliasTarget").first() {
            Some(alias) => Content::Alias {
                zone_id: xml::text(alias, "HostedZoneId")
                    .trim_start_matches("/hostedzone/")
                    .to_owned(),
                name: plain(&xml::text(alias, "DNSName")),
                evaluates_health: xml::text(alias, "EvaluateTargetHealth")
                    .eq_ignore_ascii_case("true"),
            },
            None => Content::Records {
                ttl: xml::text(set, "TTL"),
                values: xml::texts(set, "Value").into_iter().map(canonical).collect(),
            },
        };
        Self {
            kind: xml::text(set, "Type"),
            identifier: xml::text(set, "SetIdentifier"),
            weight: xml::text(set, "Weight"),
            content,
        }
    }

    /// Returns the content of the set's XML element. Names, addresses and stamps need no escaping.
    pub(super) fn to_xml(&self, name: &str) -> String {
        let Self { kind, identifier, weight, content } = self;
        let weighted = match identifier.is_empty() {
            true => String::new(),
            false => {
                format!("<SetIdentifier>{identifier}</SetIdentifier><Weight>{weight}</Weight>")
            }
        };
        let content = match content {
            Content::Records { ttl, values } => {
                let record =
                    |value| format!("<ResourceRecord><Value>{value}</Value></ResourceRecord>");
                let records: String = values.iter().map(record).collect();
                format!("<TTL>{ttl}</TTL><ResourceRecords>{records}</ResourceRecords>")
            }
            Content::Alias { zone_id, name, evaluates_health } => format!(
                "<AliasTarget><HostedZoneId>{zone_id}</HostedZoneId><DNSName>{name}.</DNSName>\
                 <EvaluateTargetHealth>{evaluates_health}</EvaluateTargetHealth></AliasTarget>"
            ),
        };
        format!("<Name>{name}.</Name><Type>{kind}</Type>{weighted}{content}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alias_is_compared_without_case_and_final_dot_but_with_its_other_fields() {
        let alias = Alias { name: "lb.example".to_owned(), zone_id: "Z2".to_owned(), ipv6: false };
        let set = RecordSet::simple("A", Content::of_alias(&alias));
        for (from, to, is_same) in [
            ("lb.example.", "LB.Example", true),
            ("lb.example.", "dualstack.lb.example.", false),
            ("Z2", "/hostedzone/Z2", true),
            ("Z2", "Z3", false),
            ("false", "true", false),
        ] {
            let found = RecordSet::parse(&set.to_xml("shop.example").replace(from, to));
            assert_eq!(found == set, is_same, "{to}");
        }
    }
}
