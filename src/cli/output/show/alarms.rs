//! Renders the output of `biplane alarms`.

use biplane_api::summary::{CurrentProblem, classes};
use biplane_kernel::controller::AlarmStatus;

use crate::output::render::printable;
use crate::output::table::Table;

/// Maximum number of alarms with the same cause and kind that a terminal shows without `--all`.
const ALIKE_SHOWN: usize = 3;

/// Renders a table for each cause, the worst first.
pub(crate) fn alarms(alarms: &[AlarmStatus], causes: &[CurrentProblem], all: bool) -> String {
    if alarms.is_empty() {
        return "no open alarms\n".to_owned();
    }
    let mut rest: Vec<&AlarmStatus> = alarms.iter().collect();
    let mut sections = Vec::new();
    for cause in causes {
        let own: Vec<_> = rest.extract_if(.., |it| cause.alarms.contains(&it.id)).collect();
        if !own.is_empty() {
            sections.push(format!("cause: {}\n{}", printable(&cause.title), table(own, all)));
        }
    }
    if !rest.is_empty() {
        let heading = if sections.is_empty() { "" } else { "other causes:\n" };
        sections.push(format!("{heading}{}", table(rest, all)));
    }
    sections.join("\n")
}

fn table(mut alarms: Vec<&AlarmStatus>, all: bool) -> String {
    let mut table = Table::new(&["ALARM", "KIND", "SEVERITY", "SINCE", "ACKNOWLEDGED BY", "WHAT"]);
    let mut left_out = String::new();
    alarms.sort_by_key(|it| (!it.kind.wakes(), it.acknowledged.is_some()));
    for alike in classes(alarms, |one, other| one.kind == other.kind) {
        let most = if all { alike.len() } else { ALIKE_SHOWN };
        for AlarmStatus { id, kind, at, acknowledged, text, .. } in alike.iter().take(most) {
            let by = acknowledged.as_ref().map_or("", |done| done.by.as_str());
            let (id, at) = (id.to_string(), at.to_string());
            table.row([id.as_str(), kind.as_str(), kind.severity().as_str(), &at, by, text]);
        }
        if let Some(more @ 1..) = alike.len().checked_sub(most) {
            let kind = alike[0].kind;
            left_out += &format!("and {more} more of the kind {kind}: `biplane alarms --all`\n");
        }
    }
    table.render() + &left_out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alarms_that_page_come_first_and_like_ones_are_counted() {
        let alarm = |number| {
            let kind = if number == 5 { "held" } else { "standby" };
            let id = format!("a9-{number}");
            let alarm =
                serde_json::json!({ "id": id, "kind": kind, "subject": "", "text": "", "at": 1 });
            serde_json::from_value(alarm).unwrap()
        };
        let open: Vec<AlarmStatus> = (0..6).map(alarm).collect();
        let text = alarms(&open, &[], false);
        assert!(text.lines().nth(1).unwrap().starts_with("a9-5   held     page"), "{text}");
        assert!(text.contains("and 2 more of the kind standby") && !text.contains("a9-3"));
        assert_eq!(alarms(&open, &[], true).lines().count(), 7);
        assert_eq!(alarms(&[], &[], false), "no open alarms\n");
    }
}
