//! Reasons about alarms, their receivers, and health checks that cannot run.

use super::entry::{Entry, build, catalogue};

catalogue! {
    alarm_acknowledged(id, by, reason) = "{id} acknowledged by {by}[: {reason}]";
    alarm_cleared(id, alarm_kind, subject) = "{id} {alarm_kind} of {subject} is over"
        => "{id} {alarm_kind} of {subject} is resolved";
    alarm_lasts(id, text) = "{id} lasts: {text}";
    alarm_raised(id, alarm_kind, text) = "{id} {alarm_kind}: {text}";
    alarm_resolved(id, text) = "{id} is over: {text}" => "{id} is resolved: {text}";
    approval_pending(question, which, advice) = "{question}: `biplane approve {which}` or `deny`[; at the time of the request, {advice:clauses}]";
    budget_exhausted(group) =
        "{group}: the budget of automatic switchovers is used up; `biplane ack` opens a new one"
        => "{group}: the budget of automatic switchovers is used up, so its next failover must wait; acknowledging this alarm \
            starts a new one";
    check_cannot_run(check, service, plane, names, why) =
        "check `{check}` of {service} on {plane} cannot run on {names}, so no result from there counts: {why}";
    check_runs_nowhere(check, service, plane, names, why) =
        "no observer can run check `{check}` of {service} on {plane} ({names}), so its health there is unknown: {why}";
    gateway_stays_away(name, site) =
        "gateway {name} was stopped and has not returned, so site {site} has none: run `systemctl start biplane-gateway` on its host, \
         or `biplane gateway remove {name}` if it is gone for good";
    group_held(group, why) = "{group} is not moved: {why}";
    group_held_by_policy(group, why) = "{group} is not moved: {why}; `biplane switch {group}` moves it now";
    incident_no_outage() = "No outage is known";
    incident_retries_serve(groups, count) = "{groups} {count:has} a failed plane, but retries have saved every request";
    incident_served_again(groups, count) = "{groups} {count:has} failed over, and users are served again";
    incident_users_fail(groups, count) = "{groups} {count:has} an outage";
    more_alarms(count, alarm_kind, places) =
        "at least {count} more alarms of the kind {alarm_kind} than the {places} that are listed: `biplane status` shows all"
        => "at least {count} more alarms of the kind {alarm_kind} are open, in addition to the {places} listed: `biplane \
            status` shows all";
    notice(id, alarm_phase, alarm_kind, subject) = "{id} {alarm_phase}: {alarm_kind} of {subject}";
    notice_refused(notice, why) = "{notice}: {why}";
    notices(one, other) = "{one}, and {other}";
    observer_cannot_check(name, limit, why) =
        "observer {name} cannot run {limit} or more of its checks, and its results for them do not count: {why}";
    plane_flapping(plane, group) =
        "{plane} has flapped too often to be a failover target of {group}; `biplane ack` accepts it as a target again"
        => "{plane} has flapped too often, so {group} fails over to it only from a plane that serves nobody; acknowledging this alarm \
            accepts it again";
    probes_hang() = "its probes do not end" => "its probes hang";
    receiver_failing(name, why) = "`{name}` cannot receive alarms: {why}";
    receiver_heartbeats_failing(name, why) = "`{name}` does not accept heartbeats: {why}";
    receiver_refused(name, what) =
        "`{name}` refused a message, which was skipped: {what}; to send a test message, run `biplane notify test {name}` \
         on a controller";
    standby_down(group, plane, health) = "{group} could not fail over now: on {plane} {health}"
        => "{group} is not ready to fail over: on {plane} {health}";
    switchover_stuck(id, outcome) = "{id} is stuck: {outcome}";
    work_began(site, by, until, reason) = "{by} has announced work at site {site} until {until:time}[: {reason}]";
    work_ended(site, by) = "{by} has ended the work at site {site}";
    work_explains(site, by, away) = "{by} has excluded the plane of site {site}, so these alarms raise no page: {away}";
    work_lasts(site, by, until, away) = "{by} has announced work at site {site} until {until:time}[, so these alarms raise no page: {away}]";
}
