//! A test server for Route 53, based on the emulator ministack. The emulator checks no signatures
//! and loses its zones when it exits. The server that the suite stops is therefore a proxy in front
//! of it, which checks signatures with AWS's own library.

use std::path::Path;

use super::server::{ADDRESSES, Daemon, IPS, LIMIT, Server, find, http, plane_in, shipped, write};
use crate::process::until;
use crate::world::EAST;

const FRONT: u16 = 8006;
const EMULATOR: u16 = FRONT + 1;
const XMLNS: &str = "xmlns=\"https://route53.amazonaws.com/doc/2013-04-01/\"";

struct Route53 {
    dir: String,
    zone: String,
    _emulator: Daemon,
}

fn between<'a>(text: &'a str, start: &str, end: &str) -> Option<&'a str> {
    Some(text.split_once(start)?.1.split_once(end)?.0)
}

pub(super) fn route53(path: &Path) -> Box<dyn Server> {
    let command = format!("env BIND_HOST=127.0.0.1 GATEWAY_PORT={EMULATOR} ministack");
    let emulator = Daemon::start(&command, &path.join("server.log"));
    let zone = format!(
        "<CreateHostedZoneRequest {XMLNS}><Name>example.com</Name><CallerReference>1</CallerReference>\
         </CreateHostedZoneRequest>"
    );
    let made = until(LIMIT, || http(EMULATOR, "POST", "/2013-04-01/hostedzone", &zone));
    let zone = between(&made, "<Id>", "</Id>").unwrap().to_owned();
    let server = Route53 { dir: path.display().to_string(), zone, _emulator: emulator };
    server.change(EAST);
    server.authorize(true);
    Box::new(server)
}

impl Route53 {
    fn records(&self) -> Result<String, String> {
        http(EMULATOR, "GET", &format!("/2013-04-01{}/rrset", self.zone), "")
    }
}

impl Server for Route53 {
    fn command(&self) -> String {
        // Use ministack's Python, which has botocore.
        let python = find("ministack").unwrap().canonicalize().unwrap().with_file_name("python3");
        format!("{python:?} {} aws {FRONT} {}", shipped("tests/it/drivers/receivers.py"), self.dir)
    }

    fn targets(&self) -> Vec<String> {
        vec![format!(
            "kind = 'route53'\nurl = 'http://127.0.0.1:{FRONT}'\nzone_id = '{}'\nname = 'shop.example.com'\n\
             credentials = 'credentials'\nprofile = 'dns'\n{ADDRESSES}",
            self.zone
        )]
    }

    fn is_up(&self) -> Result<(), String> {
        std::net::TcpStream::connect(("127.0.0.1", FRONT)).map(drop).map_err(|it| it.to_string())
    }

    fn serves(&self) -> Result<usize, String> {
        plane_in(&self.records()?, IPS)
    }

    fn change(&self, plane: usize) {
        let batch = format!(
            "<ChangeResourceRecordSetsRequest {XMLNS}><ChangeBatch><Changes><Change><Action>UPSERT</Action>\
             <ResourceRecordSet><Name>shop.example.com.</Name><Type>A</Type><TTL>5</TTL><ResourceRecords>\
             <ResourceRecord><Value>{}</Value></ResourceRecord></ResourceRecords></ResourceRecordSet>\
             </Change></Changes></ChangeBatch></ChangeResourceRecordSetsRequest>",
            IPS[plane]
        );
        http(EMULATOR, "POST", &format!("/2013-04-01{}/rrset/", self.zone), &batch).unwrap();
    }

    fn authorize(&self, allowed: bool) {
        let secret = if allowed { "right" } else { "wrong" };
        let text = format!(
            "[dns]\r\naws_access_key_id = TESTKEY\r\naws_secret_access_key = {secret}\r\naws_session_token = a/b=\r\n"
        );
        write(format!("{}/credentials", self.dir), &text);
    }

    fn share(&self) -> Option<Result<u64, String>> {
        let share = |records: String| match between(&records, ">west</SetIdentifier>", "</Weight>")
        {
            Some(weight) => Ok(weight.rsplit('>').next().unwrap().parse().unwrap()),
            None => plane_in(&records, IPS).map(|plane| 100 * plane as u64),
        };
        Some(self.records().and_then(share))
    }

    fn version(&self) -> Option<String> {
        Some(self.records().unwrap())
    }
}
