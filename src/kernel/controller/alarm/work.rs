//! Turns the alarms that announced work explains into one ticket. When the work ends, those that remain
//! are raised as usual.

use biplane_model::{GatewayName, PlaneName, Reason, SiteName, reasons};

use super::conditions::Conditions;
use super::database::is_fork;
use crate::controller::paths::survey::Survey;
use crate::controller::{Action, Context, Refusal, RefusalKind};
use crate::ledger::{ARBITER_SINCE, AlarmKind, Condition, Ledger};

/// Maximum number of absences that the ticket names.
const NAMED: usize = 8;

pub(crate) fn explain_by_work(cx: &Context, survey: &Survey<'_>, all: &mut Conditions) {
    let Some(config) = cx.ledger.config().filter(|_| cx.ledger.ruleset() >= ARBITER_SINCE) else {
        return;
    };
    for site in config.sites().into_keys() {
        let Some(by) = cx.ledger.worker_at(site, cx.wall_now()) else { continue };
        let mut away: Vec<Reason> = Vec::new();
        all.0.retain(|(kind, subject), condition| {
            let is_explained = site_of_absence(survey, condition) == Some(site);
            away.extend(is_explained.then(|| format!("{} of {subject}", kind.as_str()).into()));
            !is_explained
        });
        away.truncate(NAMED);
        if !away.is_empty() {
            all.add(AlarmKind::Work, site.as_str(), reasons::work_explains(site, &by, &away));
        }
    }
}

/// Returns the site that would cause a page by being switched off, unless users have it.
fn site_of_absence<'a>(survey: &'a Survey<'_>, condition: &Condition) -> Option<&'a SiteName> {
    let (ledger, config) = (survey.ledger, survey.config);
    let standby = || config.other_plane(&ledger.routes().get(condition.group.as_ref()?)?.plane);
    match condition.kind {
        AlarmKind::SiteLost => {
            let site = config.sites().into_keys().find(|it| it.as_str() == condition.subject)?;
            let has_users =
                ledger.routes().values().any(|it| config.plane_site(&it.plane) == Some(site));
            (!has_users).then_some(site)
        }
        AlarmKind::MemberLost | AlarmKind::DnsBehind => ledger.site_behind(condition),
        AlarmKind::GatewayLost => {
            survey.placement(&GatewayName::new(&condition.subject).ok()?).site()
        }
        AlarmKind::Agent => {
            config.plane_site(standby().filter(|it| is_about_agent_on(ledger, condition, it))?)
        }
        AlarmKind::Database if !is_fork(condition) => config.plane_site(
            standby().filter(|it| condition.plane.as_ref().is_none_or(|own| own == *it))?,
        ),
        _ => None,
    }
}

fn is_about_agent_on(ledger: &Ledger, condition: &Condition, plane: &PlaneName) -> bool {
    let Some(group) = &condition.group else { return false };
    let mut seats = ledger.tenure(group).into_iter().flat_map(|it| it.seats());
    seats.any(|(it, _)| it.plane == *plane && it.holder.name.as_str() == condition.subject)
        || condition.subject == format!("{group} on {plane}")
}

/// Refuses work at a site that the quorum cannot spare.
pub(crate) fn refuse_work(cx: &Context, action: &Action) -> Option<Refusal> {
    let Action::Work { site, for_ms, .. } = action else { return None };
    let (ledger, config) = (&cx.ledger, cx.ledger.config()?);
    let refusal = |kind, why: String, next: &str| {
        Some(Refusal { kind, why: why.into(), next: next.to_owned() })
    };
    if !config.sites().contains_key(site) {
        return refusal(
            RefusalKind::NotFound,
            format!("there is no site `{site}`"),
            "`biplane controller list` shows the sites",
        );
    }
    let (staying, away): (Vec<_>, Vec<_>) =
        config.members.values().filter(|it| it.site != *site).partition(|it| {
            ledger.observers().get(&it.id).is_some_and(|state| !state.lost)
                && ledger.announced_work(&it.site, cx.wall_now()).is_none()
        });
    if for_ms.is_none() || config.voting().reached(staying.len()) {
        return None;
    }
    let cause = away.first().map(|it| {
        format!(": controller {} is away, or work is announced at site {}", it.name, it.site)
    });
    let why = format!(
        "without site {site}, the controllers would have no quorum{}",
        cause.unwrap_or_default()
    );
    refusal(
        RefusalKind::Conflict,
        why,
        "do not switch it off until `biplane status` shows the other sites well, and their work has ended",
    )
}
