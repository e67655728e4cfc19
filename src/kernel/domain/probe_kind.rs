//! How a target is probed: what is asked, and what is demanded of the answer.

use serde::{Deserialize, Serialize};

use super::{Decimal, PlaneName, RequestFields};

/// The ruleset of which members know authorities, request fields, HTTP/2 and several statuses.
const FIELDS_SINCE: u32 = 8;

/// What an HTTP probe asks and demands.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct HttpProbe {
    /// Path and query, starting with `/`.
    pub path: String,
    /// The `Host` header; the endpoint's host when empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub host: String,
    /// Whether to speak TLS.
    #[serde(default)]
    pub tls: bool,
    /// With TLS: whether the certificate must be good for the host.
    #[serde(default)]
    pub tls_verify: bool,
    /// Lowest and highest status that pass.
    pub status: (u16, u16),
    /// A text that the first 64 KiB of the body must contain; none demanded when empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub body_contains: String,
    /// A header that must be there (lower case), with this value unless empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub header: Option<(String, String)>,
    /// Further ranges of statuses that pass.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also: Vec<(u16, u16)>,
    /// Whether to ask in HTTP/2 and nothing else, or in HTTP/1.1 and nothing else. When absent the server chooses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http2: Option<bool>,
    /// The only authorities that are trusted, as PEM, or the absolute path of a file with them that each node reads; those of
    /// the node's system when empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub ca: String,
    /// What is sent beside the question.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fields: Option<Box<RequestFields>>,
}

/// What a TLS probe demands of a certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TlsProbe {
    /// The server name that is asked for (RFC 6066, section 3); the endpoint's host when empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub host: String,
    /// Whether the certificate must be good for that name and come from an authority that the node trusts.
    #[serde(default)]
    pub tls_verify: bool,
    /// Whole days that the server's own certificate must still be good for; zero: it must not have expired.
    pub days: u32,
    /// The only authorities that are trusted, as PEM, or the absolute path of a file with them that each node reads; those of
    /// the node's system when empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub ca: String,
}

/// The types of record that a DNS probe asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum DnsType {
    /// IPv4 addresses.
    A,
    /// IPv6 addresses.
    Aaaa,
    /// Authorities that may sign for the name.
    Caa,
    /// The name that stands for this one.
    Cname,
    /// Mail servers.
    Mx,
    /// Name servers.
    Ns,
    /// The name of an address.
    Ptr,
    /// The head of a zone.
    Soa,
    /// Hosts and ports of a service.
    Srv,
    /// Texts.
    Txt,
}

impl DnsType {
    /// Every one with its name.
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

    /// Its name.
    pub const fn name(self) -> &'static str {
        Self::ALL[self as usize].0
    }
}

/// What a DNS probe asks and demands: NOERROR and a record of the type.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct DnsProbe {
    /// The name, lower case, without a trailing dot.
    pub name: String,
    /// The type.
    #[serde(rename = "type")]
    pub record: DnsType,
    /// What one of the records must be (addresses) or contain (others, as a zone file shows them); none
    /// demanded when empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub contains: String,
}

/// What a gRPC probe asks of the standard health service: SERVING is demanded.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct GrpcProbe {
    /// The service that is asked about; the server as a whole when empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub service: String,
    /// The authority of the request; the endpoint when empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub host: String,
    /// Whether to speak TLS.
    #[serde(default)]
    pub tls: bool,
    /// With TLS: whether the certificate must be good for the host.
    #[serde(default)]
    pub tls_verify: bool,
    /// The only authorities that are trusted, as PEM, or the absolute path of a file with them that each node reads; those of
    /// the node's system when empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub ca: String,
    /// What is sent beside the question.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fields: Option<Box<RequestFields>>,
}

/// What a Prometheus probe asks and demands of every sample of the answer, which must have one at least.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PrometheusProbe {
    /// In PromQL; gives a scalar or an instant vector.
    pub query: String,
    /// Each sample must be greater.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub above: Option<Decimal>,
    /// Each sample must be less. One of the two bounds is there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub below: Option<Decimal>,
    /// Of the API for instant queries, starting with `/`.
    pub path: String,
    /// The `Host` header; the endpoint's host when empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub host: String,
    /// Whether to speak TLS.
    #[serde(default)]
    pub tls: bool,
    /// With TLS: whether the certificate must be good for the host.
    #[serde(default)]
    pub tls_verify: bool,
    /// The only authorities that are trusted, as PEM, or the absolute path of a file with them that each node reads; those of
    /// the node's system when empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub ca: String,
    /// What is sent beside the question.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fields: Option<Box<RequestFields>>,
}

