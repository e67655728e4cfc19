//! Tests the controllers' support for the console without a browser: serving a company's own
//! certificate, and idempotency keys.

use biplane_net::identity::api_client_tls;
use serde_json::{Value, json};

use super::{admin, run};
use crate::hostile::wire::{connect_tls, exchange};
use crate::process::until;
use crate::world::{LIMIT, World};

const NAME: &str = "console.example.test";

/// Writes a new company CA and a certificate signed by it. The certificate also covers the
/// controller's own address and name.
fn company_certificate(world: &World) {
    let (authority, key) =
        (rcgen::KeyPair::generate().unwrap(), rcgen::KeyPair::generate().unwrap());
    let mut params = rcgen::CertificateParams::default();
    params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    params.distinguished_name.push(rcgen::DnType::CommonName, "company");
    let authority = rcgen::CertifiedIssuer::self_signed(params, authority).unwrap();
    let names = [NAME, "127.0.0.1", "a.world.biplane"].map(str::to_owned);
    let leaf = rcgen::CertificateParams::new(names).unwrap().signed_by(&key, &authority).unwrap();
    std::fs::write(world.file("company.crt"), authority.pem()).unwrap();
    std::fs::write(world.file("console.crt"), format!("\u{feff}{}", leaf.pem())).unwrap();
    std::fs::write(world.file("console.key"), key.serialize_pem()).unwrap();
}

/// Sends `request` to controller `node` as a client that trusts `ca` and connects to `name`.
/// Returns the response, which is empty if TLS fails.
fn ask(world: &World, node: usize, (ca, name): (&str, &str), request: &str) -> String {
    let tls = api_client_tls(&world.file(ca)).unwrap();
    let stream = connect_tls(world.api_address(node), &tls, name).unwrap();
    String::from_utf8_lossy(&exchange(stream, request.as_bytes())).into_owned()
}

#[test]
fn console_name_gets_company_certificate_and_commands_are_idempotent() {
    let world = World::steady_prepared(&[], |world| {
        company_certificate(world);
        let file = world.file("a/controller.toml");
        let table = "\n[console]\ncertificate = \"../console.crt\"\nkey = \"../console.key\"\n";
        std::fs::write(&file, std::fs::read_to_string(&file).unwrap() + table).unwrap();
    });
    let page = |ca, name| {
        let answer =
            ask(&world, 0, (ca, name), "GET / HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n");
        answer.contains("<title>Biplane</title>")
    };
    assert!(page("company.crt", NAME) && !page("ca.crt", NAME));
    for own in ["127.0.0.1", "a.world.biplane"] {
        assert!(
            page("ca.crt", own) && !page("company.crt", own),
            "{own} is left to the cluster's CA"
        );
    }
    company_certificate(&world);
    until(LIMIT, || if page("company.crt", NAME) { Ok(()) } else { Err("not reloaded".into()) });
    std::fs::write(world.file("console.key"), "").unwrap();
    let (_, output) =
        world.biplane(&["config", "check", world.file("a/controller.toml").to_str().unwrap()]);
    assert!(output.contains("console.key: holds no key: correct [console]"), "{output}");
    assert!(page("company.crt", NAME), "the old files stay in use");

    repeated_commands(&world);
}

fn repeated_commands(world: &World) {
    let send = |node, line: &str, key: &str, body: &Value| {
        let (body, token) = (body.to_string(), admin(world));
        let request = format!(
            "{line} HTTP/1.1\r\nhost: x\r\nconnection: close\r\nauthorization: Bearer {token}\r\nidempotency-key: {key}\r\n\
             if-match: \"1\"\r\ncontent-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        );
        until(LIMIT, || {
            let answer = ask(world, node, ("ca.crt", "127.0.0.1"), &request);
            let (head, body) = answer.split_once("\r\n\r\n").ok_or("no answer")?;
            let status = head[9..12].to_owned();
            if status.starts_with('5') { Err(answer) } else { Ok((status, body.to_owned())) }
        })
    };
    let text = std::fs::read_to_string(world.file("cluster.toml")).unwrap();
    let commands = [
        ("POST /v1/drills", json!({ "group": "shop", "kind": "dry-run" })),
        ("POST /v1/freeze", json!({ "on": true })),
        ("POST /v1/tokens", json!({ "name": "x", "role": "viewer", "hash": "0".repeat(64) })),
        ("PUT /v1/config", json!({ "text": text.replace("mode = \"auto\"", "mode = \"ask\"") })),
    ];
    let first = commands.each_ref().map(|(line, body)| send(0, line, &line[6..], body));
    assert!(first.iter().all(|(status, _)| status.starts_with('2')), "{first:?}");
    run(world, &["thaw", "--all"]);
    assert_eq!(commands.each_ref().map(|(line, body)| send(1, line, &line[6..], body)), first);
    assert_eq!(until(LIMIT, || world.api().get("/v1/groups/shop"))["frozen"], Value::Null);
    let (status, problem) = send(2, "POST /v1/freeze", "v1/drills", &json!({ "on": true }));
    assert_eq!(status, "422");
    assert!(problem.contains("the idempotency key was used for another request"), "{problem}");
}
