//! Kubernetes targets: an HTTPRoute, an EndpointSlice or a DNSEndpoint, changed by a JSON patch
//! (RFC 6902).
//!
//! The stamp is an annotation of the object. The write precondition is a `test` operation on that
//! annotation, so changes to the object's status do not delay a switchover.

use std::collections::BTreeMap;
use std::net::IpAddr;

use biplane_kernel::domain::PlaneName;
use serde_json::{Value, json};

use super::addresses::{Addresses, record_type};
use super::disk;
use super::http::{Http, host_of};
use super::interface::{Failure, Observed, Reply, Stamp, Target, Wanted};
use super::settings::{KubernetesObject, KubernetesSettings};

const ANNOTATION: &str = "biplane/epoch";
const POINTER: &str = "/metadata/annotations/biplane~1epoch";

/// A Kubernetes target.
#[derive(Debug)]
pub(super) struct Kubernetes {
    pub(super) settings: KubernetesSettings,
    pub(super) http: Http,
}

/// The changes that a route makes to an object.
#[derive(Debug, Default)]
struct Edit {
    /// Fields that must still have the value that was read, by JSON pointer.
    guards: Vec<(String, Value)>,
    /// Fields to set.
    values: Vec<(String, Value)>,
}

impl Kubernetes {
    async fn request(&self, method: &str, query: &str, body: String) -> Result<String, Failure> {
        let KubernetesSettings { url, token, namespace, name, object, .. } = &self.settings;
        let (api, plural) = match object {
            KubernetesObject::HttpRoute(_) => ("gateway.networking.k8s.io/v1", "httproutes"),
            KubernetesObject::EndpointSlice(_) => ("discovery.k8s.io/v1", "endpointslices"),
            KubernetesObject::DnsEndpoint(_) => ("externaldns.k8s.io/v1alpha1", "dnsendpoints"),
        };
        let base = url.path.trim_end_matches('/');
        let path = format!("{base}/apis/{api}/namespaces/{namespace}/{plural}/{name}{query}");
        let headers = [
            ("authorization", format!("Bearer {}", disk::read_setting(token, "token")?.trim())),
            ("accept", "application/json".to_owned()),
            ("content-type", "application/json-patch+json".to_owned()),
        ];
        let answer = self.http.send(url, (method, &path), &headers, body).await?;
        if answer.status.is_success() {
            return Ok(answer.body);
        }
        let status: Value = serde_json::from_str(&answer.body).unwrap_or_default();
        // A failed `test` has the same status as a wrong value, but names no field as its cause.
        if answer.status == 422 && status.pointer("/details/causes/0/field").is_none() {
            return Err(Failure::Newer);
        }
        let who = format!("{} for {plural}/{name} in {namespace}", host_of(url));
        Err(answer.failure(&who, status["message"].as_str().unwrap_or(&answer.body)))
    }

    fn edit(&self, object: &Value, wanted: &Wanted, plane: &PlaneName) -> Result<Edit, Failure> {
        match &self.settings.object {
            KubernetesObject::HttpRoute(backends) => weights(object, wanted, backends),
            KubernetesObject::EndpointSlice(addresses) => {
                endpoints(object, addresses, wanted, plane)
            }
            KubernetesObject::DnsEndpoint(records) => dns_records(object, records, wanted, plane),
        }
    }

    async fn patch(&self, object: &Value, wanted: &Wanted, query: &str) -> Result<(), Failure> {
        let Edit { mut guards, mut values } = self.edit(object, wanted, &wanted.plane)?;
        let guard =
            if object.pointer(POINTER).is_some() { POINTER } else { "/metadata/resourceVersion" };
        guards.push((guard.to_owned(), object.pointer(guard).cloned().unwrap_or_default()));
        let stamp = wanted.stamp().to_string();
        values.push(match object.pointer("/metadata/annotations") {
            Some(_) => (POINTER.to_owned(), stamp.into()),
            None => ("/metadata/annotations".to_owned(), json!({ ANNOTATION: stamp })),
        });
        let operation = |op| move |(path, value)| json!({ "op": op, "path": path, "value": value });
        let guards = guards.into_iter();
        let values = values.into_iter();
        let patch: Value =
            guards.map(operation("test")).chain(values.map(operation("add"))).collect();
        let query = format!("?fieldManager=biplane{query}");
        self.request("PATCH", &query, patch.to_string()).await.map(drop)
    }
}

