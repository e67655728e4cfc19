//! The kinds of probe, each with its request and the response that it expects.

use serde::{Deserialize, Serialize};

use super::{Decimal, PlaneName, RequestFields};

/// The request and expected response of an HTTP probe.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct HttpProbe {
    /// Path and query, starting with `/`.
    pub path: String,
    /// The `Host` header. If empty, the endpoint's host is used.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub host: String,
    #[serde(default)]
    pub tls: bool,
    /// Whether the TLS certificate must be valid for the host.
    #[serde(default)]
    pub tls_verify: bool,
    /// The inclusive range of status codes that pass.
    pub status: (u16, u16),
    /// Text that the first 64 KiB of the body must contain. If empty, the body is not checked.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub body_contains: String,
    /// The lower-case name and the value of a required response header. An empty value matches any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub header: Option<(String, String)>,
    /// Additional ranges of status codes that pass.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also: Vec<(u16, u16)>,
    /// `Some(true)` forces HTTP/2 and `Some(false)` forces HTTP/1.1. With `None`, the server
    /// chooses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http2: Option<bool>,
    /// The only trusted CAs, as PEM or as the absolute path of a PEM file on each node. If empty,
    /// the node's system CAs are used.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub ca: String,
    /// Extra request headers and credentials.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fields: Option<Box<RequestFields>>,
}

/// The certificate requirements of a TLS probe.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TlsProbe {
    /// The SNI server name (RFC 6066, section 3). If empty, the endpoint's host is used.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub host: String,
    /// Whether the certificate must be valid for that name and issued by a trusted CA.
    #[serde(default)]
    pub tls_verify: bool,
    /// An alarm is raised this many days before the leaf certificate expires.
    pub days: u32,
    /// The only trusted CAs, as PEM or as the absolute path of a PEM file on each node. If empty,
    /// the node's system CAs are used.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub ca: String,
}

/// The record types that a DNS probe can query.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum DnsType {
    A,
    Aaaa,
    Caa,
    Cname,
    Mx,
    Ns,
    Ptr,
    Soa,
    Srv,
    Txt,
}

impl DnsType {
    /// All record types with their names, in declaration order.
    pub const ALL: [(&str, Self); 10] = [
        ("A", Self::A),
        ("AAAA", Self::Aaaa),
        ("CAA", Self::Caa),
        ("CNAME", Self::Cname),
        ("MX", Self::Mx),
        ("NS", Self::Ns),
        ("PTR", Self::Ptr),
        ("SOA", Self::Soa),
        ("SRV", Self::Srv),
        ("TXT", Self::Txt),
    ];

    pub const fn name(self) -> &'static str {
        Self::ALL[self as usize].0
    }
}

/// The query of a DNS probe. The probe requires NOERROR and a record of the queried type.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct DnsProbe {
    /// The name to query, in lower case and without a trailing dot.
    pub name: String,
    #[serde(rename = "type")]
    pub record: DnsType,
    /// Text that one record must equal (for addresses) or contain (for other types, in zone file
    /// format). If empty, any record passes.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub contains: String,
}

/// A probe of the standard gRPC health service. The probe requires the status SERVING.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct GrpcProbe {
    /// The service to check. If empty, the server as a whole is checked.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub service: String,
    /// The authority of the request. If empty, the endpoint is used.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub host: String,
    #[serde(default)]
    pub tls: bool,
    /// Whether the TLS certificate must be valid for the host.
    #[serde(default)]
    pub tls_verify: bool,
    /// The only trusted CAs, as PEM or as the absolute path of a PEM file on each node. If empty,
    /// the node's system CAs are used.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub ca: String,
    /// Extra request headers and credentials.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fields: Option<Box<RequestFields>>,
}

/// A Prometheus query. The result must have at least one sample, and every sample must be within
/// the bounds.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PrometheusProbe {
    /// A PromQL expression that yields a scalar or an instant vector.
    pub query: String,
    /// Exclusive lower bound for each sample.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub above: Option<Decimal>,
    /// Exclusive upper bound for each sample. At least one of the two bounds is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub below: Option<Decimal>,
    /// The path of the instant query API, starting with `/`.
    pub path: String,
    /// The `Host` header. If empty, the endpoint's host is used.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub host: String,
    #[serde(default)]
    pub tls: bool,
    /// Whether the TLS certificate must be valid for the host.
    #[serde(default)]
    pub tls_verify: bool,
    /// The only trusted CAs, as PEM or as the absolute path of a PEM file on each node. If empty,
    /// the node's system CAs are used.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub ca: String,
    /// Extra request headers and credentials.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fields: Option<Box<RequestFields>>,
}