/// A program that a probe runs: exit status 0 is demanded.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ExecProbe {
    /// An absolute path. It runs only on nodes that allow its directory.
    pub program: String,
    /// What it is given, without its name; no shell reads it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub args: Vec<String>,
}

/// The kinds of probe.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ProbeKind {
    /// Connect, then close.
    Tcp,
    /// One HTTP GET on a fresh connection.
    Http(HttpProbe),
    /// One TLS handshake, and a look at the certificate.
    Tls(TlsProbe),
    /// One DNS question.
    Dns(DnsProbe),
    /// One call of `grpc.health.v1.Health/Check`.
    Grpc(GrpcProbe),
    /// One instant query of a Prometheus.
    Prometheus(PrometheusProbe),
    /// One run of a program.
    Exec(ExecProbe),
}

impl ProbeKind {
    /// Its word in cluster files and metrics.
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

    /// The check of one plane: `${plane}` in the expected body or header becomes the plane's name.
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

    /// Whether two checks expect different answers, so that passing one tells a plane from the other.
    pub fn expects_other_answer(&self, other: &Self) -> bool {
        let (Self::Http(one), Self::Http(other)) = (self, other) else { return false };
        one.body_contains != other.body_contains || one.header != other.header
    }

    /// The network round trips that one probe may need. TLS counts as two, as in TLS 1.2.
    pub const fn round_trips(&self) -> u32 {
        match self {
            Self::Tcp => 1,
            // A truncated DNS answer is requested again over TCP.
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

    /// Whether a probe begins with a TCP handshake of its own, which measures the round trip to the target.
    pub const fn connects(&self) -> bool {
        !matches!(self, Self::Dns(_) | Self::Exec(_))
    }

    /// The lowest ruleset whose members can read it in the log.
    pub fn needs_ruleset(&self) -> u32 {
        let with_more = match self {
            Self::Http(http) => !http.also.is_empty() || http.http2.is_some(),
            _ => false,
        };
        match self {
            _ if with_more || !self.ca().is_empty() || self.fields().is_some() => FIELDS_SINCE,
            Self::Tcp | Self::Http(_) => 1,
            Self::Tls(_) | Self::Dns(_) | Self::Grpc(_) | Self::Prometheus(_) | Self::Exec(_) => 3,
        }
    }

    /// The authorities that it trusts, as [`HttpProbe::ca`] has them; empty where it trusts those of the system, or needs none.
    pub fn ca(&self) -> &str {
        match self {
            Self::Http(http) => &http.ca,
            Self::Tls(tls) => &tls.ca,
            Self::Grpc(grpc) => &grpc.ca,
            Self::Prometheus(query) => &query.ca,
            Self::Tcp | Self::Dns(_) | Self::Exec(_) => "",
        }
    }

    /// What it sends beside its question.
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
    use crate::domain::{BasicAuth, FieldValue};

    #[test]
    fn kinds_are_written_as_committed() {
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
    fn what_an_older_member_does_not_know_is_absent_when_unused_and_needs_its_ruleset() {
        let plain = HttpProbe { path: "/".to_owned(), status: (200, 299), ..HttpProbe::default() };
        let json = r#"{"http":{"path":"/","tls":false,"tls_verify":false,"status":[200,299]}}"#;
        assert_eq!(serde_json::to_string(&ProbeKind::Http(plain.clone())).expect("writes"), json);
        assert_eq!(ProbeKind::Http(plain.clone()).needs_ruleset(), 1);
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
            assert_eq!(kind.needs_ruleset(), 8);
            let json = serde_json::to_string(&kind).expect("writes");
            assert_eq!(serde_json::from_str::<ProbeKind>(&json).expect("reads"), kind);
        }
    }

    #[test]
    fn types_have_their_own_names() {
        for (name, record) in DnsType::ALL {
            assert_eq!(record.name(), name);
            assert_eq!(serde_json::to_string(&record).expect("writes"), format!("\"{name}\""));
        }
    }
}
