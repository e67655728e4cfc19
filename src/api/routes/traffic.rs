//! The API routes for groups and the operations that move them.

use biplane_kernel::controller::{
    AskStatus, Dependencies, DrillPlan, DrillReport, GroupComparison, GroupStatus, Plan,
    PlaneStatus, Readiness, ShiftPlan, ShiftReport, SiteDrillPlan, Status, SwitchoverRecord,
};
use biplane_kernel::drill::{CrossingReport, CutOrder, Drill, SiteDrill};
use biplane_kernel::lease::RenewalReply;
use biplane_kernel::ledger::{Evacuation, Months, Outage};
use biplane_kernel::shift::Shift;
use biplane_model::AccessRole::{Proposer, Viewer};

use super::{COMMAND, FOLLOW, OPERATE, PROPOSE, READ, REPORT};
use crate::addresses::{self, GroupAddresses};
use crate::alarm::{self, ReasonBody};
use crate::chart::{self, Chart};
use crate::command::{
    self, AcceptedBody, AskedBody, CertifyBody, DrainBody, FreezeBody, SwitchBody,
};
use crate::comparison;
use crate::database::{self, MaintenanceBody, RejoinBody, StandbyBody};
use crate::drill::{self, DrillBegun, DrillBody};
use crate::evacuation::{self, EvacuateBody, EvacuationBegun, EvacuationPlan};
use crate::files::{self, FilesAnswers, FilesBody, HandOverBody};
use crate::holder::{
    self, LeasesBody, ProcessesBody, RegisterBody, RenewBody, ReturnBody, StoresReportBody,
};
use crate::intervene::{self, InterveneBody};
use crate::outage;
use crate::paths;
use crate::read::{self, ServiceInGroup};
use crate::route::{Route, get, post, put};
use crate::shift::{self, ShiftBegun, ShiftBody};
use crate::site_drill::{self, SiteDrillBody};

const ASKED: &str = "The approval request is open; Location says where another person answers it.";
const REJECTED: &str = "The groups for which the report was rejected.";

/// The cluster, its groups and its planes.
pub(super) fn groups() -> Vec<Route> {
    vec![
        get("/v1/openapi.json", FOLLOW, read::openapi)
            .about("This document")
            .answers(200, "OpenAPI 3.1."),
        get("/v1/status", READ, read::status)
            .about("The cluster's state")
            .gives::<Status>(200, "The status."),
        get("/v1/groups", READ, read::groups)
            .about("All groups")
            .gives::<Vec<GroupStatus>>(200, "The groups."),
        get("/v1/groups/{name}", READ, read::group)
            .about("One group; its epoch is the ETag")
            .gives::<GroupStatus>(200, "The group."),
        post("/v1/groups/{name}/switch", OPERATE, command::switch)
            .dry_run_for(&[Viewer, Proposer])
            .about("Switch a group to the other plane, or show what would happen. If-Match or the body gives the current epoch")
            .may_take::<SwitchBody>()
            .gives::<Plan>(200, "A dry run: what would happen.")
            .gives::<AcceptedBody>(202, "The switchover has started; Location says where to follow it.")
            .problems(&[409, 412, 428, 504]),
        post("/v1/groups/{name}/propose", PROPOSE, command::propose)
            .dry_run_for(&[Viewer])
            .about("Request another person's approval for a switch. It starts as proposed, unless the route or the configuration has changed by then")
            .may_take::<SwitchBody>()
            .gives::<Plan>(200, "A dry run: what would happen.")
            .gives::<AskedBody>(202, ASKED)
            .problems(&[409, 412, 428, 504]),
        post("/v1/groups/{name}/certify-fenced", OPERATE, command::certify)
            .about("Confirm that the service no longer runs on any host of a fenced plane. This takes effect when a second person approves while the fence is open")
            .takes::<CertifyBody>()
            .gives::<AskedBody>(202, ASKED)
            .problems(COMMAND),
        post("/v1/groups/{name}/rejoin", OPERATE, database::rejoin)
            .about("Let the forked server of the group's database discard the transactions that the primary lacks, and become its standby")
            .takes::<RejoinBody>()
            .done()
            .problems(COMMAND),
        post("/v1/groups/{name}/maintenance", OPERATE, database::maintain)
            .about("Tell the agents of the group's database to leave a server alone for a time, or end that. It moves only if the primary is lost")
            .takes::<MaintenanceBody>()
            .done()
            .problems(COMMAND),
        post("/v1/groups/{name}/restart-standby", OPERATE, database::restart)
            .about("Order a restart of the standby of the group's database")
            .takes::<StandbyBody>()
            .done()
            .problems(COMMAND),
        post("/v1/groups/{name}/rebuild-standby", OPERATE, database::rebuild)
            .about("Order the standby of the group's database to replace its data by a fresh copy")
            .takes::<StandbyBody>()
            .done()
            .problems(COMMAND),
        post("/v1/groups/{name}/files", OPERATE, files::ask)
            .about("Ask the agents of a store of files to list, restore, roll back or discard a set, or to move the files into or out of their volume")
            .takes::<FilesBody>()
            .done()
            .problems(COMMAND),
        get("/v1/groups/{name}/files", OPERATE, files::answers)
            .about("The agents' answers to the last question about the group's files")
            .gives::<FilesAnswers>(200, "The question and its answers."),
        post("/v1/groups/{name}/hand-over", REPORT, files::hand_over)
            .about("An agent whose host shuts down asks for a planned move of a group with files, in place of the failover")
            .takes::<HandOverBody>()
            .gives::<AcceptedBody>(202, "The switchover has started; Location says where to follow it.")
            .problems(COMMAND),
        post("/v1/groups/{name}/freeze", OPERATE, command::freeze_group)
            .about("Suspend automatic switchovers of a group, or resume them")
            .takes::<FreezeBody>()
            .done()
            .problems(COMMAND),
        post("/v1/freeze", OPERATE, command::freeze_all)
            .about("Suspend automatic switchovers of all groups, or resume them")
            .takes::<FreezeBody>()
            .done()
            .problems(COMMAND),
        get("/v1/services", READ, read::services)
            .about("All services")
            .gives::<Vec<ServiceInGroup>>(200, "The services."),
        get("/v1/services/{name}", READ, read::service)
            .about("One service")
            .gives::<ServiceInGroup>(200, "The service."),
        get("/v1/planes", READ, read::planes)
            .about("Both planes")
            .gives::<Vec<PlaneStatus>>(200, "The planes."),
        post("/v1/planes/{name}/drain", OPERATE, command::drain)
            .about("Exclude a plane as a switchover target, or allow it again")
            .takes::<DrainBody>()
            .done()
            .problems(COMMAND),
        post("/v1/sites/{name}/work", OPERATE, command::work)
            .about("Announce work at a site, or end it. Its plane is excluded meanwhile; its groups do not move")
            .takes::<command::WorkBody>()
            .done()
            .problems(COMMAND),
    ]
}