/// A probe that runs a program and requires exit status 0.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ExecProbe {
    /// The absolute path of the program. It runs only on nodes that allow its directory.
    pub program: String,
    /// The arguments, without the program name. They do not pass through a shell.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub args: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ProbeKind {
    /// A TCP connection that is opened and closed.
    Tcp,
    /// One HTTP GET.
    Http(HttpProbe),
    /// One TLS handshake and a check of the certificate.
    Tls(TlsProbe),
    /// One DNS query.
    Dns(DnsProbe),
    /// One call of `grpc.health.v1.Health/Check`.
    Grpc(GrpcProbe),
    /// One Prometheus instant query.
    Prometheus(PrometheusProbe),
    /// One run of a program.
    Exec(ExecProbe),
}

impl ProbeKind {
    /// Returns the name of this kind in cluster files and metrics.
    pub const fn word(&self) -> &'static str {
        match self {
            Self::Tcp => "tcp",
            Self::Http(_) => "http",
            Self::Tls(_) => "tls",
            Self::Dns(_) => "dns",
            Self::Grpc(_) => "grpc",
            Self::Prometheus(_) => "prometheus",
            Self::Exec(_) => "exec",
        }
    }

    /// Returns a copy in which `${plane}` in the expected body or header is replaced by `plane`.
    #[must_use]
    pub fn for_plane(&self, plane: &PlaneName) -> Self {
        let mut kind = self.clone();
        if let Self::Http(http) = &mut kind {
            let value = http.header.as_mut().map(|(_, value)| value);
            for text in value.into_iter().chain([&mut http.body_contains]) {
                *text = text.replace("${plane}", plane.as_str());
            }
        }
        kind
    }

    /// Returns whether the two checks expect different responses, so that a pass identifies the
    /// plane.
    pub fn expects_other_answer(&self, other: &Self) -> bool {
        let (Self::Http(one), Self::Http(other)) = (self, other) else { return false };
        one.body_contains != other.body_contains || one.header != other.header
    }

    /// Returns the number of network round trips that one probe may need. TLS counts as two, as in
    /// TLS 1.2.
    pub const fn round_trips(&self) -> u32 {
        match self {
            Self::Tcp => 1,
            // A query whose DNS response is truncated is repeated over TCP.
            Self::Tls(_) | Self::Dns(_) => 3,
            Self::Http(HttpProbe { tls, .. })
            | Self::Grpc(GrpcProbe { tls, .. })
            | Self::Prometheus(PrometheusProbe { tls, .. }) => {
                if *tls {
                    4
                } else {
                    2
                }
            }
            // Enough for a database client that connects with TLS, logs in and runs a query.
            Self::Exec(_) => 8,
        }
    }

    /// Returns whether the probe starts with its own TCP handshake, which measures the round-trip
    /// time to the target.
    pub const fn connects(&self) -> bool {
        !matches!(self, Self::Dns(_) | Self::Exec(_))
    }

    /// Returns the trusted CAs in the format of [`HttpProbe::ca`]. Empty if the probe uses the
    /// system CAs or needs none.
    pub fn ca(&self) -> &str {
        match self {
            Self::Http(http) => &http.ca,
            Self::Tls(tls) => &tls.ca,
            Self::Grpc(grpc) => &grpc.ca,
            Self::Prometheus(query) => &query.ca,
            Self::Tcp | Self::Dns(_) | Self::Exec(_) => "",
        }
    }

    /// Returns the extra request headers and credentials, if any.
    pub fn fields(&self) -> Option<&RequestFields> {
        match self {
            Self::Http(http) => http.fields.as_deref(),
            Self::Grpc(grpc) => grpc.fields.as_deref(),
            Self::Prometheus(query) => query.fields.as_deref(),
            Self::Tcp | Self::Tls(_) | Self::Dns(_) | Self::Exec(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{BasicAuth, FieldValue};

    #[test]
    fn json_format_of_probe_kinds_is_stable() {
        let decimal = |text: &str| Decimal::try_from(text.to_owned()).ok();
        let dns = DnsProbe {
            name: "a.example".to_owned(),
            record: DnsType::Aaaa,
            contains: "2001:db8::1".to_owned(),
        };
        let query = PrometheusProbe {
            query: "up".to_owned(),
            above: decimal("0.50"),
            below: None,
            path: "/api/v1/query".to_owned(),
            ..PrometheusProbe::default()
        };
        let exec = ExecProbe { program: "/c/x".to_owned(), args: vec!["-v".to_owned()] };
        let grpc = GrpcProbe {
            service: "s".to_owned(),
            tls: true,
            tls_verify: true,
            ..GrpcProbe::default()
        };
        let kinds = [
            (ProbeKind::Tcp, r#""tcp""#),
            (
                ProbeKind::Tls(TlsProbe { tls_verify: true, days: 14, ..TlsProbe::default() }),
                r#"{"tls":{"tls_verify":true,"days":14}}"#,
            ),
            (
                ProbeKind::Dns(dns),
                r#"{"dns":{"name":"a.example","type":"AAAA","contains":"2001:db8::1"}}"#,
            ),
            (ProbeKind::Grpc(grpc), r#"{"grpc":{"service":"s","tls":true,"tls_verify":true}}"#),
            (
                ProbeKind::Prometheus(query),
                r#"{"prometheus":{"query":"up","above":"0.5","path":"/api/v1/query","tls":false,"tls_verify":false}}"#,
            ),
            (ProbeKind::Exec(exec), r#"{"exec":{"program":"/c/x","args":["-v"]}}"#),
        ];
        for (kind, json) in kinds {
            assert_eq!(serde_json::to_string(&kind).expect("writes"), json);
            assert_eq!(serde_json::from_str::<ProbeKind>(json).expect("reads"), kind);
            assert!(json.contains(&format!("\"{}\"", kind.word())), "{json}");
        }
    }

    #[test]
    fn newer_http_options_are_omitted_when_unset() {
        let plain = HttpProbe { path: "/".to_owned(), status: (200, 299), ..HttpProbe::default() };
        let json = r#"{"http":{"path":"/","tls":false,"tls_verify":false,"status":[200,299]}}"#;
        assert_eq!(serde_json::to_string(&ProbeKind::Http(plain.clone())).expect("writes"), json);
        let token = FieldValue::File { file: "/s/t".to_owned(), prefix: "Bearer ".to_owned() };
        let tenant = FieldValue::Text("shop".to_owned());
        let auth = BasicAuth { user: "probe".to_owned(), password_file: "/s/p".to_owned() };
        let fields = RequestFields {
            headers: [("authorization".to_owned(), token), ("x-tenant".to_owned(), tenant)].into(),
            basic_auth: Some(auth),
        };
        let files: Vec<&str> = fields.secret_files().collect();
        assert_eq!(files, ["/s/t", "/s/p"]);
        let json = r#"{"headers":{"authorization":{"file":"/s/t","prefix":"Bearer "},"x-tenant":"shop"},"basic_auth":{"user":"probe","password_file":"/s/p"}}"#;
        assert_eq!(serde_json::to_string(&fields).expect("writes"), json);
        assert_eq!(serde_json::from_str::<RequestFields>(json).expect("reads"), fields);
        for newer in [
            HttpProbe { also: vec![(401, 401)], ..plain.clone() },
            HttpProbe { http2: Some(false), ..plain.clone() },
            HttpProbe { ca: "/ca.pem".to_owned(), ..plain.clone() },
            HttpProbe { fields: Some(Box::new(fields)), ..plain },
        ] {
            let kind = ProbeKind::Http(newer);
            let json = serde_json::to_string(&kind).expect("writes");
            assert_eq!(serde_json::from_str::<ProbeKind>(&json).expect("reads"), kind);
        }
    }

    #[test]
    fn dns_type_names_match_their_json_form() {
        for (name, record) in DnsType::ALL {
            assert_eq!(record.name(), name);
            assert_eq!(serde_json::to_string(&record).expect("writes"), format!("\"{name}\""));
        }
    }
}
