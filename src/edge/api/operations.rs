//! What is said of each way to ask, beside its row in the table of roles: for the OpenAPI document.

use schemars::JsonSchema;

use super::alarm::ReasonBody;
use super::command::{
    AcceptedBody, AskedBody, CertifyBody, DrainBody, FreezeBody, HintBody, ReportBody, SwitchBody,
};
use super::config::{ConfigBody, ConfigDryRun, ConfigWish, ConfiguredBody};
use super::drill::{DrillBegun, DrillBody};
use super::evacuation::{EvacuateBody, EvacuationBegun, EvacuationPlan};
use super::events::EventsBody;
use super::holder::{LeasesBody, RegisterBody, RenewBody, ReturnBody, StartedBody};
use super::intervene::InterveneBody;
use super::operation::{Operation, Shape, get, of, put};
use super::read::ServiceInGroup;
use super::relayed::{NamesBody, NamesWanted};
use super::shift::{ShiftBegun, ShiftBody};
use super::token::{NewToken, TokenShown};
use crate::kernel::controller::{
    AlarmStatus, AskStatus, DrillPlan, DrillReport, Explanation, GatewayStatus, GroupStatus,
    MemberStatus, Plan, PlaneStatus, RouteTable, ShiftPlan, ShiftReport, Status, SwitchoverRecord,
};
use crate::kernel::domain::{PrincipalName, SortedMap};
use crate::kernel::drill::Drill;
use crate::kernel::lease::Answer;
use crate::kernel::ledger::{AuditHead, AuditPage, Evacuation, Months};
use crate::kernel::shift::Shift;

/// The answers of `PUT /v1/config`.
#[derive(JsonSchema)]
#[serde(untagged)]
#[expect(dead_code, reason = "only its schema is used")]
enum Configured {
    /// It is in force.
    Done(ConfiguredBody),
    /// A dry run.
    Plan(ConfigDryRun),
}

const NOTHING: &[(u16, &str, Option<Shape>)] = &[(204, "It is done.", None)];
const LEASES: &[(u16, &str, Option<Shape>)] =
    &[(200, "The groups for which the report was rejected.", Some(of::<LeasesBody>))];
const TEXT: &[(u16, &str, Option<Shape>)] = &[(200, "Text.", None)];
const ASKED: (u16, &str, Option<Shape>) = (
    202,
    "The approval request is open; Location says where another person answers it.",
    Some(of::<AskedBody>),
);
/// A command may be refused by a guard, and its outcome may be unknown.
const COMMAND: &[u16] = &[409, 504];

type Tokens = SortedMap<PrincipalName, TokenShown>;

