//! Creates, uses and revokes a token, and checks that the nodes refuse it afterwards.

use std::thread::sleep;
use std::time::{Duration, Instant};

use biplane_api::client::ApiError;
use biplane_harness::cluster::NODES;
use biplane_model::AccessRole;

use super::api::{Api, Tls};

/// Maximum time for a node that is in contact with the majority to learn of a revocation.
const HEARD_WITHIN: Duration = Duration::from_millis(1_500);
const WATCHED_FOR: Duration = Duration::from_millis(2_500);

/// The outcome of a revocation.
#[derive(Debug, Default)]
pub(crate) struct Revoked {
    /// The token's name and secret, if the revocation was acknowledged.
    pub(crate) token: Option<(String, String)>,
    /// Whether a node accepted the token before the revocation, and a node refused it afterwards.
    pub(crate) seen: bool,
    pub(crate) faults: Vec<String>,
}

/// Creates, uses and revokes a token through any node that responds.
pub(crate) fn run(name: &str, tls: &Tls, admin: &str) -> Revoked {
    let mut revoked = Revoked::default();
    let admins: Vec<Api> = (0..NODES.len()).map(|node| Api::new(node, tls, admin)).collect();
    let Some((name, token)) = make(name, &admins) else { return revoked };
    let users: Vec<Api> = (0..NODES.len()).map(|node| Api::new(node, tls, &token)).collect();
    let mut let_in = false;
    let began = Instant::now();
    while !let_in && began.elapsed() < WATCHED_FOR {
        let_in = users.iter().any(|user| user.get("/v1/planes").is_ok());
    }
    let acknowledged = (0..4).any(|_| {
        admins.iter().any(|admin| admin.revoke_token(&name).is_ok()) || {
            sleep(Duration::from_millis(200));
            false
        }
    });
    if !acknowledged {
        return revoked;
    }
    let since = Instant::now();
    let mut late = [0; NODES.len()];
    let mut refused = false;
    while since.elapsed() < WATCHED_FOR {
        for (node, user) in users.iter().enumerate() {
            let asked = since.elapsed();
            match user.get("/v1/planes") {
                // A read succeeds only if a majority confirms it, so this node should know of the
                // revocation. Tolerate one late success: the node may have authenticated the
                // request while partitioned, and responded after the partition healed.
                Ok(_) if asked > HEARD_WITHIN => {
                    late[node] += 1;
                    if late[node] > 1 {
                        revoked.faults.push(format!(
                            "node {node} lets {name} in {} ms after its revocation was acknowledged",
                            asked.as_millis()
                        ));
                    }
                }
                Err(error) if is_refusal(&error) => refused = true,
                Ok(_) | Err(_) => {}
            }
        }
        sleep(Duration::from_millis(100));
    }
    revoked.seen = let_in && refused;
    revoked.token = Some((name, token));
    revoked
}

/// Returns whether the token was refused, either as invalid (401) or because of too many failed
/// attempts (429). A valid token is accepted even during that rate limit.
pub(crate) fn is_refusal(error: &ApiError) -> bool {
    matches!(error, ApiError::Problem(problem) if matches!(problem.status, 401 | 429))
}

/// Creates a viewer token and returns its name and secret. Names must be unique and a failed
/// attempt may have taken effect, so each attempt uses a new name.
fn make(name: &str, admins: &[Api]) -> Option<(String, String)> {
    (0..4).find_map(|again| {
        admins.iter().enumerate().find_map(|(node, admin)| {
            let name = format!("{name}-{again}-{node}");
            let token = admin.make_token(&name, AccessRole::Viewer).ok()?;
            Some((name, token))
        })
    })
}
