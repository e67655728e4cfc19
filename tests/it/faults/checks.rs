//! Tests that health checks see what users see, also at public endpoints (front doors), and that
//! they leak no secrets and leave no processes behind.

use std::fmt::Write as _;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use biplane_harness::cluster::init;

use crate::process::{BIPLANE, Running, until};
use crate::room::in_own_namespaces;
use crate::world::{EAST, NAME, WEST, World};

/// Timeout for anything that these tests wait for.
const LIMIT: Duration = Duration::from_secs(20);

/// Starts a server that handles each connection in its own thread.
fn serve(treat: impl Fn(std::net::TcpStream) + Send + Sync + 'static) -> SocketAddr {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let address = listener.local_addr().unwrap();
    let treat = Arc::new(treat);
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let treat = Arc::clone(&treat);
            std::thread::spawn(move || treat(stream));
        }
    });
    address
}

fn request(stream: &mut impl Read) -> String {
    let mut text = Vec::new();
    let mut byte = [0];
    while !text.ends_with(b"\r\n\r\n") && stream.read(&mut byte).is_ok_and(|read| read == 1) {
        text.push(byte[0]);
    }
    String::from_utf8_lossy(&text).to_ascii_lowercase()
}

const FINE: &[u8] = b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";
const UNKNOWN: &[u8] =
    b"HTTP/1.1 503 Service Unavailable\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";

/// Starts a server that, like PostgreSQL, waits for its own protocol and closes the connection on
/// anything else.
fn database() -> SocketAddr {
    serve(|mut stream| {
        let _ = stream.read(&mut [0; 8]);
    })
}

/// Starts a proxy that routes by the `Host` header, and knows only `name`.
fn proxy_of(name: &'static str) -> SocketAddr {
    serve(move |mut stream| {
        let known = request(&mut stream).contains(&format!("host: {name}\r\n"));
        let _ = stream.write_all(if known { FINE } else { UNKNOWN });
    })
}

/// Like `proxy_of`, but with TLS.
fn tls_proxy_of(name: &'static str) -> SocketAddr {
    let pair = rcgen::KeyPair::generate().unwrap();
    let own = rcgen::CertificateParams::new(vec![name.to_owned()]).unwrap();
    let own = own.self_signed(&pair).unwrap().der().clone();
    let key = rustls::pki_types::PrivateKeyDer::try_from(pair.serialize_der()).unwrap();
    let provider = biplane_net::identity::provider();
    let config = rustls::ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![own], key)
        .unwrap();
    let config = Arc::new(config);
    serve(move |stream| {
        let session = rustls::ServerConnection::new(Arc::clone(&config)).unwrap();
        let mut stream = rustls::StreamOwned::new(session, stream);
        let known = request(&mut stream).contains(&format!("host: {name}\r\n"));
        let _ = stream.write_all(if known { FINE } else { UNKNOWN });
    })
}

#[test]
fn switchover_is_verified_at_tcp_virtual_host_and_tls_endpoints() {
    let (database, proxy, tls) = (database(), proxy_of(NAME), tls_proxy_of("www.shop.test"));
    let edit = |text: String| {
        let upstream_of = |service: &str| {
            let (_, rest) =
                text.split_once(&format!("[services.{service}]\nendpoints = ")).unwrap();
            rest.lines().next().unwrap().to_owned()
        };
        let (cart, pay) = (upstream_of("cart"), upstream_of("pay"));
        let mut text = text.replace(
            "[services.pay.checks.page]\nkind = \"http\"\npath = \"/\"\n",
            "[services.pay.checks.page]\nkind = \"tcp\"\n",
        );
        let mut route = |name: &str, upstream: &str, door: &str| {
            let _ = write!(
                text,
                "[routes.{name}]\ngroup = \"shop\"\nupstream = {upstream}\nfront_door = {door}\n"
            );
        };
        route("db", &pay, &format!("\"{database}\""));
        route("proxy", &cart, &format!("\"{proxy}\""));
        let own = format!(
            "{{ endpoint = \"{tls}\", kind = \"http\", tls = true, tls_verify = false, host = \"www.shop.test\" }}"
        );
        route("tls", &cart, &own);
        text
    };
    // The gateway serves only its own route. The other public endpoints belong to other servers.
    let prepare = |world: &World| {
        let file = world.file("gateway.toml");
        let text = std::fs::read_to_string(&file).unwrap();
        let (head, listeners) = text.split_once("[[listen]]").unwrap();
        let own =
            listeners.split("[[listen]]").find(|one| one.contains("route = \"shop\"")).unwrap();
        std::fs::write(&file, format!("{head}[[listen]]{own}")).unwrap();
    };
    let world = World::steady_of_prepared(edit, prepare);
    let (code, output) = world.biplane(&["switch", "shop", "--to", "west"]);
    assert_eq!(code, Some(0), "{output}");
    world.wait_for_users_on(WEST);
    let (code, output) = world.biplane(&["switch", "shop", "--to", "east"]);
    assert_eq!(code, Some(0), "{output}");
    world.wait_for_users_on(EAST);
}