/// Leases of exclusive groups.
pub(super) fn leases() -> Vec<Route> {
    vec![
        put("/v1/holders/{name}/register", REPORT, holder::register)
            .about("An agent or gateway registers for leases of exclusive groups")
            .takes::<RegisterBody>()
            .gives::<LeasesBody>(200, REJECTED)
            .problems(COMMAND),
        put("/v1/holders/{name}/renew", REPORT, holder::renew)
            .about("An agent or gateway renews its leases")
            .takes::<RenewBody>()
            .gives::<Vec<RenewalReply>>(200, "The result of each renewal.")
            .problems(&[409]),
        put("/v1/holders/{name}/started", REPORT, holder::started)
            .about("An agent or gateway reports that it is active")
            .takes::<ProcessesBody>()
            .gives::<LeasesBody>(200, REJECTED)
            .problems(COMMAND),
        put("/v1/holders/{name}/database", REPORT, holder::database)
            .about("An agent reports the state of its database server")
            .takes::<StoresReportBody>()
            .gives::<LeasesBody>(200, REJECTED)
            .problems(COMMAND),
        put("/v1/holders/{name}/return", REPORT, holder::give_back)
            .about("An agent or gateway confirms that it has stopped, for open fences or for good")
            .takes::<ReturnBody>()
            .gives::<LeasesBody>(200, REJECTED)
            .problems(COMMAND),
        post("/v1/holders/{name}/remove", OPERATE, holder::remove)
            .about("Remove an agent or gateway: it gets no more leases")
            .takes::<ReasonBody>()
            .done()
            .problems(COMMAND),
    ]
}

