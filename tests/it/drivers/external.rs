//! Test servers for the webhook target and the external-dns example program. Neither has a real
//! server to install, so `receivers.py` simulates both.

use std::path::Path;

use serde_json::{Value, json};

use super::server::{Daemon, LIMIT, Server, find, output, plane_in, run, shipped, write};
use crate::evidence::TestDir;
use crate::process::until;
use crate::room::in_own_namespaces;
use crate::world::{EAST, PLANES, WEST};

const SECRET: &str = "the secret of this test";
const HOSTS: [&str; 2] = ["127.0.0.11", "127.0.0.12"];

fn receiver(kind: &str, port: u16, dir: &str) -> String {
    format!("python3 {} {kind} {port} {dir}", shipped("tests/it/drivers/receivers.py"))
}

fn state(dir: &str) -> Value {
    serde_json::from_str(&std::fs::read_to_string(format!("{dir}/state")).unwrap()).unwrap()
}

fn listens(port: u16) -> Result<(), String> {
    std::net::TcpStream::connect(("127.0.0.1", port)).map(drop).map_err(|error| error.to_string())
}

/// Returns the settings of a target that runs an example program from `config/drivers`.
pub(super) fn example(name: &str, arguments: &str) -> String {
    let (python, program) = (find("python3").unwrap(), shipped(&format!("config/drivers/{name}")));
    // Prefer the system's Python, because a version manager's `python3` needs its own environment.
    let python =
        if Path::new("/usr/bin/python3").exists() { "/usr/bin/python3".into() } else { python };
    format!("kind = 'program'\nprogram = [{python:?}, '{program}', {arguments}]")
}

struct Webhook(String);

pub(super) fn webhook(path: &Path) -> Box<dyn Server> {
    write(path.join("state"), "{}");
    write(path.join("receiver.secret"), SECRET);
    let server = Webhook(path.display().to_string());
    server.authorize(true);
    Box::new(server)
}

impl Server for Webhook {
    fn command(&self) -> String {
        receiver("webhook", 8004, &self.0)
    }

    fn targets(&self) -> Vec<String> {
        vec![
            "kind = 'webhook'\nurl = 'http://127.0.0.1:8004/route?a=b'\nsecret = 'secret'"
                .to_owned(),
        ]
    }

    fn is_up(&self) -> Result<(), String> {
        listens(8004)
    }

    fn serves(&self) -> Result<usize, String> {
        let state = state(&self.0);
        PLANES
            .iter()
            .position(|plane| state["routes"][plane] == 100)
            .ok_or_else(|| state.to_string())
    }

    fn change(&self, plane: usize) {
        let mut state = state(&self.0);
        state["routes"] = json!({ PLANES[plane]: 100 });
        write(format!("{}/state", self.0), &state.to_string());
    }

    fn authorize(&self, allowed: bool) {
        write(
            format!("{}/secret", self.0),
            &format!("{SECRET}{}\n", if allowed { "" } else { "?" }),
        );
    }

    fn share(&self) -> Option<Result<u64, String>> {
        Some(state(&self.0)["routes"]["west"].as_u64().ok_or_else(String::new))
    }
}

struct ExternalDns(String);

pub(super) fn external_dns(path: &Path) -> Box<dyn Server> {
    let server = ExternalDns(path.display().to_string());
    server.change(EAST);
    server.authorize(true);
    Box::new(server)
}

impl Server for ExternalDns {
    fn command(&self) -> String {
        receiver("provider", 8005, &self.0)
    }

    fn targets(&self) -> Vec<String> {
        vec![
            example(
                "external-dns.py",
                "'--check-writes', 'http://127.0.0.1:8005', 'shop.example.com', '5'",
            ) + "\nepoch = 'disk'",
        ]
    }

    fn is_up(&self) -> Result<(), String> {
        listens(8005)
    }

    fn serves(&self) -> Result<usize, String> {
        let records = state(&self.0).to_string();
        assert!(records.contains("mail.example.com"), "another name was deleted: {records}");
        assert_eq!(
            records.matches("cloudflare-proxied").count(),
            2,
            "settings were lost: {records}"
        );
        plane_in(&records, HOSTS)
    }

