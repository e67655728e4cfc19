//! Tests every kind of health check, with its defaults and limits. The expected errors are in
//! `tests/data/config/cluster-checks.txt`.

use biplane_model::{
    BasicAuth, Decimal, DnsProbe, DnsType, ExecProbe, FieldValue, GrpcProbe, HttpProbe, ProbeKind,
    PrometheusProbe, RequestFields, TlsProbe,
};

use super::*;

/// Parses the example with its `port` check replaced by `lines`.
fn read(lines: &str) -> Result<ProbeKind, String> {
    let port = "[services.web.checks.port]\nkind = \"tcp\"\n";
    let cluster = check(&edited(port, &format!("[services.web.checks.port]\n{lines}\n")))?.cluster;
    let check = &cluster.services["web"].checks["port"];
    let target = check.targets.values().next().ok_or("no target")?;
    assert_eq!(target.endpoint.to_string(), "192.0.2.20:443");
    Ok(target.kind.clone())
}

fn decimal(text: &str) -> Option<Decimal> {
    Some(Decimal::try_from(text.to_owned()).unwrap())
}

#[test]
fn each_kind_is_read_with_its_defaults() {
    let tls = TlsProbe { tls_verify: true, days: 14, ..TlsProbe::default() };
    assert_eq!(read("kind = \"tls\""), Ok(ProbeKind::Tls(tls)));
    let dns = DnsProbe {
        name: "www.shop.example".to_owned(),
        record: DnsType::A,
        contains: String::new(),
    };
    let lines = "kind = \"dns\"\nname = \"WWW.shop.example.\"";
    assert_eq!(read(lines), Ok(ProbeKind::Dns(dns)));
    assert_eq!(read("kind = \"grpc\""), Ok(ProbeKind::Grpc(GrpcProbe::default())));
    let prometheus = PrometheusProbe {
        query: "up".to_owned(),
        above: decimal("0"),
        below: None,
        path: "/api/v1/query".to_owned(),
        ..PrometheusProbe::default()
    };
    let lines = "kind = \"prometheus\"\nquery = \"up\"\nabove = 0";
    assert_eq!(read(lines), Ok(ProbeKind::Prometheus(prometheus)));
    let exec = ExecProbe { program: "/c/lag".to_owned(), args: Vec::new() };
    assert_eq!(read("kind = \"exec\"\nprogram = \"/c/lag\""), Ok(ProbeKind::Exec(exec)));
}

#[test]
fn each_kind_is_read_with_all_its_keys() {
    let lines = "kind = \"tls\"\nhost = \"192.0.2.1\"\ntls_verify = false\ndays = 0";
    let tls = TlsProbe { host: "192.0.2.1".to_owned(), ..TlsProbe::default() };
    assert_eq!(read(lines), Ok(ProbeKind::Tls(tls)));
    let lines =
        "kind = \"dns\"\nname = \"a.example\"\ntype = \"aaaa\"\ncontains = \"2001:DB8:0::1\"";
    let dns = DnsProbe {
        name: "a.example".to_owned(),
        record: DnsType::Aaaa,
        contains: "2001:db8::1".to_owned(),
    };
    assert_eq!(read(lines), Ok(ProbeKind::Dns(dns)));
    let lines = "kind = \"grpc\"\nservice = \"a.B\"\nhost = \"b\"\ntls = true";
    let grpc = GrpcProbe {
        service: "a.B".to_owned(),
        host: "b".to_owned(),
        tls: true,
        tls_verify: true,
        ..GrpcProbe::default()
    };
    assert_eq!(read(lines), Ok(ProbeKind::Grpc(grpc)));
    let lines = "kind = \"prometheus\"\nquery = \"a > b\"\nabove = -1_000.50\nbelow = +7\n\
                 path = \"/p/api/v1/query\"\nhost = \"m\"\ntls = true\ntls_verify = false";
    let prometheus = PrometheusProbe {
        query: "a > b".to_owned(),
        above: decimal("-1000.5"),
        below: decimal("7"),
        path: "/p/api/v1/query".to_owned(),
        host: "m".to_owned(),
        tls: true,
        ..PrometheusProbe::default()
    };
    assert_eq!(read(lines), Ok(ProbeKind::Prometheus(prometheus)));
    let lines = "kind = \"exec\"\nprogram = \"/c/lag\"\nargs = [\"--max\", \"\"]";
    let args = vec!["--max".to_owned(), String::new()];
    let exec = ExecProbe { program: "/c/lag".to_owned(), args };
    assert_eq!(read(lines), Ok(ProbeKind::Exec(exec)));
}

