//! Who may ask what: a row for each route and method. What has no row is refused to everybody.

use axum::http::Method;

use crate::kernel::domain::AccessRole::{self, Admin, Gateway, Operator, Proposer, Viewer};

/// One way to ask.
#[derive(Clone, Copy, Debug)]
pub struct RouteRow {
    /// The method; `GET` stands for `HEAD` too.
    pub method: &'static str,
    /// The path, as the router knows it.
    pub path: &'static str,
    /// Who may; nobody needs a token where this is empty.
    pub roles: &'static [AccessRole],
    /// Who else may, but only with `"dry_run": true` in the body.
    pub dry_run: &'static [AccessRole],
}

const OPEN: &[AccessRole] = &[];
const READ: &[AccessRole] = &[Viewer, Proposer, Operator, Admin];
const FOLLOW: &[AccessRole] = &[Viewer, Proposer, Gateway, Operator, Admin];
const TELL: &[AccessRole] = &[Gateway, Admin];
const PROPOSE: &[AccessRole] = &[Proposer, Operator, Admin];
const OPERATE: &[AccessRole] = &[Operator, Admin];
const ADMIN: &[AccessRole] = &[Admin];

const fn row(method: &'static str, path: &'static str, roles: &'static [AccessRole]) -> RouteRow {
    RouteRow { method, path, roles, dry_run: &[] }
}

impl RouteRow {
    /// Only for dry runs that start no program, write no entry and hold up no other request.
    const fn dry_run_for(self, dry_run: &'static [AccessRole]) -> Self {
        Self { dry_run, ..self }
    }
}

/// The whole API. The page `docs/reference/roles.md` is made from it.
pub const ROUTES: &[RouteRow] = &[
    row("GET", "/healthz", OPEN),
    row("GET", "/readyz", OPEN),
    row("GET", "/metrics", OPEN),
    row("GET", "/", OPEN),
    row("GET", "/console/{file}", OPEN),
    row("GET", "/v1/login", OPEN),
    row("POST", "/v1/login", OPEN),
    row("POST", "/v1/login/links", READ),
    row("POST", "/v1/logout", OPEN),
    row("GET", "/v1/whoami", FOLLOW),
    row("GET", "/v1/overview", READ),
    row("GET", "/v1/overview/watch", READ),
    row("GET", "/v1/openapi.json", FOLLOW),
    row("GET", "/v1/status", READ),
    row("GET", "/v1/groups", READ),
    row("GET", "/v1/groups/{name}", READ),
    row("POST", "/v1/groups/{name}/switch", OPERATE).dry_run_for(&[Viewer, Proposer]),
    row("POST", "/v1/groups/{name}/propose", PROPOSE).dry_run_for(&[Viewer]),
    row("POST", "/v1/groups/{name}/certify-fenced", OPERATE),
    row("POST", "/v1/groups/{name}/freeze", OPERATE),
    row("POST", "/v1/freeze", OPERATE),
    row("GET", "/v1/services", READ),
    row("GET", "/v1/services/{name}", READ),
    row("GET", "/v1/planes", READ),
    row("POST", "/v1/planes/{name}/drain", OPERATE),
    row("GET", "/v1/members", READ),
    row("GET", "/v1/members/changes", READ),
    row("POST", "/v1/members/changes", ADMIN),
    row("POST", "/v1/members/changes/promote", ADMIN),
    row("POST", "/v1/members/changes/cancel", ADMIN),
    row("POST", "/v1/members/move", ADMIN),
    row("GET", "/v1/certificates", READ),
    row("GET", "/v1/gateways", READ),
    row("PUT", "/v1/gateways/{name}", TELL),
    row("PUT", "/v1/gateways/{name}/names", TELL),
    row("POST", "/v1/gateways/{name}/remove", OPERATE),
    row("POST", "/v1/hints", TELL),
    row("PUT", "/v1/holders/{name}/register", TELL),
    row("PUT", "/v1/holders/{name}/renew", TELL),
    row("PUT", "/v1/holders/{name}/started", TELL),
    row("PUT", "/v1/holders/{name}/return", TELL),
    row("POST", "/v1/holders/{name}/remove", OPERATE),
    row("GET", "/v1/months", READ),
    row("GET", "/v1/comparison", READ),
    row("GET", "/v1/comparison/{name}", READ),
    row("GET", "/v1/switchovers", READ),
    row("GET", "/v1/switchovers/{id}", READ),
    row("POST", "/v1/switchovers/{id}/retry", OPERATE),
    row("POST", "/v1/switchovers/{id}/skip", OPERATE),
    row("POST", "/v1/switchovers/{id}/abort", OPERATE),
    row("POST", "/v1/switchovers/{id}/pause", OPERATE),
    row("POST", "/v1/switchovers/{id}/resume", OPERATE),
    row("GET", "/v1/asks", READ),
    row("GET", "/v1/asks/{id}", READ),
    row("POST", "/v1/asks/{id}/approve", OPERATE),
    row("POST", "/v1/asks/{id}/deny", OPERATE),
    row("GET", "/v1/drills", READ),
    row("POST", "/v1/drills", OPERATE).dry_run_for(&[Viewer, Proposer]),
    row("GET", "/v1/drills/{id}", READ),
    row("POST", "/v1/drills/{id}/abort", OPERATE),
    row("POST", "/v1/planes/{name}/evacuate", OPERATE).dry_run_for(&[Viewer, Proposer]),
    row("GET", "/v1/evacuations", READ),
    row("POST", "/v1/evacuations/abort", OPERATE),
    row("GET", "/v1/evacuations/{id}", READ),
    row("GET", "/v1/shifts", READ),
    row("POST", "/v1/shifts", OPERATE).dry_run_for(&[Viewer, Proposer]),
    row("GET", "/v1/shifts/{id}", READ),
    row("POST", "/v1/shifts/{id}/pause", OPERATE),
    row("POST", "/v1/shifts/{id}/resume", OPERATE),
    row("POST", "/v1/shifts/{id}/skip", OPERATE),
    row("POST", "/v1/shifts/{id}/abort", OPERATE),
    row("GET", "/v1/alarms", READ),
    row("POST", "/v1/alarms/{id}/ack", OPERATE),
    row("GET", "/v1/explain/{group}", READ),
    row("GET", "/v1/routes", FOLLOW),
    row("GET", "/v1/watch", FOLLOW),
    row("GET", "/v1/events", READ),
    row("GET", "/v1/events/watch", READ),
    row("GET", "/v1/audit", READ),
    row("GET", "/v1/audit/head", READ),
    row("GET", "/v1/config", READ),
    row("PUT", "/v1/config", ADMIN),
    row("GET", "/v1/config/{version}", READ),
    row("GET", "/v1/tokens", ADMIN),
    row("POST", "/v1/tokens", ADMIN),
    row("DELETE", "/v1/tokens/{name}", ADMIN),
    row("GET", "/v1/backup", ADMIN),
    row("GET", "/v1/upgrade", READ),
    row("POST", "/v1/upgrade/finish", ADMIN),
];

