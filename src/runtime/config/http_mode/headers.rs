//! Parses the keys that set and remove headers, in a listener or a rule.

use std::ops::Range;

use biplane_config::limits;
use biplane_config::reader::Section;
use biplane_gateway::{HeaderChange, HeaderChanges};

pub(super) const KEYS: [&str; 4] = [
    "set_request_headers",
    "remove_request_headers",
    "set_response_headers",
    "remove_response_headers",
];

pub(super) fn read(section: &Section<'_>) -> HeaderChanges {
    let [set_request, remove_request, set_response, remove_response] = KEYS;
    HeaderChanges {
        request: read_changes(section, set_request, remove_request),
        response: read_changes(section, set_response, remove_response),
    }
}

fn read_changes(
    section: &Section<'_>,
    set: &'static str,
    remove: &'static str,
) -> Vec<HeaderChange> {
    let mut changes: Vec<HeaderChange> = Vec::new();
    let mut push = |key, place: &Range<usize>, change: HeaderChange| {
        let most = limits::HEADER_CHANGES.max;
        if changes.iter().any(|it| it.name() == change.name()) {
            section.fault(
                place,
                key,
                format!("`{}` is changed twice", change.name()),
                "remove one",
            );
        } else if changes.len() as u64 == most {
            section.fault(place, key, format!("changes more than {most} headers"), "remove some");
        } else {
            changes.push(change);
        }
    };
    for name in section.list(remove, "a list of header names") {
        match HeaderChange::remove(&name.value) {
            Ok(change) => push(remove, &name.place, change),
            Err(why) => section.fault(&name.place, remove, why.to_string(), "correct or remove it"),
        }
    }
    if let Some(mut table) = section.section(set) {
        for name in table.keys() {
            let parse = |value: &str| HeaderChange::set(&name.value, value);
            if let Some(change) =
                table.parsed_named(&name, "a header such as X-Real-IP = \"${client}\"", parse)
            {
                push(set, &name.place, change);
            }
        }
    }
    changes
}