pub(super) const OPERATIONS: &[Operation] = &[
    get("/healthz", "The process is running", TEXT),
    get("/readyz", "The node has a leader and takes part in consensus", TEXT),
    get("/metrics", "Metrics in the Prometheus text format", TEXT),
    get("/v1/openapi.json", "This document", &[(200, "OpenAPI 3.1.", None)]),
    get("/v1/status", "The cluster's state", &[(200, "The status.", Some(of::<Status>))]),
    get("/v1/groups", "All groups", &[(200, "The groups.", Some(of::<Vec<GroupStatus>>))]),
    get(
        "/v1/groups/{name}",
        "One group; its epoch is the ETag",
        &[(200, "The group.", Some(of::<GroupStatus>))],
    ),
    put(
        "POST",
        "/v1/groups/{name}/switch",
        "Switch a group to the other plane, or show what would happen. If-Match or the body gives the current epoch",
        Some((of::<SwitchBody>, false)),
        &[
            (200, "A dry run: what would happen.", Some(of::<Plan>)),
            (
                202,
                "The switchover has started; Location says where to follow it.",
                Some(of::<AcceptedBody>),
            ),
        ],
        &[409, 412, 428, 504],
    ),
    put(
        "POST",
        "/v1/groups/{name}/propose",
        "Request another person's approval for a switch. It starts as proposed, unless the route or the configuration has changed by then",
        Some((of::<SwitchBody>, false)),
        &[(200, "A dry run: what would happen.", Some(of::<Plan>)), ASKED],
        &[409, 412, 428, 504],
    ),
    put(
        "POST",
        "/v1/groups/{name}/certify-fenced",
        "Confirm that the service no longer runs on any host of a fenced plane. This takes effect when a second person approves while the fence is open",
        Some((of::<CertifyBody>, true)),
        &[ASKED],
        COMMAND,
    ),
    put(
        "POST",
        "/v1/groups/{name}/freeze",
        "Suspend automatic switchovers of a group, or resume them",
        Some((of::<FreezeBody>, true)),
        NOTHING,
        COMMAND,
    ),
    put(
        "POST",
        "/v1/freeze",
        "Suspend automatic switchovers of all groups, or resume them",
        Some((of::<FreezeBody>, true)),
        NOTHING,
        COMMAND,
    ),
    get("/v1/services", "All services", &[(200, "The services.", Some(of::<Vec<ServiceInGroup>>))]),
    get("/v1/services/{name}", "One service", &[(200, "The service.", Some(of::<ServiceInGroup>))]),
    get("/v1/planes", "Both planes", &[(200, "The planes.", Some(of::<Vec<PlaneStatus>>))]),
    put(
        "POST",
        "/v1/planes/{name}/drain",
        "Exclude a plane as a switchover target, or allow it again",
        Some((of::<DrainBody>, true)),
        NOTHING,
        COMMAND,
    ),
    get(
        "/v1/members",
        "The controllers of the cluster",
        &[(200, "The members.", Some(of::<Vec<MemberStatus>>))],
    ),
    super::parties::OPERATION,
    get(
        "/v1/gateways",
        "The gateways that have reported",
        &[(200, "The gateways.", Some(of::<Vec<GatewayStatus>>))],
    ),
    put(
        "PUT",
        "/v1/gateways/{name}",
        "A gateway reports which routes it follows",
        Some((of::<ReportBody>, true)),
        NOTHING,
        &[],
    ),
    put(
        "PUT",
        "/v1/gateways/{name}/names",
        "A gateway relays the routes of the DNS names to a controller that may have lost the quorum",
        Some((of::<NamesBody>, true)),
        &[(200, "Whether the controller needs the whole table.", Some(of::<NamesWanted>))],
        &[],
    ),
    put(
        "POST",
        "/v1/gateways/{name}/remove",
        "Remove a gateway that no longer exists",
        Some((of::<ReasonBody>, true)),
        NOTHING,
        COMMAND,
    ),
    put(
        "POST",
        "/v1/hints",
        "A gateway reports that a plane fails",
        Some((of::<HintBody>, true)),
        NOTHING,
        &[],
    ),
    put(
        "PUT",
        "/v1/holders/{name}/register",
        "An agent or gateway registers for leases of exclusive groups",
        Some((of::<RegisterBody>, true)),
        LEASES,
        COMMAND,
    ),
    put(
        "PUT",
        "/v1/holders/{name}/renew",
        "An agent or gateway renews its leases",
        Some((of::<RenewBody>, true)),
        &[(200, "The result of each renewal.", Some(of::<Vec<Answer>>))],
        &[409],
    ),
    put(
        "PUT",
        "/v1/holders/{name}/started",
        "An agent or gateway reports that it is active",
        Some((of::<StartedBody>, true)),
        LEASES,
        COMMAND,
    ),
    put(
        "PUT",
        "/v1/holders/{name}/return",
        "An agent or gateway confirms that it has stopped, for open fences or for good",
        Some((of::<ReturnBody>, true)),
        LEASES,
        COMMAND,
    ),
    put(
        "POST",
        "/v1/holders/{name}/remove",
        "Remove an agent or gateway: it gets no more leases",
        Some((of::<ReasonBody>, true)),
        NOTHING,
        COMMAND,
    ),
    get(
        "/v1/months",
        "The outages of each month, and how many met the goals that were in force",
        &[(200, "By month, as `2026-12`.", Some(of::<Months>))],
    ),
    get(
        "/v1/switchovers",
        "The switchovers that are kept, newest first",
        &[(200, "The records.", Some(of::<Vec<SwitchoverRecord>>))],
    ),
    get(
        "/v1/switchovers/{id}",
        "One switchover; `last` is the newest",
        &[(200, "The record.", Some(of::<SwitchoverRecord>))],
    ),
    put(
        "POST",
        "/v1/switchovers/{id}/retry",
        "Retry the step at which a switchover is stuck",
        Some((of::<InterveneBody>, true)),
        NOTHING,
        COMMAND,
    ),
    put(
        "POST",
        "/v1/switchovers/{id}/skip",
        "Continue a switchover without what it waits for; if the target lags behind, `accept_loss` names the loss",
        Some((of::<InterveneBody>, true)),
        NOTHING,
        COMMAND,
    ),
    put(
        "POST",
        "/v1/switchovers/{id}/abort",
        "Abort a switchover and stay on the source plane, if that loses nothing",
        Some((of::<InterveneBody>, true)),
        NOTHING,
        COMMAND,
    ),
    put(
        "POST",
        "/v1/switchovers/{id}/pause",
        "Pause a switchover that has changed nothing yet; any other switchover replaces it",
        Some((of::<InterveneBody>, true)),
        NOTHING,
        COMMAND,
    ),
    put(
        "POST",
        "/v1/switchovers/{id}/resume",
        "Resume a paused switchover, from its prechecks",
        Some((of::<InterveneBody>, true)),
        NOTHING,
        COMMAND,
    ),
    get(
        "/v1/asks",
        "Approval requests, open and answered, newest first",
        &[(200, "The requests.", Some(of::<Vec<AskStatus>>))],
    ),
    get("/v1/asks/{id}", "One approval request", &[(200, "The request.", Some(of::<AskStatus>))]),
    put(
        "POST",
        "/v1/asks/{id}/approve",
        "Approve a request. A failover starts if the observers still confirm the failure; a manual fencing confirmation takes effect",
        Some((of::<ReasonBody>, false)),
        NOTHING,
        COMMAND,
    ),
    put(
        "POST",
        "/v1/asks/{id}/deny",
        "Deny a request. The group stays, and Biplane does not ask again until the request would have expired",
        Some((of::<ReasonBody>, false)),
        NOTHING,
        COMMAND,
    ),
    get(
        "/v1/drills",
        "The drills that are kept, newest first",
        &[(200, "The drills.", Some(of::<Vec<Drill>>))],
    ),
    put(
        "POST",
        "/v1/drills",
        "Start a drill: switch a group to the other plane and back; or show what would happen",
        Some((of::<DrillBody>, true)),
        &[
            (200, "A dry run: what would happen.", Some(of::<DrillPlan>)),
            (
                202,
                "The drill is recorded, even if it was refused; Location says where to follow it.",
                Some(of::<DrillBegun>),
            ),
        ],
        &[404, 409, 504],
    ),
    get(
        "/v1/drills/{id}",
        "One drill with the records of its switchovers; `last` is the newest",
        &[(200, "The drill.", Some(of::<DrillReport>))],
    ),
    put(
        "POST",
        "/v1/drills/{id}/abort",
        "End a drill early: its group stays where it was before, or returns there at once",
        Some((of::<ReasonBody>, false)),
        NOTHING,
        COMMAND,
    ),
    put(
        "POST",
        "/v1/planes/{name}/evacuate",
        "Exclude a plane and switch all its groups to the other one, a limited number at a time",
        Some((of::<EvacuateBody>, false)),
        &[
            (200, "A dry run: what would happen.", Some(of::<EvacuationPlan>)),
            (
                202,
                "The evacuation has started; Location says where to follow it.",
                Some(of::<EvacuationBegun>),
            ),
        ],
        &[404, 409, 504],
    ),
    get(
        "/v1/evacuations",
        "The evacuations that are kept, newest first",
        &[(200, "The evacuations.", Some(of::<Vec<Evacuation>>))],
    ),
    put(
        "POST",
        "/v1/evacuations/abort",
        "Stop the evacuation: no further group leaves the plane, and switchovers under way finish",
        Some((of::<ReasonBody>, false)),
        NOTHING,
        COMMAND,
    ),
    get(
        "/v1/evacuations/{id}",
        "One evacuation with the result of each group; `last` is the newest",
        &[(200, "The evacuation.", Some(of::<Evacuation>))],
    ),
    get(
        "/v1/shifts",
        "The shifts that are kept, newest first",
        &[(200, "The shifts.", Some(of::<Vec<Shift>>))],
    ),
    put(
        "POST",
        "/v1/shifts",
        "Start a gradual shift: users move to the other plane in steps, and back if it serves them worse; or show what would happen",
        Some((of::<ShiftBody>, true)),
        &[
            (200, "A dry run: what would happen.", Some(of::<ShiftPlan>)),
            (
                202,
                "The shift is recorded, even if it was refused; Location says where to follow it.",
                Some(of::<ShiftBegun>),
            ),
        ],
        &[404, 409, 504],
    ),
    get(
        "/v1/shifts/{id}",
        "One shift with its steps and how the planes compared; `last` is the newest",
        &[(200, "The shift.", Some(of::<ShiftReport>))],
    ),
    put(
        "POST",
        "/v1/shifts/{id}/pause",
        "Pause a shift at its current step until a person resumes it",
        Some((of::<ReasonBody>, false)),
        NOTHING,
        COMMAND,
    ),
    put(
        "POST",
        "/v1/shifts/{id}/resume",
        "Resume a shift: it compares the planes again",
        Some((of::<ReasonBody>, false)),
        NOTHING,
        COMMAND,
    ),
    put(
        "POST",
        "/v1/shifts/{id}/skip",
        "Take the next step of a shift, whatever the comparison of the planes says",
        Some((of::<ReasonBody>, false)),
        NOTHING,
        COMMAND,
    ),
    put(
        "POST",
        "/v1/shifts/{id}/abort",
        "Abort a shift: its users move back, a step at a time",
        Some((of::<ReasonBody>, false)),
        NOTHING,
        COMMAND,
    ),
    get(
        "/v1/alarms",
        "The open alarms, oldest first",
        &[(200, "The alarms.", Some(of::<Vec<AlarmStatus>>))],
    ),
    put(
        "POST",
        "/v1/alarms/{id}/ack",
        "Acknowledge an alarm. This also resets a used-up budget, and lets an unstable plane count as stable",
        Some((of::<ReasonBody>, false)),
        NOTHING,
        COMMAND,
    ),
    get(
        "/v1/explain/{group}",
        "Why a group is where it is; `last` is the group of the newest switchover",
        &[(200, "The explanation.", Some(of::<Explanation>))],
    ),
    get("/v1/routes", "The route table", &[(200, "The table.", Some(of::<RouteTable>))]),
    get(
        "/v1/watch",
        "The route table and its changes as server-sent events",
        &[(200, "Events `table` and `route`.", None)],
    ),
    get(
        "/v1/events",
        "The newest events; `since` gives those after an event",
        &[(200, "The events.", Some(of::<EventsBody>))],
    ),
    get(
        "/v1/events/watch",
        "The events as a server-sent stream. Last-Event-ID (or `since`) continues after an event, at any node; an event that has not happened yet is refused",
        &[(200, "Events named after their kinds, and `gap`.", None)],
    ),
    get(
        "/v1/audit",
        "The audit log of this node from an entry on, chained by hashes",
        &[(200, "Lines of the audit log.", Some(of::<AuditPage>))],
    ),
    get(
        "/v1/audit/head",
        "The newest entry of the audit log and its hash",
        &[(200, "The head.", Some(of::<AuditHead>))],
    ),
    get(
        "/v1/config",
        "The configuration in force; its number is the ETag",
        &[(200, "The configuration.", Some(of::<ConfigBody>))],
    ),
    put(
        "PUT",
        "/v1/config",
        "Replace the configuration that If-Match names, or show what would change",
        Some((of::<ConfigWish>, true)),
        &[(
            200,
            "The configuration is in force; for a dry run, what would change.",
            Some(of::<Configured>),
        )],
        &[409, 412, 428, 504],
    ),
    get(
        "/v1/config/{version}",
        "A configuration that is kept",
        &[(200, "The configuration.", Some(of::<ConfigBody>))],
    ),
    get(
        "/v1/tokens",
        "The tokens that the cluster stores, without their secrets",
        &[(200, "By name.", Some(of::<Tokens>))],
    ),
    put(
        "POST",
        "/v1/tokens",
        "Create a token; only its hash is sent",
        Some((of::<NewToken>, true)),
        NOTHING,
        &[404, 409, 504],
    ),
    put(
        "DELETE",
        "/v1/tokens/{name}",
        "Revoke a token, and every other credential of that name",
        None,
        NOTHING,
        COMMAND,
    ),
];