/// Initialises a single-node cluster whose service `web` has one check, and returns its directory.
/// `node` is prepended to `controller.toml`. The ports are fixed, so the test needs its own network
/// namespace.
fn init_single_node(check: &str, node: &str) -> std::path::PathBuf {
    let dir = std::env::temp_dir().join("cluster");
    let file = std::env::temp_dir().join("given.toml");
    let both = |address: &str| format!("{{ east = \"{address}\", west = \"{address}\" }}");
    let text = format!(
        "cluster = \"test\"\n[planes.east]\nsite = \"east\"\n[planes.west]\nsite = \"west\"\n\
         [members.a]\nid = 1\nsite = \"east\"\nmember = \"127.0.0.1:7411\"\napi = \"127.0.0.1:7401\"\ndns = \"127.0.0.1:7421\"\n\
         [services.web]\nendpoints = {}\n[services.web.checks.c]\n{check}\ninterval = \"200ms\"\nfast_interval = \"100ms\"\nfall = 2\nrise = 1\n\
         [groups.shop]\nservices = [\"web\"]\nhome = \"east\"\nmode = \"observe\"\n",
        both("127.0.0.1:8080")
    );
    std::fs::write(&file, text).unwrap();
    init(Command::new(BIPLANE), &dir, &file, &[]).unwrap();
    let own = dir.join("a/controller.toml");
    let text = std::fs::read_to_string(&own).unwrap();
    std::fs::write(&own, format!("{node}\n{text}")).unwrap();
    dir
}

fn ask(dir: &Path, args: &[&str]) -> Result<String, String> {
    let ended = Command::new(BIPLANE).args(args).env("BIPLANE_DIR", dir).output().unwrap();
    let output = String::from_utf8_lossy(&ended.stdout).into_owned();
    let complained = String::from_utf8_lossy(&ended.stderr).into_owned();
    if ended.status.success() { Ok(output) } else { Err(output + &complained) }
}

/// Returns a file below `dir` that contains `bytes`, if there is one.
fn holds(dir: &Path, bytes: &[u8]) -> Option<std::path::PathBuf> {
    for entry in std::fs::read_dir(dir).unwrap().flatten() {
        let path = entry.path();
        let found = match path.is_dir() {
            true => holds(&path, bytes),
            false => {
                let text = std::fs::read(&path).unwrap_or_default();
                text.windows(bytes.len()).any(|window| window == bytes).then_some(path)
            }
        };
        if found.is_some() {
            return found;
        }
    }
    None
}

