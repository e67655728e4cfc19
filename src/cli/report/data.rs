//! The sentences of an incident report about data: what a switchover lost, and whether the database
//! has a standby now.

use biplane_kernel::controller::{GroupStatus, SwitchoverRecord};
use biplane_kernel::switchover::{Hook, lag_in_words};
use biplane_model::{MaxLoss, reasons};

use crate::output::show::database::loss;

/// Describes the loss of a database or the lag that a `replication` program measured, and any loss
/// that an operator accepted.
pub(super) fn sentences(record: &SwitchoverRecord) -> Vec<String> {
    let SwitchoverRecord { from, to, handover, .. } = record;
    let mut sentences = Vec::new();
    if let Some(data) = &handover.data {
        sentences.push(format!("Data lost: {}.", loss(data)));
        if data.transactions.is_none() && data.bound != Some(MaxLoss::None) {
            sentences.push(format!(
                "The exact number of transactions is not known; the agent on {from} counts them when it returns, if it can."
            ));
        }
    }
    sentences.extend(handover.known_lag.as_ref().map(|known| {
        let lag = lag_in_words(known.lag_ms.into());
        format!("Before {from} was stopped, {} was last measured {lag} behind.", known.plane)
    }));
    let measured = handover.hooks.iter().find(|it| it.hook == Hook::Replication);
    sentences.extend(measured.map(|hook| match hook.lag_ms {
        Some(lag) => format!(
            "The `replication` program last reported {to} as {} behind.",
            lag_in_words(lag.into())
        ),
        None => format!("The `replication` program could not measure how far {to} was behind."),
    }));
    sentences.extend(handover.accepted_loss.as_deref().map(|accepted| {
        let by = handover.accepted_by.as_deref().unwrap_or("an operator");
        match accepted {
            "any" => format!("Any loss of data was accepted by {by}."),
            most => format!("A loss of the writes of up to {most} was accepted by {by}."),
        }
    }));
    sentences
}

/// Returns what the switchover skipped, except the wait for data, which has its own sentence.
pub(super) fn other_skips(record: &SwitchoverRecord) -> Vec<&str> {
    let accepted = record.handover.accepted_loss.as_ref();
    let accepted = accepted.map(|loss| reasons::loss_accepted(loss).to_string());
    record.skipped.iter().filter(|it| Some(*it) != accepted.as_ref()).map(String::as_str).collect()
}

/// Describes why the group's database could not fail over at present, if it could not.
pub(super) fn exposure(group: &GroupStatus) -> Option<String> {
    let database = group.database.as_ref()?;
    let why = database.no_guarantee.as_ref()?;
    Some(format!(
        "Action is needed: {} has no standby that is safe to fail over to now: {why}.",
        database.name
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::output::show::database::tests::group;

    fn record(more: &Value) -> SwitchoverRecord {
        let mut record = json!({
            "id": "s9-0", "group": "shop", "from": "east", "to": "west", "kind": "automatic", "state": "done",
            "base": "1.7", "epoch": "1.8", "by": "quorum", "cause": "", "steps": [], "ballots": {}, "skipped": [],
            "converging": [], "outcome": "",
        });
        record.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        serde_json::from_value(record).unwrap()
    }

    #[test]
    fn accepted_loss_names_the_operator_and_is_no_skip_of_the_quorum() {
        let record = record(&json!({
            "accepted_loss": "any", "accepted_by": "ann", "skipped": ["catch-up: a loss of any is accepted"],
            "hooks": [{ "hook": "replication", "passed": true, "text": "", "lag_ms": 46_566, "at": 1, "wall": 1 }],
        }));
        let output = sentences(&record).join(" ");
        assert!(
            output.contains("west as 46566ms behind") && output.contains("accepted by ann"),
            "{output}"
        );
        assert!(other_skips(&record).is_empty());
    }

    #[test]
    fn exact_count_is_awaited_only_if_something_may_be_lost() {
        let output = |data: Value| sentences(&record(&json!({ "data": data }))).join(" ");
        assert_eq!(output(json!({ "bound": "none" })), "Data lost: no acknowledged write.");
        assert!(output(json!({ "bound": { "at_most_ms": 5_000 } })).contains("is not known"));
        assert!(!output(json!({ "transactions": 3 })).contains("is not known"));
    }

    #[test]
    fn database_without_a_streaming_standby_needs_action() {
        assert!(exposure(&group(&json!({ "role": "standby" }))).is_some());
        assert_eq!(exposure(&group(&json!({ "role": "standby", "streaming": true }))), None);
    }
}
