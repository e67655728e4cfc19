//! The API routes for the cluster itself.

use std::collections::BTreeMap;

use biplane_kernel::controller::{
    AlarmStatus, CarrierChecks, CarrierReport, Explanation, GatewayStatus, MemberChanges,
    MemberStatus, ReceiverStatus, RouteTable, UpgradeStatus,
};
use biplane_kernel::ledger::{AuditHead, AuditPage};
use biplane_model::AccessRole::{Operator, Proposer, Viewer};
use biplane_model::PrincipalName;

use super::{ADMIN, COMMAND, FOLLOW, OPEN, OPERATE, READ, REPORT};
use crate::alarm::{self, ReasonBody};
use crate::command::{self, HintBody, ReportBody};
use crate::config::{self, ConfigBody, ConfigDryRun, ConfigWish, ConfiguredBody};
use crate::console::login::{self, LoginBody, Whoami};
use crate::console::passes::{self, PassBody, Passes};
use crate::console::{LoginLink, files, links, overview};
use crate::events::{self, EventsBody};
use crate::lifecycle::{self, FinishBody};
use crate::limits::CONFIG_DIFF_BYTES;
use crate::member::{self, MoveBody, ReplaceBody};
use crate::oidc::browser::{self, CALLBACK, OidcBegun, OidcCodeBody, OidcOffer};
use crate::oidc::{self, DeviceLogin, DeviceLoginBody, DeviceLoginState, device};
use crate::parties::{self, PartiesBody};
use crate::paths;
use crate::read;
use crate::receivers::{self, ReceiverTest};
use crate::relayed::{self, NamesBody, NamesWanted};
use crate::route::{Route, delete, get, post, put};
use crate::token::{self, NewToken, TokenShown};
use crate::{audit, watch};

const LOGGED: &str = "The request is in the log.";

/// The responses of `PUT /v1/config`.
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), serde(untagged))]
#[expect(dead_code, reason = "only its schema is used")]
enum Configured {
    /// The configuration is active.
    Done(ConfiguredBody),
    /// The result of a dry run.
    Plan(ConfigDryRun),
}

type Tokens = BTreeMap<PrincipalName, TokenShown>;

/// Probes, metrics and the console.
pub(super) fn process() -> Vec<Route> {
    vec![
        get("/healthz", OPEN, read::healthz)
            .about("The process is running")
            .answers(200, "Text."),
        get("/readyz", OPEN, read::readyz)
            .about("The controller has a leader and takes part in consensus")
            .answers(200, "Text."),
        get("/metrics", OPEN, read::metrics)
            .about("Metrics in the Prometheus text format")
            .answers(200, "Text."),
        get("/", OPEN, files::page)
            .about("The web console")
            .answers(200, "The page.")
            .answers(304, "It has not changed."),
        get("/console/{file}", OPEN, files::file)
            .about("A script, style sheet or icon of the console")
            .answers(200, "The file.")
            .answers(304, "It has not changed."),
        get("/v1/login", OPEN, login::state)
            .about("The current login. Unlike whoami, this answers without an error before the login")
            .gives::<Whoami>(200, "Who it is.")
            .answers(204, "Nobody is logged in.")
            .problems(&[401, 429, 503]),
        post("/v1/login", OPEN, login::login)
            .about("Log in with a token or a one-time code. The answer sets a cookie with a session, and gives its key in `Biplane-Session-Key`. Later requests need both")
            .takes::<LoginBody>()
            .gives::<Whoami>(200, "Who is logged in.")
            .problems(&[400, 401, 403, 429, 503]),
        post("/v1/login/links", READ, links::create)
            .about("Create a code that logs in once with the bearer token of this request, at this controller")
            .gives::<LoginLink>(200, "The link.")
            .problems(&[422]),
        post("/v1/logout", OPEN, login::logout)
            .about("End the session in the cookie at every controller. Its token stays valid")
            .answers(204, "It has ended. Without a quorum, the other controllers learn that later.")
            .problems(&[403, 503]),
        get("/v1/whoami", FOLLOW, login::whoami)
            .about("The name, role and groups of this token or certificate")
            .gives::<Whoami>(200, "Who it is."),
        get("/v1/overview", READ, overview::read)
            .about("A summary of the cluster, and one page of the groups. Its size does not grow with the cluster")
            .gives::<overview::OverviewBody>(200, "The overview."),
        get("/v1/overview/watch", READ, overview::watch)
            .about("The overview as server-sent events, also without a quorum: `overview` at first and after each change, and `tick` with the controller's clock (`now`), `applied` and `cut_off_ms` every second")
            .answers(200, "The stream."),
    ]
}

