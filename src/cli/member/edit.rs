//! Edits one controller in the text of a cluster file, preserving comments and layout.
//!
//! `toml_edit` would drop carriage returns, and so change every line of a file from Windows.

use std::ops::Range;

use biplane_config::key_in_use;
use biplane_kernel::ledger::{Member, key_as_written};
use biplane_model::Address;
use toml::de::DeTable;

/// Returns `text` with the controller `old` replaced by `new`, or `None` if it has no such
/// controller.
///
/// The caller must validate the result: if dotted keys repeat the controller's name, only one
/// occurrence is changed.
pub(crate) fn replace_controller(text: &str, old: &Member, new: &Member) -> Option<String> {
    let top = DeTable::parse(text).ok()?.into_inner();
    let controllers =
        top.get(key_in_use(&["controllers"], |key| top.contains_key(key)))?.get_ref().as_table()?;
    let (name, table) = controllers.iter().find(|(name, _)| name.get_ref() == old.name.as_str())?;
    let table = table.get_ref().as_table()?;
    let peer =
        key_in_use(&["controllers", old.name.as_str(), "peer"], |key| table.contains_key(key));
    let values = |controller: &Member| {
        let quoted = |address: Option<&Address>| address.map(|address| format!("\"{address}\""));
        [
            ("id", Some(controller.id.to_string())),
            ("site", Some(format!("\"{}\"", controller.site))),
            (peer, quoted(Some(&controller.member_address))),
            ("api", quoted(controller.api_address.as_ref())),
            ("dns", quoted(controller.dns_address.as_ref())),
        ]
    };
    let mut edits: Vec<(Range<usize>, String)> = Vec::new();
    for ((key, was), (_, is)) in values(old).into_iter().zip(values(new)) {
        if was != is {
            edits.push((table.get(key)?.span(), is?));
        }
    }
    if new.name != old.name {
        edits.push((name.span(), key_as_written(new.name.as_str())));
    }
    edits.sort_by_key(|(span, _)| std::cmp::Reverse(span.start));
    let mut text = text.to_owned();
    for (span, value) in edits {
        text.replace_range(span, &value);
    }
    Some(text)
}

#[cfg(test)]
mod tests {
    use biplane_config::parse_cluster;
    use biplane_model::{MemberId, MemberName};

    use super::*;

    #[test]
    fn only_the_replaced_controller_changes_with_lf_or_crlf() {
        let example = include_str!("../../../config/cluster.toml");
        for text in [example.to_owned(), example.replace('\n', "\r\n")] {
            let mut cluster = parse_cluster("f", &text).unwrap().cluster;
            let (_, old) = cluster.members.pop_first().unwrap();
            let new = Member {
                id: MemberId(77),
                name: MemberName::new("fresh").unwrap(),
                member_address: Address::try_from("new.example.com:7410".to_owned()).unwrap(),
                ..old.clone()
            };
            let changed = replace_controller(&text, &old, &new).unwrap();
            cluster.members.insert(new.id, new);
            assert_eq!(parse_cluster("f", &changed).unwrap().cluster, cluster);
            let differing = text.lines().zip(changed.lines()).filter(|(was, is)| was != is);
            assert_eq!(differing.count(), 3);
            assert_eq!(changed.matches('#').count(), text.matches('#').count());
        }
    }
}