    fn change(&self, plane: usize) {
        let record = |name, target| {
            json!({
                "dnsName": name, "recordType": "A", "recordTTL": 30, "targets": [target],
                "providerSpecific": [{ "name": "cloudflare-proxied", "value": "true" }],
            })
        };
        let records = json!([
            record("mail.example.com", "192.0.2.25"),
            record("shop.example.com", HOSTS[plane])
        ]);
        write(format!("{}/state", self.0), &records.to_string());
    }

    fn change_as_target(&self, plane: usize) {
        let call = json!({ "plane": "it", "upstream": { "it": format!("{}:80", HOSTS[plane]) } });
        let program = shipped("config/drivers/external-dns.py");
        run(&format!("echo '{call}' | {program} http://127.0.0.1:8005 shop.example.com 5 apply"));
    }

    fn authorize(&self, allowed: bool) {
        write(format!("{}/allowed", self.0), &allowed.to_string());
    }
}

#[test]
#[ignore = "needs namespaces and python3"]
fn external_dns_program_does_not_overtake_the_write_of_a_killed_call() {
    in_own_namespaces(|| {
        let dir = TestDir::new();
        let file = |name: &str| dir.path().join(name);
        let server = external_dns(dir.path());
        let _provider = Daemon::start(&server.command(), &file("log"));
        until(LIMIT, || server.is_up());
        let apply = |plane: usize| {
            let call =
                json!({ "plane": "it", "upstream": { "it": format!("{}:80", HOSTS[plane]) } });
            write(file("call"), &call.to_string());
            let program = shipped("config/drivers/external-dns.py");
            format!("{program} http://127.0.0.1:8005 shop.example.com 5 apply <{:?}", file("call"))
        };
        write(file("hold"), "");
        let killed = Daemon::start(&apply(WEST), &file("log"));
        until(LIMIT, || std::fs::metadata(file("held")).map_err(|error| error.to_string()));
        drop(killed);
        assert!(output(&apply(EAST)).unwrap_err().contains("earlier change"));
        std::fs::remove_file(file("hold")).unwrap();
        until(LIMIT, || output(&apply(EAST)));
        assert_eq!(server.serves(), Ok(EAST));
    });
}

#[test]
#[ignore = "needs namespaces and python3"]
fn external_dns_program_moves_between_addresses_and_a_cname() {
    in_own_namespaces(|| {
        let dir = TestDir::new();
        let (server, path) = (external_dns(dir.path()), dir.path().to_str().unwrap());
        let _provider = Daemon::start(&server.command(), &dir.path().join("log"));
        until(LIMIT, || server.is_up());
        let call = |action: &str, plane: &str| {
            let upstream = json!({ "east": "127.0.0.11:80", "west": "LB.Example.NET.:443" });
            let call = json!({ "plane": plane, "upstream": upstream });
            let program = shipped("config/drivers/external-dns.py");
            output(&format!(
                "echo '{call}' | {program} http://127.0.0.1:8005 shop.example.com 5 {action}"
            ))
        };
        for (plane, kind, target) in
            [("west", "CNAME", "lb.example.net"), ("east", "A", HOSTS[EAST])]
        {
            call("apply", plane).unwrap();
            let records = state(path);
            assert_eq!(
                (&records[1]["recordType"], &records[1]["targets"]),
                (&json!(kind), &json!([target]))
            );
            assert!(records[1]["providerSpecific"].is_array() && records[2].is_null(), "{records}");
            assert!(call("observe", plane).unwrap().contains(plane));
            call("check", plane).unwrap();
        }
        let mut records = state(path);
        records[0] =
            json!({ "dnsName": "shop.example.com", "recordType": "MX", "targets": ["1 a"] });
        write(dir.path().join("state"), &records.to_string());
        assert!(call("check", "east").unwrap_err().contains("has MX records"));
    });
}