/// Single sign-on.
pub(super) fn single_sign_on() -> Vec<Route> {
    vec![
        get("/v1/login/oidc", OPEN, browser::offer)
            .about("Whether this controller offers single sign-on")
            .gives::<OidcOffer>(200, "It does.")
            .answers(204, "It does not."),
        post("/v1/login/oidc", OPEN, browser::begin)
            .about("Begin a browser's single sign-on login. The answer sets a cookie that the next step needs")
            .gives::<OidcBegun>(200, "Where the browser goes next.")
            .problems(&[400, 403, 404, 503]),
        get(CALLBACK, OPEN, files::page)
            .about("The web console, as the redirect URI of the identity provider")
            .answers(200, "The page.")
            .answers(304, "It has not changed."),
        post("/v1/login/oidc/finish", OPEN, browser::finish)
            .about("Finish a browser's single sign-on login. The answer gives a session, as that of POST /v1/login does")
            .takes::<OidcCodeBody>()
            .gives::<Whoami>(200, "Who is logged in.")
            .problems(&[400, 401, 403, 404, 429, 503]),
        post("/v1/login/device", OPEN, device::begin)
            .about("Begin a single sign-on login by the device flow")
            .gives::<DeviceLogin>(200, "The codes.")
            .problems(&[401, 403, 404, 429, 503]),
        post("/v1/login/device/finish", OPEN, device::finish)
            .about("Poll for the end of a device flow, at any controller")
            .takes::<DeviceLoginBody>()
            .gives::<DeviceLoginState>(200, "The ticket, or that the person has not finished.")
            .problems(&[400, 401, 403, 404, 429, 503]),
        post("/v1/login/passes", READ, passes::create)
            .about("Create passes, each of which carries this session to one controller, once")
            .gives::<Passes>(200, "By the name of the controller.")
            .problems(&[422]),
        post("/v1/login/passes/redeem", OPEN, passes::redeem)
            .about("Log in with a pass. The answer gives a session, as that of POST /v1/login does")
            .takes::<PassBody>()
            .gives::<Whoami>(200, "Who is logged in.")
            .problems(&[400, 401, 403, 404, 429, 503]),
        post("/v1/logout/everywhere", READ, oidc::end_own_logins)
            .about("End all single sign-on logins of the caller, who may log in again")
            .done()
            .problems(&[409, 422, 504]),
    ]
}

/// Controllers and gateways.
pub(super) fn members() -> Vec<Route> {
    vec![
        get("/v1/members", READ, read::members)
            .about("The controllers of the cluster")
            .gives::<Vec<MemberStatus>>(200, "The controllers."),
        get("/v1/members/changes", READ, member::changes)
            .about("The replacement of a controller that is under way, and the controllers that have left")
            .gives::<MemberChanges>(200, "The replacements."),
        post("/v1/members/changes", ADMIN, member::replace)
            .about("Replace a controller. The replacement goes on by itself once the new controller runs")
            .takes::<ReplaceBody>()
            .answers(204, LOGGED)
            .problems(&[409, 412, 504]),
        post("/v1/members/changes/promote", ADMIN, member::promote)
            .about("Give the new controller its vote as soon as it has the log")
            .may_take::<ReasonBody>()
            .answers(204, LOGGED)
            .problems(COMMAND),
        post("/v1/members/changes/cancel", ADMIN, member::cancel)
            .about("Cancel the replacement, unless the new controller votes already")
            .may_take::<ReasonBody>()
            .answers(204, LOGGED)
            .problems(COMMAND),
        post("/v1/members/move", ADMIN, member::relocate)
            .about("Give a controller other addresses")
            .takes::<MoveBody>()
            .answers(204, LOGGED)
            .problems(&[409, 412, 504]),
        get("/v1/certificates", READ, parties::list)
            .about("The authorities and certificates of all parties at this controller")
            .gives::<PartiesBody>(200, "The parties that this controller knows."),
        get("/v1/gateways", READ, read::gateways)
            .about("The gateways that have reported")
            .gives::<Vec<GatewayStatus>>(200, "The gateways."),
        put("/v1/gateways/{name}", REPORT, command::report)
            .about("A gateway reports which routes it follows")
            .takes::<ReportBody>()
            .done(),
        put("/v1/gateways/{name}/names", REPORT, relayed::names)
            .about("A gateway relays the routes of the DNS names to a controller that may have lost the quorum")
            .takes::<NamesBody>()
            .gives::<NamesWanted>(200, "Whether the controller needs the whole table."),
        put("/v1/gateways/{name}/paths", REPORT, paths::report)
            .about("A gateway or a driver's target reports whether it reaches each plane")
            .takes::<CarrierReport>()
            .gives::<CarrierChecks>(200, "The checks that it is to run."),
        post("/v1/gateways/{name}/remove", OPERATE, command::remove_gateway)
            .about("Remove a gateway that no longer exists")
            .takes::<ReasonBody>()
            .done()
            .problems(COMMAND),
        post("/v1/hints", REPORT, command::hint)
            .about("A gateway reports that a plane fails")
            .takes::<HintBody>()
            .done(),
    ]
}

