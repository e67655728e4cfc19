//! `biplane demo-plane`: one plane of the demo. Its services respond over HTTP, and can be made to
//! fail.
//!
//! Commands arrive as lines on standard input: `good`, `error`, `cart-error`, `cart-asks IP:PORT` or `blackhole`. Each is executed and
//! then echoed on standard output. The process exits at the end of input, which means that its
//! parent is gone.

use std::convert::Infallible;
use std::io::Write as _;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::try_join_all;
use http_body_util::Full;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc, watch};

use crate::exit::{Exit, Failure};

/// The page that can fail while the health checks pass.
pub(super) const CART: &str = "/cart";
/// Maximum number of concurrent connections to a demo plane, over all its services.
const CONNECTIONS: usize = 1024;
/// Listen backlog of a healthy demo plane.
const QUEUE: i32 = 1024;
/// Timeout for a demo plane to receive the head of a request.
const HEAD_TIMEOUT: Duration = Duration::from_secs(5);
/// Time after which the demo considers a connection attempt on loopback unanswered.
const UNANSWERED: Duration = Duration::from_millis(100);
/// Maximum number of connections that a demo plane opens to fill its own zero-length listen
/// backlog.
const FILLERS: usize = 8;

/// Arguments.
#[derive(Clone, Debug, clap::Args)]
pub struct PlaneArgs {
    /// The plane's name, told in the header X-Plane
    #[arg(long)]
    name: String,
    /// A service and where it listens
    #[arg(long = "service", value_name = "NAME=IP:PORT", required = true, value_parser = service)]
    services: Vec<(String, SocketAddr)>,
}

fn service(text: &str) -> Result<(String, SocketAddr), String> {
    let (name, address) = text.split_once('=').ok_or("write NAME=IP:PORT")?;
    let address = address.parse().map_err(|_| format!("`{address}` is not IP:PORT"))?;
    Ok((name.to_owned(), address))
}

/// The current behaviour of the plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Behaviour {
    Good,
    Error,
    CartError,
    /// The cart works only if this server answers.
    CartAsks(SocketAddr),
    Blackhole,
}

impl Behaviour {
    fn read(line: &str) -> Option<Self> {
        match line {
            "good" => Some(Self::Good),
            "error" => Some(Self::Error),
            "cart-error" => Some(Self::CartError),
            "blackhole" => Some(Self::Blackhole),
            _ => line.strip_prefix("cart-asks ")?.parse().ok().map(Self::CartAsks),
        }
    }
}

/// Serves until standard input ends.
pub(in super::super) fn run(args: PlaneArgs) -> Result<Exit, Failure> {
    crate::block_on(serve(args))?
}

async fn serve(args: PlaneArgs) -> Result<Exit, Failure> {
    let (mood, moods) = watch::channel(Behaviour::Good);
    let slots = Arc::new(Semaphore::new(CONNECTIONS));
    let mut listeners = Vec::new();
    for (service, address) in args.services {
        let listener = TcpListener::bind(address).await.map_err(|error| {
            Failure::failed(
                format!("cannot listen on {address}: {error}"),
                "stop the process that uses this address",
            )
        })?;
        set_queue(&listener, QUEUE)?;
        let listener = Arc::new(listener);
        let voice = Arc::new(Responder { plane: args.name.clone(), service, mood: moods.clone() });
        tokio::spawn(accept(Arc::clone(&listener), voice, moods.clone(), Arc::clone(&slots)));
        listeners.push(listener);
    }
    echo("ready")?;
    let mut orders = orders();
    let mut fillers = Vec::new();
    while let Some(line) = orders.recv().await {
        let Some(next) = Behaviour::read(line.trim()) else {
            return Err(Failure::usage(
                format!("unknown order `{line}`"),
                "use good, error, cart-error, cart-asks IP:PORT or blackhole",
            ));
        };
        mood.send_replace(next);
        fillers.clear();
        let queue = if next == Behaviour::Blackhole { 0 } else { QUEUE };
        for listener in &listeners {
            set_queue(listener, queue)?;
        }
        if next == Behaviour::Blackhole {
            fillers = try_join_all(listeners.iter().map(|listener| fill(listener))).await?;
        }
        echo(line.trim())?;
    }
    Ok(Exit::Done)
}

/// Returns the lines of standard input. The blocking read cannot be cancelled, so it runs on its
/// own thread.
fn orders() -> mpsc::Receiver<String> {
    let (sender, receiver) = mpsc::channel(1);
    std::thread::spawn(move || {
        for line in std::io::stdin().lines() {
            let Ok(line) = line else { return };
            if sender.blocking_send(line).is_err() {
                return;
            }
        }
    });
    receiver
}

/// Changes the backlog of a listening socket. Linux allows this (`inet_listen`), and drops no
/// queued connection.
fn set_queue(listener: &TcpListener, length: i32) -> Result<(), Failure> {
    rustix::net::listen(listener, length)
        .map_err(|error| Failure::failed(format!("cannot set the listen queue: {error}"), ""))
}

