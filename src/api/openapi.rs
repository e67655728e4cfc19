//! Writes `docs/reference/openapi.json` from the routes, and checks that the committed file is
//! current.

use biplane_kernel::controller::GroupPage;
use schemars::generate::{SchemaGenerator, SchemaSettings};
use serde_json::{Map, Value, json};

use super::chart::ChartQuery;
use super::events::EventFilter;
use super::listing::{Newest, Parameters as _};
use super::problem::Problem;
use super::route::Route;
use super::routes::ROUTES;

/// Builds the OpenAPI document.
pub(super) fn document() -> Value {
    let settings = SchemaSettings::draft2020_12().with(|settings| {
        settings.definitions_path = "/components/schemas".into();
        settings.meta_schema = None;
    });
    let mut generator = settings.into_generator();
    let mut paths = Map::new();
    for row in ROUTES.iter() {
        let entry = paths.entry(row.path).or_insert_with(|| json!({}));
        entry[row.method.to_lowercase()] = operation(row, &mut generator);
    }
    let problem = generator.subschema_for::<Problem>();
    let answer = |status: u16| {
        let content = json!({ "application/problem+json": { "schema": problem } });
        json!({ "description": problem_word(status), "content": content })
    };
    let responses: Map<String, Value> =
        PROBLEMS.iter().map(|(status, _)| (format!("problem-{status}"), answer(*status))).collect();
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Biplane admin API",
            "version": "1",
            "summary": "Failover between two service planes",
            "license": { "name": "Apache-2.0", "identifier": "Apache-2.0" },
        },
        "paths": paths,
        "components": {
            "schemas": generator.take_definitions(true),
            "responses": responses,
            "securitySchemes": {
                "token": { "type": "http", "scheme": "bearer" },
                "certificate": { "type": "mutualTLS" },
                "cookie": { "type": "apiKey", "in": "cookie", "name": "__Host-biplane-7400" },
                "key": { "type": "apiKey", "in": "header", "name": "Biplane-Session-Key" },
            },
        },
        "security": [{ "token": [] }, { "certificate": [] }, { "cookie": [], "key": [] }],
    })
}

/// The description of each error status.
const PROBLEMS: &[(u16, &str)] = &[
    (400, "The request is malformed."),
    (401, "Authentication required."),
    (403, "Permission denied."),
    (404, "Not found."),
    (405, "Method not allowed."),
    (408, "The body took too long to arrive."),
    (409, "The current state does not allow this."),
    (412, "The epoch or the configuration is no longer current."),
    (413, "The body is too large."),
    (415, "The body is not JSON."),
    (422, "The body is invalid."),
    (428, "The request needs an If-Match header."),
    (429, "Too many failed logins."),
    (500, "Internal error."),
    (503, "This controller cannot answer now; another may."),
    (504, "The outcome is unknown; `settle` names the URL that tells it."),
];

fn problem_word(status: u16) -> &'static str {
    PROBLEMS.iter().find(|(known, _)| *known == status).map_or("A problem.", |(_, word)| word)
}

fn operation(row: &Route, generator: &mut SchemaGenerator) -> Value {
    let mut answers = Map::new();
    for (status, meaning, body) in &row.answers {
        let mut answer = json!({ "description": meaning });
        if let Some(body) = body {
            let schema = (body.schema)(generator);
            answer["content"] = json!({ "application/json": { "schema": schema } });
        } else if let Some(kind) = plain_kind(row.path).filter(|_| *status == 200) {
            let shape = if kind == "application/json" { "object" } else { "string" };
            answer["content"] = json!({ kind: { "schema": { "type": shape } } });
        }
        answers.insert(status.to_string(), answer);
    }
    for status in problems(row) {
        let reference = json!({ "$ref": format!("#/components/responses/problem-{status}") });
        answers.insert(status.to_string(), reference);
    }
    let mut operation = json!({
        "summary": row.summary,
        "operationId": operation_id(row),
        "responses": answers,
    });
    let parameters = parameters(row);
    if !parameters.is_empty() {
        operation["parameters"] = Value::Array(parameters);
    }
    if let Some((shape, required)) = row.body {
        let schema = (shape.schema)(generator);
        let content = json!({ "application/json": { "schema": schema } });
        operation["requestBody"] = json!({ "required": required, "content": content });
    }
    if row.roles.is_empty() {
        operation["security"] = json!([]);
    } else {
        let roles: Vec<&str> = row.roles.iter().map(|role| role.as_str()).collect();
        operation["x-roles"] = json!(roles);
    }
    if !row.dry_run.is_empty() {
        operation["x-dry-run-roles"] = json!(row.dry_run);
    }
    operation
}

fn plain_kind(path: &str) -> Option<&'static str> {
    match path {
        "/healthz" | "/readyz" | "/metrics" => Some("text/plain"),
        "/v1/watch" | "/v1/events/watch" | "/v1/overview/watch" => Some("text/event-stream"),
        "/" | "/login/callback" => Some("text/html"),
        "/console/{file}" => Some("*/*"),
        "/v1/openapi.json" => Some("application/json"),
        _ => None,
    }
}

