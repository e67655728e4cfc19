//! `biplane work`: empties a site, and announces that it will be away.

use std::collections::BTreeSet;
use std::time::Duration;

use biplane_api::WorkBody;
use biplane_kernel::controller::{AlarmStatus, Status};
use biplane_model::{ReasonKind, SiteName, whole_ms};
use tokio::time::{Instant, sleep};

use super::evacuate::evacuate_now;
use super::freeze::span;
use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::output::render::{duration, listed, printable, wrapped};
use crate::{Context, block_on, output, print};

/// Time for which `--end` waits for the site to return.
const RETURN_WITHIN: Duration = Duration::from_secs(120);

/// Number of times that `--end` looks for the work's ticket, a quarter of a second apart.
const TICKET_POLLS: u32 = 12;

/// Arguments of `biplane work`.
#[derive(Clone, Debug, clap::Args)]
pub struct WorkArgs {
    /// The site, or the controller on the host. Work on one host counts for its whole site
    #[arg(value_name = "SITE")]
    place: String,
    /// How long the work may last. A process that is still away after that raises a page
    #[arg(long = "for", value_name = "TIME", value_parser = span, default_value = "1h")]
    lasts: Duration,
    /// A description of the work, for the events and the audit log
    #[arg(long, value_name = "TEXT", default_value = "announced work")]
    reason: String,
    /// Wait until the site is back, and end the work. Groups stay where they are
    #[arg(long, conflicts_with = "lasts")]
    end: bool,
}

pub(crate) fn run(args: WorkArgs, context: &Context) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    block_on(work(&reach, args, context.shared.json))?
}

async fn work(reach: &Reach, args: WorkArgs, json: bool) -> Result<Exit, Failure> {
    let WorkArgs { place, lasts, reason, end } = args;
    let status: Status = reach.client.get_json("/v1/status").await?;
    let site = site_named(&status, &place)?;
    let body = WorkBody { for_ms: (!end).then(|| whole_ms(lasts)), reason };
    let announce = async || {
        let sent =
            reach.client.post_json::<_, ()>(&format!("/v1/sites/{site}/work"), &body, None).await;
        sent.map_err(|error| Failure::unsettled(error, "it is safe to repeat the command"))
    };
    if end {
        until_back(reach, site, json).await?;
        announce().await?;
        until_ticket_ends(reach, site).await;
        output(json, &body, || {
            format!("no work is announced at site {site} now; `biplane ready` shows its state\n")
        })?;
        return Ok(Exit::Done);
    }
    // This comes first, because the controllers refuse it if the quorum needs the site.
    announce().await?;
    for plane in status.planes.iter().filter(|it| it.site == *site) {
        if status.groups.iter().any(|it| it.plane == plane.name || it.split.is_some()) {
            let moved = evacuate_now(reach, &plane.name, &body.reason, json).await;
            // The evacuation has excluded the plane without an end.
            announce().await?;
            moved.map_err(|failure| Failure {
                what: format!("do not switch site {site} off: {}", failure.what),
                next: format!("{}. `biplane work {site} --end` gives up", failure.next),
                ..failure
            })?;
        }
    }
    output(json, &body, || {
        let text = format!(
            "site {site} has no users, and may be switched off for {}. Afterwards, run `biplane work {site} --end`",
            duration(lasts)
        );
        wrapped(&text, "")
    })?;
    Ok(Exit::Done)
}

fn site_named<'a>(status: &'a Status, place: &str) -> Result<&'a SiteName, Failure> {
    let members = || status.members.iter();
    let site = members()
        .find(|it| it.site.as_str() == place)
        .or_else(|| members().find(|it| it.name.as_str() == place));
    let of_plane = || status.planes.iter().find(|it| it.name.as_str() == place).map(|it| &it.site);
    site.map(|it| &it.site).or_else(of_plane).ok_or_else(|| {
        let sites: BTreeSet<_> = members().map(|it| &it.site).collect();
        Failure::failed(
            format!("there is no site or controller `{}`", printable(place)),
            format!("name one of {}", listed(sites)),
        )
    })
}

/// The leader reviews its alarms once a second. Until then, `status` would ask to end the work.
async fn until_ticket_ends(reach: &Reach, site: &SiteName) {
    let is_ticket = |it: &AlarmStatus| {
        it.subject == site.as_str()
            && it.reasons.reason("text", &it.text).is_kind(ReasonKind::WorkLasts)
    };
    for _ in 0..TICKET_POLLS {
        let alarms = reach.client.get_json::<Vec<AlarmStatus>>("/v1/alarms").await;
        if !alarms.is_ok_and(|it| it.iter().any(is_ticket)) {
            return;
        }
        sleep(Duration::from_millis(250)).await;
    }
}

/// Waits until the work explains no alarm, because each would page as soon as the work ends.
async fn until_back(reach: &Reach, site: &SiteName, json: bool) -> Result<(), Failure> {
    let (deadline, mut has_printed) = (Instant::now() + RETURN_WITHIN, json);
    loop {
        let alarms: Vec<AlarmStatus> = reach.client.get_json("/v1/alarms").await?;
        let mut alarms = alarms.into_iter();
        let names_absences = |it: &AlarmStatus| {
            let reason = it.reasons.reason("text", &it.text);
            let away = reason.field_of(ReasonKind::WorkLasts, "away");
            it.subject == site.as_str() && away.is_some_and(|it| !it.is_empty())
        };
        let Some(away) = alarms.find(names_absences) else { return Ok(()) };
        if Instant::now() >= deadline {
            let what =
                format!("site {site} is not back, so the work goes on: {}", printable(&away.text));
            return Err(Failure::failed(
                what,
                "`biplane status` shows what is missing; then repeat the command",
            ));
        }
        if !std::mem::replace(&mut has_printed, true) {
            print(&format!("waiting until site {site} is back\n"));
        }
        sleep(Duration::from_secs(1)).await;
    }
}
