//! Finds the resource that tells whether a request was executed, after its response was missing or
//! invalid.

use axum::http::Method;
use biplane_model::Address;

use super::PreparedRequest;
use super::error::ApiError;

/// Returns the path that tells the outcome of a request to `path`.
pub(super) fn settled_by(path: &str) -> String {
    let parts: Vec<&str> = path.trim_start_matches('/').split('/').collect();
    match parts[..] {
        ["v1", "groups", group, "switch"] => format!("/v1/groups/{group}"),
        ["v1", "asks", ask, _] => format!("/v1/asks/{ask}"),
        ["v1", list @ ("config" | "tokens" | "alarms"), ..] => format!("/v1/{list}"),
        ["v1", "certificates", _] => "/v1/tokens".to_owned(),
        _ => "/v1/status".to_owned(),
    }
}

/// Returns the error for an unusable response: a bad response for a read, an unknown outcome for a
/// write.
pub(super) fn unusable(order: &PreparedRequest, controller: Address, why: String) -> ApiError {
    if order.method == Method::GET {
        return ApiError::BadAnswer { controller, why };
    }
    let why = format!("{controller} sent an invalid answer: {why}");
    ApiError::UnknownOutcome { why, settle: settled_by(order.path.path()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn write_paths_map_to_resource_that_tells_outcome() {
        for (asked, expected) in [
            ("/v1/groups/shop/switch", "/v1/groups/shop"),
            ("/v1/groups/shop/freeze", "/v1/status"),
            ("/v1/freeze", "/v1/status"),
            ("/v1/planes/east/drain", "/v1/status"),
            ("/v1/asks/q7-0/approve", "/v1/asks/q7-0"),
            ("/v1/alarms/a1-0/ack", "/v1/alarms"),
            ("/v1/tokens", "/v1/tokens"),
            ("/v1/tokens/night", "/v1/tokens"),
            ("/v1/config", "/v1/config"),
        ] {
            assert_eq!(settled_by(asked), expected);
        }
    }
}
