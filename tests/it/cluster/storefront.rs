//! A cluster with two gateways in `http` mode, users, and web servers whose pages can fail or slow
//! down while their health checks pass.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use rustix::process::Signal;

use crate::console::token;
use crate::process::{Running, until};
use crate::world::{LIMIT, PLANES, World};

/// The web server of one plane. `/` always works at once.
#[derive(Debug)]
pub(super) struct Pages {
    /// The status of `/api/cart`.
    pub(super) cart_status: AtomicU16,
    /// The time that pages below `/api` take.
    pub(super) delay_ms: AtomicU64,
    /// The heads of the requests below `/api`, in lower case.
    pub(super) heads: Mutex<Vec<String>>,
}

impl Pages {
    fn serve(plane: usize) -> (Arc<Self>, SocketAddr) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let pages = Arc::new(Self {
            cart_status: 200.into(),
            delay_ms: 10.into(),
            heads: Mutex::default(),
        });
        let served = Arc::clone(&pages);
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let pages = Arc::clone(&served);
                std::thread::spawn(move || pages.answer(plane, &stream));
            }
        });
        (pages, address)
    }

    fn answer(&self, plane: usize, mut stream: &TcpStream) -> std::io::Result<()> {
        let mut reader = BufReader::new(stream);
        loop {
            let mut head = String::new();
            while !head.ends_with("\r\n\r\n") {
                if reader.read_line(&mut head)? == 0 {
                    return Ok(());
                }
            }
            let is_cart = head.contains(" /api/cart ");
            if head.contains(" /api/") {
                self.heads.lock().unwrap().push(head.to_ascii_lowercase());
                std::thread::sleep(Duration::from_millis(self.delay_ms.load(Ordering::Relaxed)));
            }
            let status = if is_cart { self.cart_status.load(Ordering::Relaxed) } else { 200 };
            let plane = PLANES[plane];
            let response =
                format!("HTTP/1.1 {status} -\r\nx-plane: {plane}\r\ncontent-length: 0\r\n\r\n");
            stream.write_all(response.as_bytes())?;
        }
    }

    pub(super) fn requests(&self) -> usize {
        self.heads.lock().unwrap().len()
    }
}

pub(super) struct Storefront {
    second_gateway: Option<Running>,
    pub(super) world: World,
    pub(super) pages: [Arc<Pages>; 2],
    pub(super) gateways: [SocketAddr; 2],
}

impl Storefront {
    /// Starts everything. `group_keys` go into `[groups.shop]`, and `upstream_keys` into the
    /// gateways' `[upstreams.shop]`.
    pub(super) fn start(group_keys: &str, upstream_keys: &str) -> Self {
        let [(east, east_at), (west, west_at)] = [0, 1].map(Pages::serve);
        let edit = |text: String| {
            let upstream = text.lines().find(|line| line.starts_with("upstream")).unwrap();
            let own = format!("upstream = {{ east = \"{east_at}\", west = \"{west_at}\" }}");
            // The users' threads compete with the controllers, so these get more time.
            let text = text
                .replace(upstream, &own).replace("[timing]\n", "[timing]\nelection_min = \"1s\"\nelection_max = \"2s\"\nobserver_silence = \"5s\"\n")
                .replace("\ninterval = \"200ms\"", "\ninterval = \"1s\"");
            text.replace("[groups.shop]\n", &format!("[groups.shop]\n{group_keys}\n"))
                + "[comparison]\nwindow = \"1s\"\nlearn = 10\n"
        };
        let world = World::steady_of_prepared(edit, |world| {
            let text = std::fs::read_to_string(world.file("gateway.toml")).unwrap();
            let http =
                text.replace("\nroute = \"shop\"\n", "\nroute = \"shop\"\nmode = \"http\"\n");
            let http = http.replace("\"http\"\n", "\"http\"\ntrusted_proxies = [\"127.0.0.1\"]\n");
            let log = "access_log = \"access.log\"";
            let text = format!("{log}\n{http}\n[upstreams.shop]\n{upstream_keys}\n");
            std::fs::write(world.file("gateway.toml"), text).unwrap();
        });
        // These ports of the cluster's block are unused.
        let beside = |at: SocketAddr| SocketAddr::new(at.ip(), at.port() + 1);
        let mut text = std::fs::read_to_string(world.file("gateway.toml")).unwrap();
        for at in [world.gateway(), world.gateway_admin()] {
            text = text.replace(&at.to_string(), &beside(at).to_string());
        }
        let own = |line: &str| match line.split_once(" =").map(|(key, _)| key.trim()) {
            Some("name") => "name = \"gateway-2\"\n".to_owned(),
            Some("data_dir") => "data_dir = \"gateway-2\"\n".to_owned(),
            Some("token") => "token = \"gateway-2.token\"\n".to_owned(),
            Some("access_log") => String::new(),
            _ => format!("{line}\n"),
        };
        std::fs::write(world.file("gateway-2.toml"), text.lines().map(own).collect::<String>())
            .unwrap();
        // Gateways with one token would count as one witness.
        std::fs::write(world.file("gateway-2.token"), token(&world, "gateway-2", &["gateway"]))
            .unwrap();
        let gateways = [world.gateway(), beside(world.gateway())];
        let mut site = Self { second_gateway: None, world, pages: [east, west], gateways };
        site.restart_second_gateway();
        site.says(&["ready", "shop"], "gateway gateway-2 ");
        site
    }