#[test]
fn check_limits_are_exact() {
    let text = |length: u64| "x".repeat(usize::try_from(length).unwrap());
    let args = |count: u64| {
        let list: Vec<&str> = (0..count).map(|_| "\"x\"").collect();
        format!("kind = \"exec\"\nprogram = \"/c/lag\"\nargs = [{}]", list.join(","))
    };
    let most = limits::CHECK_TEXT.max;
    let query = |length| format!("kind = \"prometheus\"\nabove = 1\nquery = \"{}\"", text(length));
    let program = |length| format!("kind = \"exec\"\nprogram = \"/{}\"", text(length));
    let arg = |length| format!("{}\nargs = [\"{}\"]", program(1), text(length));
    let service = |length| format!("kind = \"grpc\"\nservice = \"{}\"", text(length));
    let days = |days: u64| format!("kind = \"tls\"\ndays = {days}");
    let cases = [
        (query(most), query(most + 1), "has 4097 bytes; the limit is 4096"),
        (program(most - 1), program(most), "has 4097 bytes; the limit is 4096"),
        (arg(most), arg(most + 1), "is longer than 4096 bytes"),
        (service(most), service(most + 1), "has 4097 bytes; the limit is 4096"),
        (args(64), args(65), "has 65 arguments; the limit is 64"),
        (days(3650), days(3651), "3651 is out of range"),
    ];
    for (within, beyond, words) in cases {
        read(&within).unwrap();
        let shown = read(&beyond).unwrap_err();
        assert!(shown.contains(words), "{shown}");
    }
}

#[test]
fn guide_has_a_valid_example_of_each_kind() {
    let guide = include_str!("../../../docs/guides/health-checks.md");
    let mut seen = Vec::new();
    for block in guide.split("```toml\n").skip(1) {
        let (lines, _) = block.split_once("```").unwrap();
        let port = "[services.web.checks.port]\nkind = \"tcp\"\n";
        let text = edited(port, &format!("[services.web.checks.port]\n{lines}\n"));
        // The longest interval in the guide needs a longer `question_window`.
        let text = text.replacen("question_window = \"6s\"", "question_window = \"5m\"", 1);
        let cluster = check(&text).unwrap_or_else(|faults| panic!("{faults}")).cluster;
        let check = &cluster.services["web"].checks["port"];
        seen.extend(check.targets.values().next().map(|target| target.kind.word()));
    }
    assert_eq!(seen, ["tcp", "http", "tls", "dns", "grpc", "prometheus", "exec"]);
}

fn http(lines: &str) -> HttpProbe {
    match read(&format!("kind = \"http\"\n{lines}")) {
        Ok(ProbeKind::Http(http)) => http,
        other => panic!("{other:?}"),
    }
}

#[test]
fn statuses_accept_lists_ranges_and_classes() {
    for (written, ranges) in [
        ("204", &[(204, 204)][..]),
        ("\"200,204,401\"", &[(200, 200), (204, 204), (401, 401)]),
        ("[200, 204, 401]", &[(200, 200), (204, 204), (401, 401)]),
        ("\"2xx\"", &[(200, 299)]),
        ("\"200-299, 401\"", &[(200, 299), (401, 401)]),
        ("[\"3XX\", 200, \"201-299\"]", &[(200, 399)]),
    ] {
        let http = http(&format!("status = {written}"));
        let found: Vec<_> = std::iter::once(http.status).chain(http.also).collect();
        assert_eq!(found, ranges, "{written}");
    }
    for bad in ["\"\"", "[]", "\"2x\"", "\"6xx\"", "\"200,\"", "\"299-200\"", "[200, 99]", "true"] {
        let shown = read(&format!("kind = \"http\"\nstatus = {bad}")).unwrap_err();
        assert!(shown.contains(".status`: "), "{bad}: {shown}");
    }
}

