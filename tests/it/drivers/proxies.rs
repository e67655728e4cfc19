//! Test servers for nginx, HAProxy and Envoy in front of the test cluster's planes, with the
//! templates from `config/drivers`.

use std::io::{Read as _, Write as _};
use std::net::SocketAddr;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::OnceLock;

use serde_json::json;

use super::server::{Server, find, run, set_writable, shipped, write};
use crate::world::{EAST, PLANES, UserOutcome, WEST, get};

/// The upstream address of each plane, which all routes share.
pub(super) static UPSTREAMS: OnceLock<[String; 2]> = OnceLock::new();

fn upstream(plane: usize) -> &'static str {
    &UPSTREAMS.get().unwrap()[plane]
}

fn served_at(port: u16) -> Result<usize, String> {
    match get(([127, 0, 0, 1], port).into()) {
        UserOutcome::Plane(plane) => Ok(plane),
        UserOutcome::Fault(why) => Err(why),
    }
}

/// Returns the percentage of requests that go to west. These proxies distribute 100 consecutive
/// requests exactly by weight.
fn share_at(port: u16) -> Result<u64, String> {
    (0..100).map(|_| served_at(port).map(|plane| u64::from(plane == WEST))).sum()
}

struct Nginx(String);

pub(super) fn nginx(path: &Path) -> Box<dyn Server> {
    let dir = path.display();
    let temp = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let temp = temp.map(|kind| format!("{kind}_temp_path {dir};")).concat();
    let conf = format!(
        "user root; pid {dir}/pid; error_log stderr; events {{}}
         http {{
             access_log off; {temp}
             include {dir}/routes/web.conf;
             server {{ listen 127.0.0.1:8001; location / {{ proxy_pass http://biplane-nginx; }} }}
         }}"
    );
    write(path.join("nginx.conf"), &conf);
    let server = Nginx(dir.to_string());
    server.write_by_hand(EAST);
    Box::new(server)
}

impl Nginx {
    fn write_by_hand(&self, plane: usize) {
        let text = format!("upstream biplane-nginx {{ server {}; }}", upstream(plane));
        write(format!("{}/routes/web.conf", self.0), &text);
    }
}

impl Server for Nginx {
    fn command(&self) -> String {
        format!("nginx -e stderr -c {}/nginx.conf -g 'daemon off;'", self.0)
    }

    fn targets(&self) -> Vec<String> {
        let (program, curl) = (find("nginx").unwrap(), find("curl").unwrap());
        let nginx = format!("{program:?}, '-e', 'stderr', '-c', '{}/nginx.conf'", self.0);
        vec![format!(
            "kind = 'file'\ntemplate = '{}'\nfile = 'routes/web.conf'\n\
             check = [{nginx}, '-t', '-q']\nreload = [{nginx}, '-s', 'reload']\n\
             verify = [{curl:?}, '-sS', 'http://127.0.0.1:7466']\nexpect = '{{{{plane}}}} {{{{epoch}}}}'",
            shipped("config/drivers/nginx.conf.tmpl")
        )]
    }

    fn serves(&self) -> Result<usize, String> {
        served_at(8001)
    }

    fn change(&self, plane: usize) {
        self.write_by_hand(plane);
        run(&format!(
            "nginx -e stderr -c {0}/nginx.conf -t -q; nginx -e stderr -c {0}/nginx.conf -s reload",
            self.0
        ));
    }

    fn authorize(&self, allowed: bool) {
        set_writable(&format!("{}/routes", self.0), allowed);
    }

    fn share(&self) -> Option<Result<u64, String>> {
        Some(share_at(8001))
    }
}

struct Haproxy(String);

pub(super) fn haproxy(path: &Path) -> Box<dyn Server> {
    let (dir, east, west) = (path.display(), upstream(EAST), upstream(WEST));
    let conf = format!(
        "global
            nbthread 1
            stats socket {dir}/admin.sock level admin
            stats socket {dir}/user.sock level user
        defaults
            mode http
            timeout connect 20s
            timeout client 20s
            timeout server 20s
        frontend web
            bind 127.0.0.1:8002
            use_backend %[src,crc32(1),mod(100),map_int({dir}/routes/web.map)]
            default_backend haproxy-east
        frontend counted
            bind 127.0.0.1:8003
            http-request set-var(proc.count) var(proc.count,0),add(1)
            use_backend %[var(proc.count),mod(100),map_int({dir}/routes/web.map)]
        backend haproxy-east
            server east {east}
        backend haproxy-west
            server west {west}\n"
    );
    write(path.join("haproxy.cfg"), &conf);
    write(path.join("routes/web.map"), "");
    std::fs::copy(shipped("config/drivers/haproxy.map.tmpl"), path.join("map.tmpl")).unwrap();
    let server = Haproxy(dir.to_string());
    server.authorize(true);
    Box::new(server)
}

impl Server for Haproxy {
    fn command(&self) -> String {
        format!("haproxy -db -f {}/haproxy.cfg", self.0)
    }

    fn targets(&self) -> Vec<String> {
        let dir = &self.0;
        vec![format!(
            "kind = 'file'\ntemplate = 'map.tmpl'\nfile = 'routes/web.map'\nhaproxy = '{dir}/sock'"
        )]
    }

    fn serves(&self) -> Result<usize, String> {
        served_at(8002)
    }

    /// Changes the map in memory only. The file stays as the driver wrote it.
    fn change(&self, plane: usize) {
        let map = format!("{}/routes/web.map", self.0);
        let lines: Vec<_> =
            (0..100).map(|slot| format!("{slot} haproxy-{}\n", PLANES[plane])).collect();
        let mut socket = UnixStream::connect(format!("{}/admin.sock", self.0)).unwrap();
        let commands = format!("clear map {map}; add map {map} <<\n{}\n", lines.concat());
        socket.write_all(commands.as_bytes()).unwrap();
        socket.read_to_end(&mut Vec::new()).unwrap();
    }

    fn authorize(&self, allowed: bool) {
        run(&format!("ln -sf {}.sock {}/sock", if allowed { "admin" } else { "user" }, self.0));
    }

    fn mistype(&self) -> bool {
        write(
            format!("{}/map.tmpl", self.0),
            "{{#slots}}\n{{slot}} {{route}}_{{plane}}\n{{/slots}}\n",
        );
        true
    }

    fn share(&self) -> Option<Result<u64, String>> {
        Some(share_at(8003))
    }
}

struct Envoy(String);

pub(super) fn envoy(path: &Path) -> Box<dyn Server> {
    let dir = path.display().to_string();
    let at = |port| json!({ "socket_address": { "address": "127.0.0.1", "port_value": port } });
    let proxy = "type.googleapis.com/envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy";
    let proxy = json!({ "@type": proxy, "stat_prefix": "web", "cluster": "envoy" });
    let source = json!({ "path_config_source": { "path": format!("{dir}/routes/web.json") } });
    let conf = json!({
        "node": { "id": "edge", "cluster": "edge" },
        "admin": { "address": at(8021) },
        "static_resources": {
            "listeners": [{ "address": at(8020), "filter_chains": [{ "filters": [{ "name": "proxy", "typed_config": proxy }] }] }],
            "clusters": [{
                "name": "envoy", "type": "EDS", "eds_cluster_config": { "eds_config": source },
                "common_lb_config": { "update_merge_window": "0s" },
            }],
        },
    });
    write(path.join("envoy.json"), &conf.to_string());
    let server = Envoy(dir);
    server.change(EAST);
    Box::new(server)
}

impl Server for Envoy {
    fn command(&self) -> String {
        format!("envoy --disable-hot-restart --concurrency 1 -l warn -c {}/envoy.json", self.0)
    }

    fn targets(&self) -> Vec<String> {
        let (template, curl) = (shipped("config/drivers/envoy.json.tmpl"), find("curl").unwrap());
        vec![format!(
            "kind = 'file'\ntemplate = '{template}'\nfile = 'routes/web.json'\n\
             verify = [{curl:?}, '-sS', 'http://127.0.0.1:8021/stats?filter=^cluster.{{{{route}}}}.version_text']\n\
             expect = '\"{{{{epoch}}}}\"'"
        )]
    }

    fn serves(&self) -> Result<usize, String> {
        served_at(8020)
    }

    fn change(&self, plane: usize) {
        let address: SocketAddr = upstream(plane).parse().unwrap();
        let address =
            json!({ "socket_address": { "address": address.ip(), "port_value": address.port() } });
        let assignment = json!({
            "@type": "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment",
            "cluster_name": "envoy",
            "endpoints": [{ "lb_endpoints": [{ "endpoint": { "address": address } }] }],
        });
        write(
            format!("{}/routes/web.json", self.0),
            &json!({ "resources": [assignment] }).to_string(),
        );
    }

    fn authorize(&self, allowed: bool) {
        set_writable(&format!("{}/routes", self.0), allowed);
    }

    fn share(&self) -> Option<Result<u64, String>> {
        Some(share_at(8020))
    }
}
