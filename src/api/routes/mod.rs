//! The table of all API routes. The router, the role check, `docs/reference/roles.md` and the
//! OpenAPI document are built from it.

mod cluster;
mod traffic;

use std::sync::LazyLock;

use biplane_model::AccessRole::{self, Admin, Gateway, Operator, Proposer, Viewer};
use cluster::{members, process, records, settings, single_sign_on};
use traffic::{drills, groups, leases, shifts, switchovers};

use super::route::Route;

/// Every route, in the order of `docs/reference/roles.md`.
pub static ROUTES: LazyLock<Vec<Route>> = LazyLock::new(|| {
    let parts = [
        process,
        single_sign_on,
        groups,
        members,
        leases,
        switchovers,
        drills,
        shifts,
        records,
        settings,
    ];
    parts.iter().flat_map(|part| part()).collect()
});

const OPEN: &[AccessRole] = &[];
const READ: &[AccessRole] = &[Viewer, Proposer, Operator, Admin];
const FOLLOW: &[AccessRole] = &[Viewer, Proposer, Gateway, Operator, Admin];
const REPORT: &[AccessRole] = &[Gateway, Admin];
const PROPOSE: &[AccessRole] = &[Proposer, Operator, Admin];
const OPERATE: &[AccessRole] = &[Operator, Admin];
const ADMIN: &[AccessRole] = &[Admin];

/// The error statuses of a command: the current state may forbid it, and its outcome may be
/// unknown.
const COMMAND: &[u16] = &[409, 504];
