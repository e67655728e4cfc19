//! Kubernetes targets: an HTTPRoute, an EndpointSlice or a DNSEndpoint, changed by a JSON patch
//! (RFC 6902).
//!
//! The stamp is an annotation of the object. The write precondition is a `test` operation on that
//! annotation, so changes to the object's status do not delay a switchover.

use std::collections::BTreeMap;
use std::net::IpAddr;

use biplane_kernel::driver::{Failure, Observed, Stamp, Wanted, detail};
use biplane_model::PlaneName;
use hyper::Method;
use serde_json::{Value, json};

use super::addresses::{Addresses, Destination, plain};
use super::disk;
use super::http::{Call, Http};
use super::interface::{Reply, Target};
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
    async fn request(&self, method: Method, query: &str, body: String) -> Result<String, Failure> {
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
        let call = Call { method, target: &path, headers: &headers, body, secret: None };
        let answer = self.http.send(url, call).await?;
        if answer.status.is_success() {
            return Ok(answer.body);
        }
        let status: Value = serde_json::from_str(&answer.body).unwrap_or_default();
        if answer.status == 422 && is_failed_test(&status) {
            return Err(Failure::Newer);
        }
        let who = format!("{} for {plural}/{name} in {namespace}", url.authority());
        Err(answer.failure(&who, status["message"].as_str().unwrap_or(&answer.body)))
    }

    fn edit(&self, object: &Value, wanted: &Wanted) -> Result<Edit, Failure> {
        let plane = &wanted.plane;
        match &self.settings.object {
            KubernetesObject::HttpRoute(backends) => weights(object, wanted, backends),
            KubernetesObject::EndpointSlice(addresses) => {
                endpoints(object, addresses, wanted, plane)
            }
            KubernetesObject::DnsEndpoint(records) => dns_records(object, records, wanted, plane),
        }
    }

    async fn patch(&self, object: &Value, wanted: &Wanted, query: &str) -> Result<(), Failure> {
        let Edit { mut guards, mut values } = self.edit(object, wanted)?;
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
        self.request(Method::PATCH, &query, patch.to_string()).await.map(drop)
    }
}

impl Target for Kubernetes {
    fn observe<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, Observed> {
        Box::pin(async {
            let version = self.request(Method::GET, "", String::new()).await?;
            let object = parse(&version)?;
            let stamp = object.pointer(POINTER).and_then(Value::as_str);
            let stamp = stamp.map(|text| Stamp::parse(text, "the annotation biplane/epoch"));
            let edit = self.edit(&object, wanted)?;
            let matches =
                edit.values.iter().all(|(path, value)| object.pointer(path) == Some(value));
            Ok(Observed { stamp: stamp.transpose()?, matches, version, ..Observed::default() })
        })
    }

    fn apply<'a>(&'a self, wanted: &'a Wanted, expected: &'a Observed) -> Reply<'a, ()> {
        Box::pin(async { self.patch(&parse(&expected.version)?, wanted, "").await })
    }

    /// Sends each plane's patch as a dry run, which goes through authorization and admission.
    fn check<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, ()> {
        Box::pin(async {
            let object = parse(&self.request(Method::GET, "", String::new()).await?)?;
            for plane in wanted.weights.keys() {
                self.patch(&object, &wanted.switched_to(plane), "&dryRun=All").await?;
            }
            gateway_objection(&object).map_or(Ok(()), Err)
        })
    }
}

/// Returns whether a status 422 comes from a failed `test` operation. Validation and admission
/// policies use that status too, but give a cause. A webhook's refusal is named in the message.
fn is_failed_test(status: &Value) -> bool {
    let message = status["message"].as_str().unwrap_or_default();
    status.pointer("/details/causes/0").is_none() && !message.contains("admission webhook")
}