/// Outages, switchovers and approvals.
pub(super) fn switchovers() -> Vec<Route> {
    vec![
        get("/v1/months", READ, read::months)
            .about("The outages of each month, and how many met the goals that were in force")
            .gives::<Months>(200, "By month, as `2026-12`."),
        get("/v1/outages", READ, outage::all)
            .about("The outages that are kept, with or without a switchover, newest first")
            .gives::<Vec<Outage>>(200, "The records."),
        get("/v1/outages/{id}", READ, outage::one)
            .about("One outage; `last` is the newest")
            .gives::<Outage>(200, "The record."),
        get("/v1/readiness", READ, paths::all)
            .about("Whether each group could fail over now")
            .gives::<Vec<Readiness>>(200, "By the name of the group."),
        get("/v1/readiness/{name}", READ, paths::one)
            .about("Whether one group could fail over now, and what to do if not")
            .gives::<Readiness>(200, "The answer, with its checks."),
        get("/v1/comparison", READ, comparison::all)
            .about("How the planes of each group compare, as this controller has measured")
            .gives::<Vec<GroupComparison>>(200, "By the name of the group; without excluded groups."),
        get("/v1/comparison/{name}", READ, comparison::one)
            .about("How the planes of one group compare, its likely culprits and its capacity")
            .gives::<GroupComparison>(200, "The comparison."),
        get("/v1/groups/{name}/chart", READ, chart::one)
            .about("Requests, errors, response times and health of a group over time, as this controller has recorded them")
            .gives::<Chart>(200, "The data of the charts."),
        get("/v1/groups/{name}/addresses", READ, addresses::one)
            .about("The DNS names, routes, gateways and checked URLs of a group")
            .gives::<GroupAddresses>(200, "The addresses."),
        get("/v1/switchovers", READ, read::switchovers)
            .about("The switchovers that are kept, newest first")
            .gives::<Vec<SwitchoverRecord>>(200, "The records."),
        get("/v1/switchovers/{id}", READ, read::switchover)
            .about("One switchover; `last` is the newest")
            .gives::<SwitchoverRecord>(200, "The record."),
        post("/v1/switchovers/{id}/retry", OPERATE, intervene::retry)
            .about("Retry the step at which a switchover is stuck")
            .takes::<InterveneBody>()
            .done()
            .problems(COMMAND),
        post("/v1/switchovers/{id}/skip", OPERATE, intervene::skip)
            .about("Continue a switchover without what it waits for; if the target lags behind, `accept_loss` names the loss")
            .takes::<InterveneBody>()
            .done()
            .problems(COMMAND),
        post("/v1/switchovers/{id}/abort", OPERATE, intervene::abort)
            .about("Abort a switchover and stay on the source plane, if that loses nothing")
            .takes::<InterveneBody>()
            .done()
            .problems(COMMAND),
        post("/v1/switchovers/{id}/pause", OPERATE, intervene::pause)
            .about("Pause a switchover that has changed nothing yet; any other switchover replaces it")
            .takes::<InterveneBody>()
            .done()
            .problems(COMMAND),
        post("/v1/switchovers/{id}/resume", OPERATE, intervene::resume)
            .about("Resume a paused switchover, from its prechecks")
            .takes::<InterveneBody>()
            .done()
            .problems(COMMAND),
        get("/v1/asks", READ, alarm::asks)
            .about("Approval requests, open and answered, newest first")
            .gives::<Vec<AskStatus>>(200, "The requests."),
        get("/v1/asks/{id}", READ, alarm::ask)
            .about("One approval request")
            .gives::<AskStatus>(200, "The request."),
        post("/v1/asks/{id}/approve", OPERATE, alarm::approve)
            .about("Approve a request. A failover starts if the observers still confirm the failure; a manual fencing confirmation takes effect")
            .may_take::<ReasonBody>()
            .done()
            .problems(COMMAND),
        post("/v1/asks/{id}/deny", OPERATE, alarm::deny)
            .about("Deny a request. The group stays, and Biplane does not ask again until the request would have expired")
            .may_take::<ReasonBody>()
            .done()
            .problems(COMMAND),
    ]
}

