//! `biplane events`: prints or follows the events of a cluster.

use std::sync::Arc;

use biplane_api::EventsBody;
use biplane_api::client::EventUpdate;
use biplane_kernel::ledger::LoggedEvent;
use biplane_model::EventId;

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::output::render::printable;
use crate::output::terminal::Terminal;
use crate::team::TeamFilter;
use crate::{Context, block_on, eprint_line, try_print};

/// Arguments.
#[derive(Clone, Debug, clap::Args)]
pub struct EventsArgs {
    /// Only events after this one, for example e120-0
    #[arg(long, value_name = "ID")]
    since: Option<EventId>,
    /// Print events as they happen. If a controller fails, the command continues at another one
    #[arg(long, short)]
    follow: bool,
    #[command(flatten)]
    filter: TeamFilter,
}

pub(crate) fn run(args: &EventsArgs, context: &Context) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    let json = context.shared.json;
    let is_selected = args.filter.selection(&reach)?;
    // Events of the whole cluster, such as an exclusion, concern every team.
    let is_shown = |event: &LoggedEvent| event.group.as_ref().is_none_or(&is_selected);
    block_on(async {
        let since = args.since.unwrap_or_default();
        let body: EventsBody = reach.show(&format!("/v1/events?since={since}")).await?;
        if body.gap && args.since.is_some() {
            gap();
        }
        for event in body.events.iter().filter(|it| is_shown(it)) {
            try_print(&line(event, json)?, terminal(json));
        }
        if args.follow {
            follow(reach, body.newest, is_shown, json).await?;
            return Ok(Exit::Done);
        }
        reach.shown()
    })?
}

fn terminal(json: bool) -> Option<Terminal> {
    Terminal::of_stdout().filter(|_| !json)
}

/// Formats an event as one line of text, or of JSON.
fn line(event: &LoggedEvent, json: bool) -> Result<String, Failure> {
    if json {
        let text = serde_json::to_string(event).map_err(|error| Failure {
            exit: Exit::Bug,
            ..Failure::failed(error.to_string(), "")
        })?;
        return Ok(text + "\n");
    }
    let LoggedEvent { id, at, kind, text, .. } = event;
    Ok(format!(
        "{at}  {:<8}  {:<10}  {}\n",
        id.to_string(),
        kind.as_str(),
        printable(&text.to_string())
    ))
}

fn gap() {
    eprint_line("biplane: some events are missing here, because they are no longer stored");
}

async fn follow(
    reach: Reach,
    newest: EventId,
    is_shown: impl Fn(&LoggedEvent) -> bool,
    json: bool,
) -> Result<(), Failure> {
    let client = Arc::new(reach.client);
    let mut watch = Arc::clone(&client).events(Some(newest));
    loop {
        match watch.next().await {
            EventUpdate::Event(event) => {
                if is_shown(&event) && !try_print(&line(&event, json)?, terminal(json)) {
                    return Ok(());
                }
            }
            EventUpdate::Gap => gap(),
            EventUpdate::Lost { controller, why, turned_away } => {
                eprint_line(&format!(
                    "biplane: lost the connection to {controller}: {}; trying the next controller",
                    printable(&why)
                ));
                // If the stream was rejected, send an ordinary request to learn why. If that
                // succeeds, its controller does not know yet that the credential was revoked, so
                // keep following.
                if turned_away
                    && let Err(error) = client.get_json::<EventsBody>("/v1/events").await
                    && matches!(error.status(), Some(401 | 403))
                {
                    return Err(error.into());
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use biplane_kernel::ledger::EventKind;
    use biplane_model::WallTime;

    use super::*;

    #[test]
    fn event_is_formatted_as_one_line() {
        let id = EventId { index: 12, nth: 1 };
        let at = WallTime(951_827_696_789);
        let kind = EventKind::Freeze;
        let event = LoggedEvent {
            about: None,
            id,
            at,
            kind,
            group: None,
            text: "all groups frozen, by\nann".into(),
            reasons: Default::default(),
        };
        let reported = line(&event, false).unwrap();
        assert_eq!(
            reported,
            "2000-02-29T12:34:56.789Z  e12-1     freeze      all groups frozen, by ann\n"
        );
        let reported = line(&event, true).unwrap();
        assert!(reported.ends_with("}\n") && reported.contains(r#""id":"e12-1""#), "{reported}");
    }
}