/// Fills a zero-length backlog, so that further connection attempts go unanswered. One waiting
/// connection is normally enough.
async fn fill(listener: &TcpListener) -> Result<Vec<TcpStream>, Failure> {
    let wrong = |why: String| Failure::failed(format!("cannot fill the listen queue: {why}"), "");
    let address = listener.local_addr().map_err(|error| wrong(error.to_string()))?;
    let mut waiting = Vec::new();
    for _ in 0..FILLERS {
        match tokio::time::timeout(UNANSWERED, TcpStream::connect(address)).await {
            Err(_) => return Ok(waiting),
            Ok(Ok(stream)) => waiting.push(stream),
            Ok(Err(error)) => return Err(wrong(error.to_string())),
        }
    }
    Err(wrong(format!("{FILLERS} connections were accepted")))
}

fn echo(line: &str) -> Result<(), Failure> {
    let mut out = std::io::stdout().lock();
    writeln!(out, "{line}")
        .and_then(|()| out.flush())
        .map_err(|error| Failure::failed(format!("cannot write to standard output: {error}"), ""))
}

/// Returns whether a server answers a GET request with status 200 within a second.
pub(super) async fn is_served(server: SocketAddr, path: &str) -> bool {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    let ask = async {
        let mut stream = TcpStream::connect(server).await?;
        stream
            .write_all(
                format!("GET {path} HTTP/1.1\r\nHost: shop\r\nConnection: close\r\n\r\n")
                    .as_bytes(),
            )
            .await?;
        let mut response = Vec::new();
        stream.read_to_end(&mut response).await.map(|_| response.starts_with(b"HTTP/1.1 200"))
    };
    matches!(tokio::time::timeout(Duration::from_secs(1), ask).await, Ok(Ok(true)))
}

/// Builds the HTTP responses of one service.
struct Responder {
    plane: String,
    service: String,
    mood: watch::Receiver<Behaviour>,
}

async fn accept(
    listener: Arc<TcpListener>,
    voice: Arc<Responder>,
    mut moods: watch::Receiver<Behaviour>,
    slots: Arc<Semaphore>,
) {
    loop {
        if *moods.borrow_and_update() == Behaviour::Blackhole {
            if moods.changed().await.is_err() {
                return;
            }
            continue;
        }
        let Ok(slot) = Arc::clone(&slots).acquire_owned().await else { return };
        let accepted = tokio::select! {
            biased;
            changed = moods.changed() => match changed {
                Ok(()) => continue,
                Err(_) => return,
            },
            accepted = listener.accept() => accepted,
        };
        // Out of file descriptors, or the client has already gone.
        let Ok((stream, _)) = accepted else { continue };
        let voice = Arc::clone(&voice);
        tokio::spawn(async move {
            let answer = service_fn(move |request: Request<hyper::body::Incoming>| {
                let voice = Arc::clone(&voice);
                async move { Ok::<_, Infallible>(voice.answer(request.uri().path()).await) }
            });
            // Connection errors are ignored, since a client may disconnect at any time.
            let _ = http1::Builder::new()
                .timer(TokioTimer::new())
                .header_read_timeout(HEAD_TIMEOUT)
                .serve_connection(TokioIo::new(stream), answer)
                .await;
            drop(slot);
        });
    }
}

impl Responder {
    async fn answer(&self, path: &str) -> Response<Full<Bytes>> {
        let Self { plane, service, mood } = self;
        let mood = *mood.borrow();
        let broken = match mood {
            Behaviour::CartAsks(server) if path == CART => !is_served(server, "/").await,
            _ => mood == Behaviour::Error || (mood == Behaviour::CartError && path == CART),
        };
        let health = if broken { "is unhealthy" } else { "is healthy" };
        let body = Bytes::from(format!("{service} at {plane} {health}\n"));
        let mut response = Response::new(Full::new(body));
        if broken {
            *response.status_mut() = hyper::StatusCode::INTERNAL_SERVER_ERROR;
        }
        for (name, value) in [("x-plane", plane), ("x-service", service)] {
            if let Ok(value) = hyper::header::HeaderValue::from_str(value) {
                response.headers_mut().insert(name, value);
            }
        }
        response
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn service_argument_needs_a_name_and_a_socket_address() {
        assert_eq!(
            service("web=127.0.0.1:80"),
            Ok(("web".to_owned(), ([127, 0, 0, 1], 80).into()))
        );
        assert!(service("web").is_err());
        assert!(service("web=here:80").is_err());
    }

    #[test]
    fn full_backlog_drops_connects_until_it_is_raised() {
        let done: Result<(), Failure> = crate::block_on(async {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let address = listener.local_addr().unwrap();
            set_queue(&listener, 0)?;
            let fillers = fill(&listener).await?;
            assert!(!fillers.is_empty());
            let connect = tokio::time::timeout(UNANSWERED, TcpStream::connect(address)).await;
            assert!(connect.is_err(), "a connect was answered");
            set_queue(&listener, QUEUE)?;
            listener.accept().await.unwrap();
            TcpStream::connect(address).await.unwrap();
            Ok(())
        })
        .unwrap();
        done.unwrap();
    }
}