/// Returns what a gateway reports against an HTTPRoute, such as a missing Service or
/// ReferenceGrant. The API server accepts such a route, but its users get errors.
fn gateway_objection(object: &Value) -> Option<Failure> {
    // The status may still list a gateway that the route has left.
    let is_attached = |parent: &Value| {
        items(&object["spec"]["parentRefs"])
            .any(|(_, it)| it["name"] == parent["parentRef"]["name"])
    };
    let mut parents = items(&object["status"]["parents"]).filter(|(_, it)| is_attached(it));
    parents.find_map(|(_, parent)| {
        let (_, failed) = items(&parent["conditions"]).find(|(_, it)| {
            it["status"] == "False" && (it["type"] == "Accepted" || it["type"] == "ResolvedRefs")
        })?;
        let text = |value: &Value| detail(value.as_str().unwrap_or_default());
        Some(Failure::Invalid(format!(
            "gateway {} reports {} for the HTTPRoute: {}",
            text(&parent["parentRef"]["name"]),
            text(&failed["reason"]),
            text(&failed["message"])
        )))
    })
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
    // A backend written as `NAME` matches that name in every namespace, except where another
    // backend is written as `NAMESPACE/NAME`.
    let is_backend = |backend: &str, reference: &Value| {
        let name = reference["name"].as_str().unwrap_or_default();
        let namespace =
            reference.get("namespace").unwrap_or_else(|| &object["metadata"]["namespace"]);
        let full = format!("{}/{name}", namespace.as_str().unwrap_or_default());
        backend == full || (backend == name && !backends.values().any(|other| *other == full))
    };
    let mut edit = Edit::default();
    for (rule, content) in items(&object["spec"]["rules"]) {
        let mut missing = Vec::new();
        for (plane, weight) in &wanted.weights {
            let name = backends[plane].as_str();
            let before = edit.values.len();
            let own = items(&content["backendRefs"]).filter(|(_, it)| is_backend(name, it));
            for (index, reference) in own {
                let path = format!("/spec/rules/{rule}/backendRefs/{index}");
                for key in ["name", "namespace"] {
                    let guard = reference.get(key).map(|it| (format!("{path}/{key}"), it.clone()));
                    edit.guards.extend(guard);
                }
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

/// Returns the edit that replaces all endpoints of a slice. Its ports are unchanged, and so are
/// the other fields of an endpoint that stays.
fn endpoints(
    object: &Value,
    addresses: &Addresses,
    wanted: &Wanted,
    plane: &PlaneName,
) -> Result<Edit, Failure> {
    let family = |ip: &IpAddr| if ip.is_ipv4() { "IPv4" } else { "IPv6" };
    let Destination::Ips(ips) = addresses.of(wanted, plane)? else {
        return Err(Failure::Invalid(format!(
            "an EndpointSlice cannot hold a host name: give plane {plane} IP addresses"
        )));
    };
    let fitting = ips.into_iter().filter(|ip| object["addressType"] == family(ip));
    let endpoint = |ip: IpAddr| {
        let own = json!([ip]);
        let old = items(&object["endpoints"]).find(|(_, it)| it["addresses"] == own);
        let mut endpoint = old.map_or_else(|| json!({ "addresses": own }), |(_, it)| it.clone());
        if endpoint["conditions"]["ready"] != true {
            endpoint["conditions"] = json!({ "ready": true });
        }
        endpoint
    };
    let endpoints: Vec<Value> = fitting.map(endpoint).collect();
    if endpoints.is_empty() {
        return Err(Failure::Invalid(format!(
            "plane {plane} has no address of the slice's addressType: add one to `addresses`"
        )));
    }
    Ok(Edit { guards: Vec::new(), values: vec![("/endpoints".to_owned(), endpoints.into())] })
}

/// Returns the edit that sets the targets and the TTL of one name's A, AAAA and CNAME entries.
/// Their other fields, such as `providerSpecific`, and other records are unchanged.
fn dns_records(
    object: &Value,
    records: &Addresses,
    wanted: &Wanted,
    plane: &PlaneName,
) -> Result<Edit, Failure> {
    const KINDS: [&str; 3] = ["A", "AAAA", "CNAME"];
    let destination = records.of(wanted, plane)?;
    let old = &object["spec"]["endpoints"];
    let has_name =
        |record: &Value| plain(record["dnsName"].as_str().unwrap_or_default()) == records.name;
    let is_own =
        |record: &Value| has_name(record) && KINDS.iter().any(|it| record["recordType"] == *it);
    for (_, record) in items(old).filter(|(_, record)| has_name(record)) {
        let kind = record["recordType"].as_str().unwrap_or_default();
        if destination.is_cname() && !is_own(record) {
            return Err(records.cname_conflict(kind));
        }
        if let Some(host) = record["targets"][0].as_str()
            && kind == "CNAME"
            && object.pointer(POINTER).is_none()
        {
            records.check_takeover_of_cname(host)?;
        }
    }
    let mut all: Vec<Value> = items(old).map(|(_, record)| record.clone()).collect();
    // If the planes use different record types, the new entry inherits the old one's settings.
    let model = all.iter().find(|record| is_own(record)).cloned();
    let mut sets = destination.records();
    for kind in KINDS {
        let is_slot = |record: &Value| is_own(record) && record["recordType"] == kind;
        if all.iter().filter(|record| is_slot(record)).count() > 1 {
            return Err(Failure::Invalid(format!(
                "the DNSEndpoint has several {kind} entries for {}: leave only the driver's in it",
                records.name
            )));
        }
        let Some(targets) = sets.remove(kind) else {
            all.retain(|record| !is_slot(record));
            continue;
        };
        let index = all.iter().position(is_slot).unwrap_or_else(|| {
            all.push(model.clone().unwrap_or_else(|| json!({ "dnsName": records.name })));
            all.len() - 1
        });
        let record = &mut all[index];
        record["recordType"] = kind.into();
        record["recordTTL"] = records.ttl.into();
        record["targets"] = json!(targets);
    }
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

    #[test]
    fn dnsendpoint_keeps_provider_settings_also_in_another_address_family() {
        let settings = json!([{ "name": "cloudflare-proxied", "value": "true" }]);
        let old = json!({
            "dnsName": "www.example", "recordType": "A", "targets": ["192.0.2.9"],
            "setIdentifier": "shop", "providerSpecific": settings,
        });
        let records = Addresses { name: "www.example".to_owned(), ttl: 5, ..Addresses::default() };
        for (plane, kind, target) in [("east", "A", "192.0.2.20"), ("west", "AAAA", "2001:db8::20")]
        {
            let route = wanted(1, plane, 0);
            let edit = |all| {
                dns_records(
                    &json!({ "spec": { "endpoints": all } }),
                    &records,
                    &route,
                    &route.plane,
                )
            };
            let new = json!([{
                "dnsName": "www.example", "recordType": kind, "targets": [target], "recordTTL": 5,
                "setIdentifier": "shop", "providerSpecific": settings,
            }]);
            assert_eq!(edit(json!([old])).unwrap().values[0].1, new);
            assert!(edit(json!([old, old])).is_err());
        }
    }

    #[test]
    fn dnsendpoint_cname_spares_other_records_and_other_owners() {
        let route = wanted(1, "east", 0);
        let planes = [(route.plane.clone(), Destination::Cname("lb.example".to_owned()))].into();
        let records = Addresses { name: "www.example".to_owned(), ttl: 5, planes };
        let edit = |kind: &str, target: &str| {
            let old = json!({ "dnsName": "WWW.example.", "recordType": kind, "targets": [target] });
            let object = json!({ "spec": { "endpoints": [old] } });
            dns_records(&object, &records, &route, &route.plane).map_err(|it| it.to_string())
        };
        assert!(edit("CNAME", "LB.example.").is_ok());
        assert!(edit("CNAME", "cdn.example").unwrap_err().contains("a CNAME of cdn.example"));
        assert!(edit("MX", "10 mail.example").unwrap_err().contains("has MX records"));
    }

    #[test]
    fn endpoint_that_stays_keeps_its_fields() {
        let kept =
            json!([{ "addresses": ["192.0.2.20"], "conditions": { "ready": true }, "zone": "a" }]);
        let slice = json!({ "addressType": "IPv4", "endpoints": kept });
        let route = wanted(1, "east", 0);
        let edit = endpoints(&slice, &Addresses::default(), &route, &route.plane);
        assert_eq!(edit.unwrap().values[0].1, kept);
    }

    #[test]
    fn backends_of_one_name_are_told_apart_by_namespace() {
        let route = wanted(1, "west", 0);
        let refs = json!([{ "name": "web" }, { "name": "web", "namespace": "far" }]);
        let object = json!({ "metadata": { "namespace": "near" }, "spec": { "rules": [{ "backendRefs": refs }] } });
        for east in ["web", "near/web"] {
            let backends = route.weights.keys().cloned().zip([east, "far/web"].map(str::to_owned));
            let edit = weights(&object, &route, &backends.collect()).unwrap();
            let path = |index| format!("/spec/rules/0/backendRefs/{index}/weight");
            assert_eq!(edit.values, [(path(0), json!(0)), (path(1), json!(100))]);
        }
    }

    #[test]
    fn refusal_by_admission_is_not_a_lost_race() {
        assert!(is_failed_test(&json!({ "message": "the server rejected our request" })));
        assert!(!is_failed_test(&json!({ "details": { "causes": [{ "message": "no label" }] } })));
        assert!(!is_failed_test(
            &json!({ "message": "admission webhook \"a\" denied the request" })
        ));
    }

    #[test]
    fn unresolved_backend_fails_the_check_only_for_an_attached_gateway() {
        let condition =
            json!({ "type": "ResolvedRefs", "status": "False", "reason": "BackendNotFound" });
        let objection = |attached: &str| {
            gateway_objection(&json!({
                "spec": { "parentRefs": [{ "name": attached }] },
                "status": { "parents": [{ "parentRef": { "name": "edge" }, "conditions": [condition] }] },
            }))
        };
        assert!(objection("edge").unwrap().to_string().contains("BackendNotFound"));
        assert_eq!(objection("other"), None);
    }
}