/// Returns the operation id, such as `getGroupsName` for `GET /v1/groups/{name}`.
fn operation_id(row: &Route) -> String {
    let words =
        row.path.split(['/', '{', '}', '.', '-']).filter(|word| !word.is_empty() && *word != "v1");
    let mut id = row.method.to_lowercase() + if row.path == "/" { "Console" } else { "" };
    for word in words {
        let (first, rest) = word.split_at(1);
        id.push_str(&first.to_uppercase());
        id.push_str(rest);
    }
    id
}

/// Returns the error statuses that a route can return, sorted.
fn problems(row: &Route) -> Vec<u16> {
    let mut problems = row.problems.to_vec();
    if row.path == "/readyz" {
        problems.push(503);
    }
    if !row.roles.is_empty() {
        problems.extend([400, 401, 403, 429, 500, 503]);
    }
    if row.path.contains('{') {
        problems.extend([400, 404]);
    }
    if row.path.ends_with("{id}") || row.path.ends_with("{group}") {
        problems.push(404);
    }
    if row.problems.contains(&504) {
        problems.push(422);
    }
    if row.body.is_some() {
        problems.extend([408, 413, 415, 422]);
    }
    problems.sort_unstable();
    problems.dedup();
    problems
}

fn parameters(row: &Route) -> Vec<Value> {
    let mut parameters = Vec::new();
    for part in row.path.split('/') {
        if let Some(name) = part.strip_prefix('{').and_then(|part| part.strip_suffix('}')) {
            let schema = json!({ "type": "string", "minLength": 1 });
            parameters
                .push(json!({ "name": name, "in": "path", "required": true, "schema": schema }));
        }
    }
    let mut header = |name: &str, what: &str, pattern: &str| {
        let schema = json!({ "type": "string", "pattern": pattern });
        let header = json!({ "name": name, "in": "header", "description": what, "schema": schema });
        parameters.push(header);
    };
    let switches = row.path.ends_with("/switch");
    if row.problems.contains(&412) {
        let epoch = r#"^("[0-9]{1,9}\.[0-9]{1,18}"|\*)$"#;
        let pattern = if switches { epoch } else { r#"^"[0-9]{1,18}"$"# };
        header("If-Match", "The ETag of the resource to change, in quotes", pattern);
    }
    if row.problems.contains(&504) && !row.path.ends_with("/renew") {
        let what = "1 to 128 visible ASCII characters. A request with the key of an accepted one gets the same answer, and changes nothing";
        header("Idempotency-Key", what, "^[!-~]{1,128}$");
    }
    let reads = row.method == "GET" && !row.roles.is_empty();
    if row.path == "/v1/audit" {
        let schema = json!({ "type": "integer", "minimum": 0, "default": 0 });
        let what = "The first entry to return";
        parameters
            .push(json!({ "name": "from", "in": "query", "description": what, "schema": schema }));
    } else if reads
        && !row.path.ends_with("/watch")
        && !matches!(row.path, "/v1/whoami" | "/v1/openapi.json")
    {
        let schema = json!({ "type": "boolean", "default": false });
        let what =
            "Answer from this controller's own state, which may be old, without asking the others";
        parameters
            .push(json!({ "name": "stale", "in": "query", "description": what, "schema": schema }));
    }
    let selecting = match (row.method, row.path) {
        ("GET", "/v1/events") => EventFilter::ALL,
        ("GET", "/v1/events/watch") => &EventFilter::ALL[..1],
        ("GET", "/v1/switchovers" | "/v1/outages" | "/v1/drills" | "/v1/shifts") => Newest::ALL,
        ("GET", "/v1/overview") => GroupPage::ALL,
        ("GET", "/v1/groups/{name}/chart") => ChartQuery::ALL,
        _ => &[],
    };
    parameters.extend(selecting.iter().map(|(name, schema, what)| {
        let schema: Value = serde_json::from_str(schema).expect("a test renders the document");
        json!({ "name": name, "in": "query", "description": what, "schema": schema })
    }));
    parameters
}

/// Returns the document as it is served and committed.
fn text() -> String {
    let mut text = serde_json::to_string_pretty(&document()).expect("a JSON value renders");
    text.push('\n');
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_route_has_summary_and_response() {
        for route in ROUTES.iter() {
            assert!(!route.summary.is_empty() && !route.answers.is_empty(), "{route:?}");
        }
    }

    #[test]
    fn committed_openapi_document_is_current() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/openapi.json");
        if std::env::var_os("REWRITE").is_some() {
            std::fs::write(path, text()).expect("docs/reference can be written");
        }
        assert_eq!(std::fs::read_to_string(path).expect("the document"), text());
    }

    #[test]
    fn every_schema_reference_resolves() {
        fn references(value: &Value, found: &mut Vec<String>) {
            match value {
                Value::Object(map) => {
                    found.extend(map.get("$ref").and_then(Value::as_str).map(str::to_owned));
                    map.values().for_each(|value| references(value, found));
                }
                Value::Array(list) => list.iter().for_each(|value| references(value, found)),
                _ => {}
            }
        }
        let document = document();
        let mut found = Vec::new();
        references(&document, &mut found);
        assert!(found.len() > 100, "{}", found.len());
        for reference in found {
            let pointer = reference.strip_prefix('#').expect("within the document");
            assert!(document.pointer(pointer).is_some(), "{reference}");
        }
    }
}
