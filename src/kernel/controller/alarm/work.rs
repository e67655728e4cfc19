//! Turns the alarms that announced work explains into one ticket. When the work ends, those that remain
//! are raised as usual.

use biplane_model::{GatewayName, PlaneName, Reason, ReasonKind, SiteName, reasons};

use super::conditions::Conditions;
use super::database::is_fork;
use crate::controller::paths::survey::Survey;
use crate::controller::{Action, Context, Refusal, RefusalKind};
use crate::ledger::{AlarmKind, Condition, Ledger};

/// Maximum number of absences that the ticket names.
const NAMED: usize = 8;

pub(crate) fn explain_by_work(cx: &Context, survey: &Survey<'_>, all: &mut Conditions) {
    let Some(config) = cx.ledger.config() else {
        return;
    };
    for site in config.sites().into_keys() {
        let Some(by) = cx.ledger.worker_at(site, cx.wall_now()) else { continue };
        let work = cx.ledger.announced_work(site, cx.wall_now());
        let mut away: Vec<Reason> = Vec::new();
        all.0.retain(|(kind, subject), condition| {
            let is_absence = site_of_absence(survey, condition) == Some(site)
                || site_of_failing_receiver(survey, condition).as_ref() == Some(site);
            away.extend(is_absence.then(|| format!("{} of {subject}", kind.as_str()).into()));
            !(is_absence || (work.is_some() && is_missing_standby(survey, condition, site)))
        });
        away.truncate(NAMED);
        let away = Some(away).filter(|it| !it.is_empty());
        let text = match work {
            Some(work) => Some(reasons::work_lasts(site, &by, &work.until_wall, &away)),
            None => away.map(|away| reasons::work_explains(site, &by, &away)),
        };
        if let Some(text) = text {
            all.add(AlarmKind::Work, site.as_str(), text);
        }
    }
}

/// Returns whether a ticket only repeats that the site cannot take users.
fn is_missing_standby(survey: &Survey<'_>, condition: &Condition, site: &SiteName) -> bool {
    let standby_site = || {
        let active = &survey.ledger.routes().get(condition.group.as_ref()?)?.plane;
        survey.config.plane_site(survey.config.other_plane(active)?)
    };
    let gateway_site = condition.text.field_of(ReasonKind::GatewayStaysAway, "site");
    matches!(condition.kind, AlarmKind::NotReady | AlarmKind::Standby)
        && gateway_site.map_or_else(|| standby_site() == Some(site), |it| it == site.as_str())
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

fn site_of_failing_receiver(survey: &Survey<'_>, condition: &Condition) -> Option<SiteName> {
    if condition.kind != AlarmKind::Notify {
        return None;
    }
    survey.site_of_receiver(survey.config.notify.get(condition.subject.as_str())?)
}

fn is_about_agent_on(ledger: &Ledger, condition: &Condition, plane: &PlaneName) -> bool {
    let Some(group) = &condition.group else { return false };
    let mut seats = ledger.tenure(group).into_iter().flat_map(|it| it.seats());
    seats.any(|(it, _)| it.plane == *plane && it.holder.name.as_str() == condition.subject)
        || condition.subject == format!("{group} on {plane}")
}

/// Refuses work at a site that the quorum cannot spare, or whose plane an operator has excluded.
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
    let mut planes = config.planes.iter().filter(|it| it.site == *site).map(|it| &it.name);
    if for_ms.is_some()
        && ledger.announced_work(site, cx.wall_now()).is_none()
        && let Some(plane) = planes.find(|it| ledger.drained().contains_key(*it))
    {
        return refusal(
            RefusalKind::Conflict,
            format!("{plane} is excluded already, and the end of the work would end that too"),
            &format!(
                "the absence of an excluded plane raises no page either: run `biplane evacuate {plane}`, and switch it off. \
                 Or run `biplane include {plane}` first"
            ),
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