/// Drills and evacuations.
pub(super) fn drills() -> Vec<Route> {
    vec![
        get("/v1/drills", READ, drill::drills)
            .about("The drills that are kept, newest first")
            .gives::<Vec<Drill>>(200, "The drills."),
        post("/v1/drills", OPERATE, drill::begin)
            .dry_run_for(&[Viewer, Proposer])
            .about("Start a drill: switch a group to the other plane and back; or show what would happen")
            .takes::<DrillBody>()
            .gives::<DrillPlan>(200, "A dry run: what would happen.")
            .gives::<DrillBegun>(202, "The drill is recorded, even if it was refused; Location says where to follow it.")
            .problems(&[404, 409, 504]),
        get("/v1/drills/{id}", READ, drill::drill)
            .about("One drill with the records of its switchovers; `last` is the newest")
            .gives::<DrillReport>(200, "The drill."),
        post("/v1/drills/{id}/abort", OPERATE, drill::abort)
            .about("End a drill early: its group stays where it was before, or returns there at once")
            .may_take::<ReasonBody>()
            .done()
            .problems(COMMAND),
        get("/v1/site-drills", READ, site_drill::all)
            .about("The isolation drills and site drills that are kept, newest first")
            .gives::<Vec<SiteDrill>>(200, "The drills."),
        post("/v1/site-drills", OPERATE, site_drill::begin)
            .dry_run_for(&[Viewer, Proposer])
            .about("Start an isolation drill or a site drill, or show what would happen. It is aborted like any drill")
            .takes::<SiteDrillBody>()
            .gives::<SiteDrillPlan>(200, "A dry run: what would happen.")
            .gives::<DrillBegun>(202, "The drill is recorded, even if it was refused; Location says where to follow it.")
            .problems(&[404, 409, 504]),
        get("/v1/site-drills/{id}", READ, site_drill::one)
            .about("One isolation drill or site drill; `last` is the newest")
            .gives::<SiteDrill>(200, "The drill."),
        get("/v1/dependencies", READ, site_drill::dependencies)
            .about("The dependencies of the groups, from the cluster file and from the agents")
            .gives::<Dependencies>(200, "The graph."),
        put("/v1/agents/{name}/crossings", REPORT, site_drill::report)
            .about("An agent reports its host's connections to the other plane, and the cut that it has made")
            .takes::<CrossingReport>()
            .gives::<CutOrder>(200, "The addresses that the agent watches, and the cut to make."),
        post("/v1/planes/{name}/evacuate", OPERATE, evacuation::begin)
            .dry_run_for(&[Viewer, Proposer])
            .about("Exclude a plane and switch all its groups to the other one, a limited number at a time")
            .may_take::<EvacuateBody>()
            .gives::<EvacuationPlan>(200, "A dry run: what would happen.")
            .gives::<EvacuationBegun>(202, "The evacuation has started; Location says where to follow it.")
            .problems(&[404, 409, 504]),
        get("/v1/evacuations", READ, evacuation::evacuations)
            .about("The evacuations that are kept, newest first")
            .gives::<Vec<Evacuation>>(200, "The evacuations."),
        post("/v1/evacuations/abort", OPERATE, evacuation::abort)
            .about("Stop the evacuation: no further group leaves the plane, and switchovers under way finish")
            .may_take::<ReasonBody>()
            .done()
            .problems(COMMAND),
        post("/v1/evacuations/back", OPERATE, evacuation::back)
            .about("Stop the last evacuation, allow its plane again, and return the groups that it has moved")
            .may_take::<ReasonBody>()
            .done()
            .problems(COMMAND),
        get("/v1/evacuations/{id}", READ, evacuation::evacuation)
            .about("One evacuation with the result of each group; `last` is the newest")
            .gives::<Evacuation>(200, "The evacuation."),
    ]
}

/// Gradual shifts.
pub(super) fn shifts() -> Vec<Route> {
    vec![
        get("/v1/shifts", READ, shift::shifts)
            .about("The shifts that are kept, newest first")
            .gives::<Vec<Shift>>(200, "The shifts."),
        post("/v1/shifts", OPERATE, shift::begin)
            .dry_run_for(&[Viewer, Proposer])
            .about("Start a gradual shift: users move to the other plane in steps, and back if it serves them worse; or show what would happen")
            .takes::<ShiftBody>()
            .gives::<ShiftPlan>(200, "A dry run: what would happen.")
            .gives::<ShiftBegun>(202, "The shift is recorded, even if it was refused; Location says where to follow it.")
            .problems(&[404, 409, 504]),
        get("/v1/shifts/{id}", READ, shift::shift)
            .about("One shift with its steps and how the planes compared; `last` is the newest")
            .gives::<ShiftReport>(200, "The shift."),
        post("/v1/shifts/{id}/pause", OPERATE, shift::pause)
            .about("Pause a shift at its current step until a person resumes it")
            .may_take::<ReasonBody>()
            .done()
            .problems(COMMAND),
        post("/v1/shifts/{id}/resume", OPERATE, shift::resume)
            .about("Resume a shift: it compares the planes again")
            .may_take::<ReasonBody>()
            .done()
            .problems(COMMAND),
        post("/v1/shifts/{id}/skip", OPERATE, shift::skip)
            .about("Take the next step of a shift, whatever the comparison of the planes says")
            .may_take::<ReasonBody>()
            .done()
            .problems(COMMAND),
        post("/v1/shifts/{id}/abort", OPERATE, shift::abort)
            .about("Abort a shift: its users move back, a step at a time")
            .may_take::<ReasonBody>()
            .done()
            .problems(COMMAND),
    ]
}