#[test]
#[ignore = "needs namespaces"]
fn check_secret_is_sent_but_never_shown_or_stored() {
    in_own_namespaces(|| {
        let secrets = std::env::temp_dir().join("secrets");
        std::fs::create_dir(&secrets).unwrap();
        std::fs::write(secrets.join("token"), "s3cr3t-t0k3n\n").unwrap();
        let listener = TcpListener::bind("127.0.0.1:8080").unwrap();
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                // Echo the credentials, as some servers do.
                let asked = request(&mut stream);
                let token = asked.lines().find_map(|line| line.strip_prefix("authorization: "));
                let _ = write!(
                    stream,
                    "HTTP/1.1 403 Forbidden\r\nx-said: {}\r\ncontent-length: 0\r\n\r\n",
                    token.unwrap_or("nothing")
                );
            }
        });
        let file = secrets.join("token").display().to_string();
        let check = format!(
            "kind = \"http\"\nstatus = [200, 403]\nheader = {{ name = \"x-said\", value = \"well\" }}\n\
             headers = {{ authorization = {{ file = \"{file}\", prefix = \"Bearer \" }} }}"
        );
        let dir = init_single_node(&check, &format!("secrets = [\"{}\"]", secrets.display()));
        let node = dir.join("a/controller.toml").display().to_string();
        let mut running = Running::biplane(&["node", &node]);
        until(LIMIT, || {
            let why = ask(&dir, &["explain", "shop"])?;
            let reported = "header `x-said` is `bearer ***`, not `well`";
            if why.contains(reported) { Ok(()) } else { Err(why) }
        });
        let shown = ask(&dir, &["config", "show"]).unwrap();
        assert!(shown.contains(&file), "{shown}");
        for answer in [shown, ask(&dir, &["status", "--json"]).unwrap()] {
            assert!(!answer.contains("s3cr3t"), "{answer}");
        }
        assert!(!running.output_so_far().join("\n").contains("s3cr3t"));
        running.kill();
        assert_eq!(holds(&dir, b"s3cr3t"), None);
        // A node that cannot read the secret says so, and does not blame the service.
        std::fs::remove_file(secrets.join("token")).unwrap();
        let _running = Running::biplane(&["node", &node]);
        until(LIMIT, || {
            let why = ask(&dir, &["explain", "shop"])?;
            let reported = format!("this host cannot read {file}: there is no such file");
            if why.contains(&reported) { Ok(()) } else { Err(why) }
        });
        let reported = ask(&dir, &["config", "check", &node]).unwrap();
        assert!(reported.contains(&format!("this host cannot read {file}")), "{reported}");
    });
}

/// Counts the zombie children of the process `parent`.
fn zombies(parent: &str) -> usize {
    let stat = |path: std::path::PathBuf| std::fs::read_to_string(path.join("stat")).ok();
    let all = std::fs::read_dir("/proc").unwrap().flatten().filter_map(|entry| stat(entry.path()));
    let ours = |stat: &String| {
        let fields = stat.rsplit_once(") ").map(|(_, rest)| rest.split(' ').collect::<Vec<_>>());
        fields.is_some_and(|fields| fields[0] == "Z" && fields.get(1) == Some(&parent))
    };
    all.filter(ours).count()
}

#[test]
#[ignore = "needs namespaces"]
fn node_as_pid_1_reaps_timed_out_checks() {
    in_own_namespaces(|| {
        let checks = std::env::temp_dir().join("checks");
        std::fs::create_dir(&checks).unwrap();
        let hangs = checks.join("hangs");
        std::fs::write(&hangs, "#!/bin/sh\nsleep 60\necho never\n").unwrap();
        std::fs::set_permissions(&hangs, std::fs::Permissions::from_mode(0o755)).unwrap();
        let program = hangs.display().to_string();
        let check = format!("kind = \"exec\"\nprogram = \"{program}\"\ntimeout = \"100ms\"");
        let dir = init_single_node(&check, &format!("exec = [\"{}\"]", checks.display()));
        let mut command = Command::new("unshare");
        command.args(["--pid", "--fork", "--kill-child", "--mount-proc", BIPLANE, "node"]);
        let outer = Running::start(command.arg(dir.join("a/controller.toml")));
        until(LIMIT, || ask(&dir, &["status"]));
        let node = until(LIMIT, || {
            let found = Command::new("pgrep").args(["-x", "biplane"]).output().unwrap();
            let found = String::from_utf8_lossy(&found.stdout).trim().to_owned();
            if found.is_empty() { Err("no controller".to_owned()) } else { Ok(found) }
        });
        until(LIMIT, || {
            let why = ask(&dir, &["explain", "shop"])?;
            if why.contains("timed out") { Ok(()) } else { Err(why) }
        });
        // Give zombies time to pile up.
        std::thread::sleep(Duration::from_secs(4));
        // One or two checks may have ended a moment ago.
        let left = zombies(&node);
        assert!(left <= 2, "{left} zombies");
        let why = ask(&dir, &["explain", "shop"]).unwrap();
        assert!(why.contains("timed out"), "the checks still run: {why}");
        drop(outer);
    });
}
