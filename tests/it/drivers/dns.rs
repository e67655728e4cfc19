//! Test servers for BIND, Knot and PowerDNS, each with the zone `example.com` and a key that may
//! update it.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use biplane_harness::wait::block_on;
use biplane_io::dns::{ask_addresses, ask_serial};

use super::server::{IPS, Server, plane_in, run, write};
use crate::world::EAST;

const SECRETS: [&str; 2] =
    ["dGhlIHJpZ2h0IHNlY3JldCBvZiB0aGlzIHRlc3QgLi4=", "YSB3cm9uZyBzZWNyZXQgb2YgdGhpcyB0ZXN0"];
/// The zone file. Its wildcard also matches `_biplane.shop`, until the driver has created the TXT
/// record there that holds the epoch. For BIND, the wildcard is changed into a CNAME.
/// `www` is for the tests of host names.
const ZONE: &str = "$ORIGIN example.com.\n$TTL 300\n@ SOA ns hostmaster 1 60 60 3600 5\n@ NS ns\n\
                    ns A 192.0.2.53\nshop A 192.0.2.20\n*.shop TXT \"v=spf1 -all\"\n\
                    www CNAME Old.Example.NET.\nlb-east A 127.0.0.11\nlb-west A 127.0.0.12\n";
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);

struct Dns {
    dir: String,
    port: u16,
    command: String,
}

fn dns(dir: &Path, port: u16, command: String) -> Box<dyn Server> {
    let server = Dns { dir: dir.display().to_string(), port, command };
    server.authorize(true);
    Box::new(server)
}

pub(super) fn bind(path: &Path) -> Box<dyn Server> {
    bind_at(path, 5301)
}

pub(super) fn bind_at(path: &Path, port: u16) -> Box<dyn Server> {
    let (dir, secret) = (path.display(), SECRETS[0]);
    write(path.join("zone"), &ZONE.replace("TXT \"v=spf1 -all\"", "CNAME shop"));
    let conf = format!(
        r#"key "biplane" {{ algorithm hmac-sha256; secret "{secret}"; }};
        options {{ directory "{dir}"; listen-on port {port} {{ 127.0.0.1; }}; listen-on-v6 {{ none; }};
            pid-file none; session-keyfile none; recursion no; dnssec-validation no; notify no; }};
        controls {{ }};
        zone "example.com" {{
            type primary;
            file "zone";
            update-policy {{
                grant biplane name shop.example.com A AAAA;
                grant biplane name _biplane.shop.example.com TXT;
                grant biplane name www.example.com A AAAA CNAME CAA;
                grant biplane name _biplane.www.example.com TXT;
            }};
        }};"#
    );
    write(path.join("named.conf"), &conf);
    dns(path, port, format!("named -g -n 1 -c {dir}/named.conf"))
}

pub(super) fn knot(path: &Path) -> Box<dyn Server> {
    let (dir, secret) = (path.display(), SECRETS[0]);
    write(path.join("zone"), ZONE);
    let conf = format!(
        "server:\n  listen: 127.0.0.1@5302\n  rundir: {dir}\ndatabase:\n  storage: {dir}\n\
         key:\n  - id: biplane\n    algorithm: hmac-sha256\n    secret: {secret}\n\
         acl:\n  - id: biplane\n    key: biplane\n    action: update\n    update-type: [A, AAAA, TXT]\n    \
         update-owner: name\n    update-owner-name: [shop.example.com., _biplane.shop.example.com.]\n  \
         - id: www\n    key: biplane\n    action: update\n    update-type: [A, AAAA, CNAME, CAA, TXT]\n    \
         update-owner: name\n    update-owner-name: [www.example.com., _biplane.www.example.com.]\n\
         zone:\n  - domain: example.com\n    file: {dir}/zone\n    acl: [biplane, www]\n"
    );
    write(path.join("knot.conf"), &conf);
    // Remove the stale pid file: after SIGKILL, its pid may belong to another process.
    dns(path, 5302, format!("sh -c 'rm -f {dir}/knot.pid; exec knotd -c {dir}/knot.conf'"))
}

pub(super) fn powerdns(path: &Path) -> Box<dyn Server> {
    let (dir, secret) = (path.display(), SECRETS[0]);
    write(path.join("zone"), ZONE);
    let conf = format!(
        "launch=gsqlite3\ngsqlite3-database={dir}/db\ngsqlite3-dnssec=yes\nlocal-address=127.0.0.1\n\
         local-port=5303\nsocket-dir={dir}\ndnsupdate=yes\nallow-dnsupdate-from=127.0.0.1\n\
         security-poll-suffix=\n"
    );
    write(path.join("pdns.conf"), &conf);
    run(&format!(
        "sqlite3 {dir}/db </usr/share/pdns-backend-sqlite3/schema/schema.sqlite3.sql
         pdnsutil --config-dir={dir} load-zone example.com {dir}/zone
         pdnsutil --config-dir={dir} import-tsig-key biplane hmac-sha256 {secret}
         pdnsutil --config-dir={dir} set-meta example.com TSIG-ALLOW-DNSUPDATE biplane"
    ));
    dns(path, 5303, format!("pdns_server --config-dir={dir}"))
}

/// Sends one update with these commands of `nsupdate`.
pub(super) fn nsupdate(port: u16, commands: &str) {
    let script = format!("server 127.0.0.1 {port}\nzone example.com\n{commands}\nsend");
    run(&format!("nsupdate -v -y hmac-sha256:biplane:{} <<'END'\n{script}\nEND", SECRETS[0]));
}

impl Dns {
    fn address(&self) -> SocketAddr {
        ([127, 0, 0, 1], self.port).into()
    }
}

impl Server for Dns {
    fn command(&self) -> String {
        self.command.clone()
    }

    fn targets(&self) -> Vec<String> {
        vec![format!(
            "kind = 'rfc2136'\nserver = '{}'\nzone = 'example.com'\nname = 'shop.example.com'\n\
             key = 'key'\naddresses = {{ east = ['{}', '2001:db8::20'], west = '{}' }}",
            self.address(),
            IPS[0],
            IPS[1]
        )]
    }

    fn serves(&self) -> Result<usize, String> {
        let found = block_on(ask_addresses(self.address(), "shop.example.com", QUERY_TIMEOUT))?;
        // Count east's IPv6 address as east, so that it must move together with the IPv4 address.
        let text = format!("{found:?}").replace("2001:db8::20", IPS[EAST]);
        plane_in(&text, IPS)
    }

    fn change(&self, plane: usize) {
        let name = "shop.example.com";
        let ipv6 = if plane == EAST { "\nadd shop.example.com 5 AAAA 2001:db8::20" } else { "" };
        let ip = IPS[plane];
        nsupdate(self.port, &format!("del {name} A\ndel {name} AAAA\nadd {name} 5 A {ip}{ipv6}"));
    }

    fn authorize(&self, allowed: bool) {
        let secret = SECRETS[usize::from(!allowed)];
        let key =
            format!("key \"biplane\" {{\n\talgorithm hmac-sha256;\n\tsecret \"{secret}\";\n}};\n");
        write(format!("{}/key", self.dir), &key);
    }

    fn version(&self) -> Option<String> {
        Some(
            block_on(ask_serial(self.address(), "example.com", QUERY_TIMEOUT)).unwrap().to_string(),
        )
    }
}