/// Alarms, routes, events and the audit log.
pub(super) fn records() -> Vec<Route> {
    vec![
        get("/v1/alarms", READ, alarm::alarms)
            .about("The open alarms, oldest first")
            .gives::<Vec<AlarmStatus>>(200, "The alarms."),
        post("/v1/alarms/{id}/ack", OPERATE, alarm::acknowledge)
            .about("Acknowledge an alarm. This also resets a used-up budget, and lets an unstable plane count as stable")
            .may_take::<ReasonBody>()
            .done()
            .problems(COMMAND),
        get("/v1/receivers", READ, receivers::list)
            .about("The receivers of alarms, and whether each controller has what it needs to reach them")
            .gives::<Vec<ReceiverStatus>>(200, "The receivers."),
        post("/v1/receivers/{name}/test", OPERATE, receivers::test)
            .about("Send a test alarm and its end from this controller")
            .gives::<ReceiverTest>(200, "Whether the receiver accepted them."),
        get("/v1/explain/{group}", READ, read::explain)
            .about("Why a group is where it is; `last` is the group of the newest switchover")
            .gives::<Explanation>(200, "The explanation."),
        get("/v1/routes", FOLLOW, read::routes)
            .about("The route table")
            .gives::<RouteTable>(200, "The table."),
        get("/v1/watch", FOLLOW, watch::watch)
            .about("The route table and its changes as server-sent events")
            .answers(200, "Events `table` and `route`."),
        get("/v1/events", READ, events::list)
            .about("The newest events; `since` gives those after an event")
            .gives::<EventsBody>(200, "The events."),
        get("/v1/events/watch", READ, events::watch)
            .about("The events as a server-sent stream. Last-Event-ID (or `since`) continues after an event, at any controller; an event that has not happened yet is refused")
            .answers(200, "Events named after their kinds, and `gap`."),
        get("/v1/audit", READ, audit::page)
            .about("The audit log of this controller from an entry on, chained by hashes")
            .gives::<AuditPage>(200, "Lines of the audit log."),
        get("/v1/audit/head", READ, audit::head)
            .about("The newest entry of the audit log and its hash")
            .gives::<AuditHead>(200, "The head."),
    ]
}

/// The configuration, tokens, backups and upgrades.
pub(super) fn settings() -> Vec<Route> {
    vec![
        get("/v1/config", READ, config::in_force)
            .about("The configuration in force; its number is the ETag")
            .gives::<ConfigBody>(200, "The configuration."),
        put("/v1/config", ADMIN, config::put)
            .dry_run_for(&[Viewer, Proposer, Operator])
            .dry_run_up_to(CONFIG_DIFF_BYTES)
            .about("Replace the configuration that If-Match names, or show what would change")
            .takes::<ConfigWish>()
            .gives::<Configured>(
                200,
                "The configuration is in force; for a dry run, what would change.",
            )
            .problems(&[409, 412, 428, 504]),
        get("/v1/config/{version}", READ, config::kept)
            .about("A configuration that is kept")
            .gives::<ConfigBody>(200, "The configuration."),
        get("/v1/tokens", ADMIN, token::list)
            .about("The tokens that the cluster stores, without their secrets")
            .gives::<Tokens>(200, "By name."),
        post("/v1/tokens", ADMIN, token::create)
            .about("Create a token; only its hash is sent")
            .takes::<NewToken>()
            .done()
            .problems(&[404, 409, 504]),
        delete("/v1/tokens/{name}", ADMIN, token::revoke)
            .about("Revoke a token, and every other credential of that name. For the name of a single sign-on login, end the person's logins so far")
            .done()
            .problems(COMMAND),
        delete("/v1/certificates/{name}", ADMIN, token::revoke_certificates)
            .about("Revoke the client certificates with a name, and every other credential of that name")
            .done()
            .problems(COMMAND),
        get("/v1/backup", ADMIN, lifecycle::backup)
            .about("A backup of the cluster's state, with the hashes of its tokens")
            .answers(200, "The backup file, as application/octet-stream."),
        get("/v1/upgrade", READ, lifecycle::upgrade)
            .about("The ruleset in force, and the newest one of each controller")
            .gives::<UpgradeStatus>(200, "Where an upgrade stands."),
        post("/v1/upgrade/finish", ADMIN, lifecycle::finish)
            .about("Put a newer ruleset in force; after that, no older version can run")
            .takes::<FinishBody>()
            .answers(204, "It is in force.")
            .problems(&[404, 409, 504]),
    ]
}
