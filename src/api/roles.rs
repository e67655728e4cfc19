//! Looks up the roles that may use an API route (a method and a path), in the table of all such
//! routes.

use axum::http::Method;
use biplane_model::AccessRole;

use super::route::Route;
use super::routes::ROUTES;

/// Returns the table entry for a request that the router has matched.
pub(super) fn row_of(method: &Method, path: &str) -> Option<&'static Route> {
    let method = if *method == Method::HEAD { "GET" } else { method.as_str() };
    ROUTES.iter().find(|row| row.path == path && row.method == method)
}

/// Returns whether a route needs no authentication.
pub(super) fn is_open(path: &str) -> bool {
    ROUTES.iter().any(|row| row.path == path && row.roles.is_empty())
}

/// Renders the roles of all routes as a Markdown page.
pub fn page() -> String {
    let mut page = String::from(
        "# Roles\n\nThis page is generated from the routes of the API. A token that is limited to groups or teams can read everything that\n\
         its role may read, and [act only on these groups](../guides/access-control.md#what-a-limit-covers).\n\
         *Dry run* means only with `\"dry_run\": true` in the body.\n\n| method | path |",
    );
    for role in AccessRole::ALL {
        page.push_str(&format!(" {role} |"));
    }
    page.push_str(&format!("\n|---|---|{}\n", "---|".repeat(AccessRole::ALL.len())));
    for Route { method, path, roles, dry_run, .. } in ROUTES.iter() {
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