impl Target for Kubernetes {
    fn observe<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, Observed> {
        Box::pin(async {
            let version = self.request("GET", "", String::new()).await?;
            let object = parse(&version)?;
            let stamp = object.pointer(POINTER).and_then(Value::as_str);
            let stamp = stamp.map(|text| Stamp::parse(text, "the annotation biplane/epoch"));
            let edit = self.edit(&object, wanted, &wanted.plane)?;
            let matches =
                edit.values.iter().all(|(path, value)| object.pointer(path) == Some(value));
            Ok(Observed { stamp: stamp.transpose()?, matches, version })
        })
    }

    fn apply<'a>(&'a self, wanted: &'a Wanted, expected: &'a Observed) -> Reply<'a, ()> {
        Box::pin(async { self.patch(&parse(&expected.version)?, wanted, "").await })
    }

    /// Sends the patch as a dry run, which goes through authorization and admission.
    fn check<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, ()> {
        Box::pin(async {
            let object = parse(&self.request("GET", "", String::new()).await?)?;
            for plane in wanted.weights.keys() {
                self.edit(&object, wanted, plane)?;
            }
            self.patch(&object, wanted, "&dryRun=All").await
        })
    }
}

fn parse(text: &str) -> Result<Value, Failure> {
    let object = serde_json::from_str(text).ok().filter(|it: &Value| it["metadata"].is_object());
    object.ok_or_else(|| {
        Failure::Invalid("the answer is no Kubernetes object: check `url`".to_owned())
    })
}

fn items(list: &Value) -> impl Iterator<Item = (usize, &Value)> {
    list.as_array().into_iter().flatten().enumerate()
}

/// Returns the edit that sets the weights of the planes' backends, in every rule that has them.
fn weights(
    object: &Value,
    wanted: &Wanted,
    backends: &BTreeMap<PlaneName, String>,
) -> Result<Edit, Failure> {
    let invalid = |text: String| Err(Failure::Invalid(text));
    if let Some(plane) = wanted.weights.keys().find(|plane| !backends.contains_key(*plane)) {
        return invalid(format!(
            "plane {plane} has no backend: add it to `backends` in driver.toml"
        ));
    }
    let mut edit = Edit::default();
    for (rule, content) in items(&object["spec"]["rules"]) {
        let mut missing = Vec::new();
        for (plane, weight) in &wanted.weights {
            let name = backends[plane].as_str();
            let before = edit.values.len();
            for (index, _) in items(&content["backendRefs"]).filter(|(_, it)| it["name"] == name) {
                let path = format!("/spec/rules/{rule}/backendRefs/{index}");
                edit.guards.push((format!("{path}/name"), name.into()));
                edit.values.push((format!("{path}/weight"), (*weight).into()));
            }
            missing.extend((edit.values.len() == before).then_some(name));
        }
        // A switchover would leave this rule with all weights at 0.
        if let Some(name) = missing.first().filter(|_| missing.len() < wanted.weights.len()) {
            return invalid(format!("rules[{rule}] has only one plane: add the backend {name}"));
        }
    }
    if edit.values.is_empty() {
        return invalid("no rule of the HTTPRoute has the `backends` of driver.toml".to_owned());
    }
    Ok(edit)
}

/// Returns the edit that replaces all endpoints of a slice. Its ports are unchanged.
fn endpoints(
    object: &Value,
    addresses: &Addresses,
    wanted: &Wanted,
    plane: &PlaneName,
) -> Result<Edit, Failure> {
    let family = |ip: &IpAddr| if ip.is_ipv4() { "IPv4" } else { "IPv6" };
    let fitting =
        addresses.of(wanted, plane)?.into_iter().filter(|ip| object["addressType"] == family(ip));
    let endpoint = |ip| json!({ "addresses": [ip], "conditions": { "ready": true } });
    let endpoints: Vec<Value> = fitting.map(endpoint).collect();
    if endpoints.is_empty() {
        return Err(Failure::Invalid(format!(
            "plane {plane} has no address of the slice's addressType: add one to `addresses`"
        )));
    }
    Ok(Edit { guards: Vec::new(), values: vec![("/endpoints".to_owned(), endpoints.into())] })
}