    /// Starts the second gateway, after killing it if it runs.
    pub(super) fn restart_second_gateway(&mut self) {
        if let Some(mut running) = self.second_gateway.take() {
            running.signal(Signal::KILL);
            running.ended(LIMIT);
        }
        let file = self.world.file("gateway-2.toml");
        self.second_gateway = Some(Running::biplane(&["gateway", file.to_str().unwrap()]));
        until(LIMIT, || request(self.gateways[1], "GET /").map_err(|error| error.to_string()));
    }

    /// Repeats a command until it prints `words`. Returns its exit code, and its output as one line.
    pub(super) fn says(&self, args: &[&str], words: &str) -> (Option<i32>, String) {
        until(3 * LIMIT, || {
            let (code, output) = self.world.biplane(args);
            let output = output.split_whitespace().collect::<Vec<_>>().join(" ");
            if output.contains(words) {
                return Ok((code, output));
            }
            std::thread::sleep(Duration::from_millis(200));
            Err(format!("no `{words}` in: {output}"))
        })
    }

    /// Returns the first gateway's metrics.
    pub(super) fn metrics(&self) -> String {
        request(self.world.gateway_admin(), "GET /metrics").unwrap()
    }

    /// Starts users who send these requests in turn through both gateways.
    pub(super) fn users(&self, lines: &'static [&'static str]) -> Users {
        let (over, responses) = (Arc::<AtomicBool>::default(), Arc::<Mutex<Vec<_>>>::default());
        let user = |number: usize| {
            let (over, responses) = (Arc::clone(&over), Arc::clone(&responses));
            let gateway = self.gateways[number % 2];
            std::thread::spawn(move || {
                for line in lines.iter().cycle().take_while(|_| !over.load(Ordering::Relaxed)) {
                    let response = request(gateway, line).unwrap_or_else(|error| error.to_string());
                    responses.lock().unwrap().push(response);
                    std::thread::sleep(Duration::from_millis(40));
                }
            })
        };
        Users { threads: (0..6).map(user).collect(), over, responses }
    }
}

/// Users who send requests until this is dropped.
pub(super) struct Users {
    over: Arc<AtomicBool>,
    responses: Arc<Mutex<Vec<String>>>,
    threads: Vec<JoinHandle<()>>,
}

impl Users {
    /// Returns the responses since the last call.
    pub(super) fn take(&self) -> Vec<String> {
        std::mem::take(&mut self.responses.lock().unwrap())
    }
}

impl Drop for Users {
    fn drop(&mut self) {
        self.over.store(true, Ordering::Relaxed);
        self.threads.drain(..).for_each(|thread| drop(thread.join()));
    }
}

/// Sends a request such as `GET /`, and returns the whole response.
pub(super) fn request(to: SocketAddr, line: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(to)?;
    stream.set_read_timeout(Some(LIMIT))?;
    // Each request is from another user, so that a shift has some to move.
    static USERS: AtomicU16 = AtomicU16::new(0);
    let [high, low] = USERS.fetch_add(1, Ordering::Relaxed).to_be_bytes();
    let headers = format!("host: shop\r\nx-forwarded-for: 10.0.{high}.{low}\r\nconnection: close");
    let head = format!("{line} HTTP/1.1\r\n{headers}\r\n\r\n");
    stream.write_all(head.as_bytes())?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    Ok(response)
}