/// The row for a request that the router has matched.
pub(super) fn row_of(method: &Method, path: &str) -> Option<&'static RouteRow> {
    let method = if *method == Method::HEAD { "GET" } else { method.as_str() };
    ROUTES.iter().find(|row| row.path == path && row.method == method)
}

/// Whether the table has the path, by whatever method.
pub(super) fn knows(path: &str) -> bool {
    ROUTES.iter().any(|row| row.path == path)
}

/// Whether a route is open to everybody.
pub(super) fn is_open(path: &str) -> bool {
    ROUTES.iter().any(|row| row.path == path && row.roles.is_empty())
}

/// The table as a page.
pub fn page() -> String {
    let mut page = String::from(
        "# Roles\n\nThis page is generated from the routes of the API. A token that is limited to groups can switch and freeze only these\n\
         groups. It cannot freeze all groups or exclude a plane. It can read everything that its role may read.\n\
         *Dry run* means only with `\"dry_run\": true` in the body.\n\n| method | path |",
    );
    for role in AccessRole::ALL {
        page.push_str(&format!(" {role} |"));
    }
    page.push_str(&format!("\n|---|---|{}\n", "---|".repeat(AccessRole::ALL.len())));
    for RouteRow { method, path, roles, dry_run } in ROUTES {
        page.push_str(&format!("| {method} | `{path}` |"));
        for role in AccessRole::ALL {
            let may = if roles.is_empty() {
                "open"
            } else if roles.contains(&role) {
                "yes"
            } else if dry_run.contains(&role) {
                "dry run"
            } else {
                "no"
            };
            page.push_str(&format!(" {may} |"));
        }
        page.push('\n');
    }
    page
}