#[test]
fn keep_alive_needs_http_1() {
    assert_eq!(http("keep_alive = true\nhttp2 = false").http2, Some(false));
    assert_eq!(http("keep_alive = true").http2, None);
    let shown = read("kind = \"http\"\nkeep_alive = true\nhttp2 = true").unwrap_err();
    assert!(shown.contains("works only with HTTP/1.1"), "{shown}");
    assert!(read("kind = \"tcp\"\nkeep_alive = true").unwrap_err().contains("keep_alive"));
}

#[test]
fn headers_may_come_from_files_and_secrets_must() {
    let lines = "headers = { X-Tenant = \"shop\", Authorization = { file = \"/s/token\", prefix = \"Bearer \" } }\n\
                 http2 = true\ntls = true\nca = \"/etc/ca.pem\"";
    let sent = http(lines);
    let token = FieldValue::File { file: "/s/token".to_owned(), prefix: "Bearer ".to_owned() };
    let headers = [
        ("authorization".to_owned(), token),
        ("x-tenant".to_owned(), FieldValue::Text("shop".to_owned())),
    ];
    let fields = RequestFields { headers: headers.into(), basic_auth: None };
    assert_eq!(sent.fields.as_deref(), Some(&fields));
    assert_eq!((sent.http2, sent.ca.as_str()), (Some(true), "/etc/ca.pem"));
    let auth = http("basic_auth = { user = \"probe\", password = { file = \"/s/password\" } }");
    let basic = BasicAuth { user: "probe".to_owned(), password_file: "/s/password".to_owned() };
    assert_eq!(auth.fields.unwrap().basic_auth, Some(basic));
    let file = "write { file = \"/etc/biplane/secrets/NAME\" }";
    let twice = "headers = { authorization = { file = \"/s/t\" } }\n\
                 basic_auth = { user = \"a\", password = { file = \"/s/p\" } }";
    let pem = "tls = true\nca = \"-----BEGIN CERTIFICATE-----\\nYWJj\\n-----END CERTIFICATE-----\"";
    let shown = read(&format!("kind = \"http\"\n{pem}")).unwrap_err();
    assert!(shown.contains("holds no certificate that can be read"), "{shown}");
    let pem = "tls = true\nca = \"-----BEGIN PRIVATE KEY-----\"";
    for (lines, words) in [
        ("headers = { authorization = \"Bearer x\" }", file),
        ("headers = { X-Api-Key = \"x\" }", file),
        ("headers = { host = \"x\" }", "write host = "),
        ("headers = { connection = \"x\" }", "is set by the check itself"),
        ("headers = { \"a b\" = \"x\" }", "is not a header's name"),
        ("basic_auth = { user = \"a\", password = \"b\" }", "is a secret"),
        ("basic_auth = \"a:b\"", "needs a user and a password file"),
        (twice, "sets the same header"),
        ("ca = \"/ca.pem\"", "write tls = true"),
        ("tls = true\nca = \"ca.pem\"", "is not an absolute path"),
        (pem, "contains a private key"),
    ] {
        let shown = read(&format!("kind = \"http\"\n{lines}")).unwrap_err();
        assert!(shown.contains(words), "{lines}: {shown}");
    }
}

#[test]
fn paths_and_hosts_are_encoded_and_invalid_ones_rejected() {
    assert_eq!(http("path = \"/störung?a=<b>\"").path, "/st%C3%B6rung?a=%3Cb%3E");
    assert_eq!(http("host = \"bücher.example\"").host, "xn--bcher-kva.example");
    for (lines, words) in [
        ("path = \"/a b\"", "contain no spaces"),
        ("path = \"/a#b\"", "contains a #"),
        ("host = \"https://www.shop.example\"", "it is a URL"),
    ] {
        let shown = read(&format!("kind = \"http\"\n{lines}")).unwrap_err();
        assert!(shown.contains(words), "{lines}: {shown}");
    }
}