/// Returns the edit that replaces the address records of one name. Other records of the object are
/// unchanged.
fn dns_records(
    object: &Value,
    records: &Addresses,
    wanted: &Wanted,
    plane: &PlaneName,
) -> Result<Edit, Failure> {
    let addresses = records.of(wanted, plane)?;
    let own = |kind: &str| {
        let targets: Vec<_> = addresses.iter().filter(|ip| record_type(ip) == kind).collect();
        (!targets.is_empty()).then(|| {
            json!({
                "dnsName": records.name, "recordType": kind, "recordTTL": records.ttl, "targets": targets,
            })
        })
    };
    let (mut new, mut all) =
        (BTreeMap::from(["A", "AAAA"].map(|kind| (kind, own(kind)))), Vec::new());
    let old = &object["spec"]["endpoints"];
    for (_, record) in items(old) {
        let name = record["dnsName"].as_str().unwrap_or_default().trim_end_matches('.');
        let slot = record["recordType"].as_str().and_then(|kind| new.get_mut(kind));
        match slot.filter(|_| name.eq_ignore_ascii_case(&records.name)) {
            Some(slot) => all.extend(slot.take()),
            None => all.push(record.clone()),
        }
    }
    all.extend(new.into_values().flatten());
    let path = "/spec/endpoints".to_owned();
    let guards = Vec::from_iter(old.is_array().then(|| (path.clone(), old.clone())));
    let value = match object["spec"].is_object() {
        true => (path, all.into()),
        false => ("/spec".to_owned(), json!({ "endpoints": all })),
    };
    Ok(Edit { guards, values: vec![value] })
}

#[cfg(test)]
mod tests {
    use super::super::interface::tests::wanted;
    use super::*;

    #[test]
    fn edit_never_leaves_rule_or_slice_without_backend() {
        let route = wanted(1, "west", 0);
        let backends = route.weights.keys().map(|plane| (plane.clone(), format!("shop-{plane}")));
        let backends = backends.collect();
        let object = |rules: &[&[&str]]| {
            let refs =
                |names: &[&str]| names.iter().map(|it| json!({ "name": it })).collect::<Value>();
            let rules: Value =
                rules.iter().map(|names| json!({ "backendRefs": refs(names) })).collect();
            json!({ "spec": { "rules": rules } })
        };
        let edit = weights(&object(&[&["other"], &["shop-west", "shop-east"]]), &route, &backends);
        let path = |index| format!("/spec/rules/1/backendRefs/{index}/weight");
        assert_eq!(edit.unwrap().values, [(path(1), json!(0)), (path(0), json!(100))]);
        assert!(weights(&object(&[&["shop-east"]]), &route, &backends).is_err());
        assert!(weights(&object(&[&["other"]]), &route, &backends).is_err());
        let slice = json!({ "addressType": "IPv4" });
        assert!(endpoints(&slice, &Addresses::default(), &route, &route.plane).is_err());
    }

    #[test]
    fn dnsendpoint_edit_preserves_other_records_and_their_order() {
        let record = |name, kind| json!({ "dnsName": name, "recordType": kind, "targets": ["x"] });
        let old = [record("WWW.example.", "A"), record("www.example", "AAAA"), record("b", "A")];
        let records = Addresses { name: "www.example".to_owned(), ttl: 5, ..Addresses::default() };
        let route = wanted(1, "east", 0);
        let edit =
            dns_records(&json!({ "spec": { "endpoints": old } }), &records, &route, &route.plane);
        let new = &edit.unwrap().values[0].1;
        assert_eq!(
            (&new[0]["targets"], &new[1], &new[2]),
            (&json!(["192.0.2.20"]), &old[2], &Value::Null)
        );
    }
}
