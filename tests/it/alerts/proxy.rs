//! Tests the outgoing proxy. The cluster runs in a network namespace whose only neighbour is a real
//! Tinyproxy. The receiver listens on the proxy's loopback interface, under a name that only the
//! proxy can resolve.

use std::fs;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::Command;

use crate::evidence::TestDir;
use crate::process::{Running, require_programs, until};
use crate::room::in_own_namespaces;
use crate::world::{EAST, LIMIT, NODES, WEST, World};

/// An HTTPS server that prints the path and the body of each POST.
const RECEIVER: &str = r#"
import http.server, ssl
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["content-length"])).decode()
        print(self.path, "proxy-authorization" in self.headers, body, flush=True)
        self.send_response(204)
        self.end_headers()
    def log_message(self, *_): pass
server = http.server.ThreadingHTTPServer(("127.0.0.1", 443), Handler)
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("pager.crt", "pager.key")
server.socket = tls.wrap_socket(server.socket, server_side=True)
print("listening", flush=True)
server.serve_forever()
"#;

const TINYPROXY: &str = "Port 3128\nListen 192.0.2.1\nConnectPort 443\nBasicAuth biplane sesame\n\
                         LogLevel Connect\nLogFile \"proxy.log\"\nMaxClients 50\nTimeout 60\n";
const PROXY: &str = "\n[proxy]\nurl = 'http://192.0.2.1:3128'\n\
                     basic_auth = { user = 'biplane', password = { file = '/mnt/password' } }\n";

/// The namespaces of the proxy and the receiver.
struct Outside {
    dir: TestDir,
    receiver: Running,
}

impl Outside {
    fn start() -> Self {
        let dir = TestDir::new();
        fs::write(dir.path().join("receiver.py"), RECEIVER).unwrap();
        fs::write(dir.path().join("tinyproxy.conf"), TINYPROXY).unwrap();
        fs::write(dir.path().join("hosts"), "127.0.0.1 pager.test\n").unwrap();
        let script = "new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
            $new -subj /CN=ca -keyout ca.key -out ca.crt
            $new -subj /CN=pager -keyout pager.key -out pager.crt -CA ca.crt -CAkey ca.key \
                -addext subjectAltName=DNS:pager.test -addext basicConstraints=CA:FALSE
            mount --bind hosts /etc/hosts
            ip link add out type veth peer name in netns 1
            ip address add 192.0.2.1/30 dev out; ip link set out up; ip link set lo up
            nsenter -t 1 -n sh -c 'ip address add 192.0.2.2/30 dev in; ip link set in up'
            exec python3 receiver.py";
        let mut command = Command::new("unshare");
        command.args(["--net", "--mount", "sh", "-ec", script]).current_dir(&dir);
        let mut receiver = Running::start(&mut command);
        receiver.wait_for_line("listening", LIMIT);
        Self { dir, receiver }
    }

    fn start_proxy(&self) -> Running {
        let mut command = Command::new("nsenter");
        command.args(["-t", &self.receiver.pid().to_string(), "-n", "-m", "-w"]);
        let proxy = Running::start(command.args(["tinyproxy", "-d", "-c", "tinyproxy.conf"]));
        until(LIMIT, || {
            std::net::TcpStream::connect("192.0.2.1:3128").map_err(|it| it.to_string())
        });
        proxy
    }

    fn file(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }
}

fn append_to_node_files(world: &World, text: &str) {
    for node in NODES {
        let file =
            fs::File::options().append(true).open(world.file(&format!("{node}/controller.toml")));
        file.unwrap().write_all(text.as_bytes()).unwrap();
    }
}

fn wait_for_test_alarm(world: &World, exit: i32, words: &str) {
    until(LIMIT, || match world.biplane(&["notify", "test", "pager"]) {
        (code, output) if code == Some(exit) && output.contains(words) => Ok(()),
        (_, output) => Err(output),
    });
}

/// Runs `biplane driver --check` with a webhook at the receiver.
fn check_driver(world: &World, ca: &str) {
    let dir = world.cluster_dir();
    let text = format!(
        "name = 'd'\nowner = 'prod'\ncontrollers = ['{}']\nca = 'ca.crt'\ntoken = 'gateway.token'\n\
         data_dir = '/mnt/driver'\n{PROXY}[targets.hook]\nkind = 'webhook'\nroute = 'shop'\n\
         url = 'https://pager.test/driver'\nsecret = '/mnt/secret'\nca = '{ca}'\n",
        world.api_address(0)
    );
    fs::write(dir.join("driver.toml"), text).unwrap();
    let (_, output) =
        world.biplane(&["driver", "--check", dir.join("driver.toml").to_str().unwrap()]);
    assert!(!output.contains("no answer"), "{output}");
}

#[test]
#[ignore = "needs tinyproxy, python3, openssl and namespaces"]
fn alarms_arrive_through_a_proxy_that_is_the_only_way_out() {
    in_own_namespaces(|| {
        require_programs(&["tinyproxy", "python3", "openssl", "nsenter"]);
        let mut outside = Outside::start();
        let mut proxy = outside.start_proxy();
        let ca = outside.file("ca.crt").display().to_string();
        fs::write("/mnt/secret", "a secret of more than sixteen bytes").unwrap();
        let local = format!("\n[notify.pager]\nsecret = '/mnt/secret'\nca = '{ca}'\n");
        let mut world = World::steady_of_prepared(
            |text| text + "\n[notify.pager]\nwebhook = 'https://pager.test/alarms'\n",
            |world| append_to_node_files(world, &local),
        );
        wait_for_test_alarm(&world, 1, "no connection to pager.test");

        // The table and the password take effect without a restart.
        fs::write("/mnt/password", "wrong").unwrap();
        append_to_node_files(&world, PROXY);
        wait_for_test_alarm(&world, 1, "refuses the login");
        fs::write("/mnt/password", "\u{feff}sesame\r\n").unwrap();
        wait_for_test_alarm(&world, 0, "accepted");

        check_driver(&world, &ca);
        outside.receiver.wait_for_line("/driver False", LIMIT);

        // The failover does not need the proxy, and its alarm arrives when the proxy is back.
        proxy.kill();
        world.kill_plane(EAST);
        world.wait_for_users_on(WEST);
        world.last_ended();
        let _proxy = outside.start_proxy();
        let alarm = outside.receiver.wait_for_line("\"kind\":\"failover\"", 3 * LIMIT);
        assert!(alarm.starts_with("/alarms False"), "the password stays with the proxy: {alarm}");
    });
}