#[test]
fn public_endpoint_may_have_its_own_check() {
    let door = "public_endpoint = \"203.0.113.80:443\"";
    let with = |table: &str| check(&edited(door, &format!("public_endpoint = {table}")));
    let at = "endpoint = \"203.0.113.80:443\"";
    let route = with(&format!("{{ {at} }}")).unwrap().cluster.routes["web"].clone();
    assert_eq!(route.front_door.unwrap().to_string(), "203.0.113.80:443");
    assert_eq!(route.door_check, None);
    let own = format!("{{ {at}, kind = \"tls\", host = \"www.shop.example\", timeout = \"2s\" }}");
    let own = with(&own).unwrap().cluster.routes["web"].door_check.clone().unwrap();
    assert_eq!((own.kind.word(), own.timeout), ("tls", Duration::from_secs(2)));
    for (table, words) in [
        ("{ kind = \"tcp\" }".to_owned(), "public_endpoint.endpoint`: is missing"),
        (format!("{{ {at}, host = \"www.shop.example\" }}"), "public_endpoint.kind`: is missing"),
        (
            format!("{{ {at}, kind = \"exec\", program = \"/c/x\" }}"),
            "cannot test a public endpoint",
        ),
        (
            format!("{{ {at}, kind = \"tcp\", timeout = \"1m\" }}"),
            "1m is longer than the time in which a switchover is verified",
        ),
    ] {
        let shown = with(&table).unwrap_err();
        assert!(shown.contains(words), "{table}: {shown}");
    }
}

#[test]
fn ineffective_key_is_reported_but_the_file_still_parses() {
    let page = "tls = true\ntls_verify = true";
    assert_eq!(check(EXAMPLE).unwrap().idle, None);
    for lines in ["tls_verify = true", "tls = false\ntls_verify = false"] {
        let idle = check(&edited(page, lines)).unwrap().idle.expect("it is told").to_string();
        let words =
            "`services.web.checks.page.tls_verify`: does nothing: this check does not use TLS";
        assert!(idle.contains(words), "{idle}");
    }
    let body = "body_contains = \"ok\"          # in the first 64 KiB";
    let header = "header = { name = \"x-plane\" }";
    for (from, to, words) in [
        ("status = \"200-299\"", "status = 100", "no final response has such a status"),
        ("status = \"200-299\"", "status = 204", "a response with this `status` has no body"),
        (
            body,
            &format!("body_contains = \"{}\"", "x".repeat(70_000)),
            "longer than the part of a body that is read",
        ),
        (header, "header = { name = \"x\", value = \"a \" }", "cannot begin or end with a space"),
    ] {
        let idle = check(&edited(from, to)).unwrap().idle.expect(words).to_string();
        assert!(idle.contains(words), "{idle}");
    }
}

#[test]
fn headers_certificates_and_directories_of_secrets_have_limits() {
    let headers = |count: usize| {
        let all: Vec<String> = (0..count).map(|n| format!("x-{n} = \"y\"")).collect();
        format!("kind = \"http\"\nheaders = {{ {} }}", all.join(", "))
    };
    read(&headers(32)).unwrap();
    let shown = read(&headers(33)).unwrap_err();
    assert!(shown.contains("has 33 headers; the limit is 32"), "{shown}");
    let pair = rcgen::KeyPair::generate().unwrap();
    let wanted = rcgen::CertificateParams::new(vec!["shop.test".to_owned()]).unwrap();
    let pem = wanted.self_signed(&pair).unwrap().pem();
    let ca = |bytes: u64| {
        let more = usize::try_from(bytes).unwrap() - pem.len();
        format!("kind = \"tls\"\nca = '''{}{pem}'''", "#".repeat(more - 1) + "\n")
    };
    read(&ca(limits::CA_TEXT.max)).unwrap();
    let shown = read(&ca(limits::CA_TEXT.max + 1)).unwrap_err();
    assert!(shown.contains("has 65537 bytes; the limit is 65536"), "{shown}");
}
