//! A test plane that speaks HTTP/1.1 and HTTP/2, and fails on demand.

use std::io;
use std::sync::Mutex;
use std::sync::atomic::AtomicUsize;

use futures_util::StreamExt as _;
use http_body_util::StreamBody;
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::{Frame, Incoming};
use hyper::http::request::Parts;
use hyper::http::response::Builder;
use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper_util::rt::TokioExecutor;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncWrite, BufReader};
use tokio_rustls::TlsAcceptor;

use super::*;

/// The server's reaction to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Behaviour {
    /// Responds with this status. The body echoes the request.
    Status(u16),
    /// Waits until the behaviour changes.
    Hang,
    /// Closes the connection.
    Close,
}

#[derive(Debug)]
pub(super) struct State {
    name: &'static str,
    behaviour: watch::Sender<Behaviour>,
    connections: AtomicUsize,
    open: AtomicUsize,
    requests: AtomicUsize,
    logins: AtomicUsize,
    /// For each request body that has ended: whether it was complete.
    pub(super) uploads: Mutex<Vec<bool>>,
}

pub(super) struct Server {
    pub(super) address: SocketAddr,
    pub(super) state: Arc<State>,
}

impl Server {
    pub(super) async fn start(name: &'static str, tls: Option<TlsAcceptor>) -> Self {
        let listener = TcpListener::bind(local()).await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let (connections, open, requests, logins, uploads) = Default::default();
        let behaviour = watch::Sender::new(Behaviour::Status(200));
        let state =
            Arc::new(State { name, behaviour, connections, open, requests, logins, uploads });
        let server = Self { address, state: Arc::clone(&state) };
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let state = Arc::clone(&state);
                let tls = tls.clone();
                state.connections.fetch_add(1, Ordering::SeqCst);
                state.open.fetch_add(1, Ordering::SeqCst);
                tokio::spawn(async move {
                    if let Some(tls) = tls {
                        if let Ok(stream) = tls.accept(stream).await {
                            serve(&state, stream).await;
                        }
                    } else {
                        serve(&state, stream).await;
                    }
                    state.open.fetch_sub(1, Ordering::SeqCst);
                });
            }
        });
        server
    }

    pub(super) fn set(&self, behaviour: Behaviour) {
        self.state.behaviour.send_replace(behaviour);
    }

    /// Returns the number of connections accepted so far.
    pub(super) fn connections(&self) -> usize {
        self.state.connections.load(Ordering::SeqCst)
    }

    pub(super) fn open(&self) -> usize {
        self.state.open.load(Ordering::SeqCst)
    }

    /// Returns the number of open connections on which a user has logged in.
    pub(super) fn logins(&self) -> usize {
        self.state.logins.load(Ordering::SeqCst)
    }

    /// Returns the number of request heads received so far.
    pub(super) fn requests(&self) -> usize {
        self.state.requests.load(Ordering::SeqCst)
    }
}

/// The login of one connection. As with NTLM, `NTLM hello` gets a challenge, and `NTLM USER` then
/// logs in. As with Kerberos, `negotiate USER` logs in at once.
#[derive(Default)]
struct Login {
    challenged: bool,
    user: Option<String>,
}

impl Login {
    /// Builds the response head for a page that needs a login.
    fn check(&mut self, state: &State, request: &Parts, response: Builder) -> Builder {
        let authorization = request.headers.get("authorization");
        let user = match authorization.and_then(|it| it.to_str().ok()?.split_once(' ')) {
            Some(("NTLM", "hello")) => {
                self.challenged = true;
                return response.status(401).header("www-authenticate", "NTLM challenge");
            }
            Some(("NTLM", user)) if self.challenged => Some(user),
            Some(("negotiate", user)) => Some(user),
            _ => None,
        };
        if user.is_some_and(|user| self.user.replace(user.to_owned()).is_none()) {
            state.logins.fetch_add(1, Ordering::SeqCst);
        }
        match &self.user {
            Some(user) => response.header("user", user),
            None => response.status(401).header("www-authenticate", "Negotiate, NTLM"),
        }
    }
}

async fn serve(state: &Arc<State>, stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) {
    let mut stream = BufReader::new(stream);
    let mut proxy = String::new();
    if stream.fill_buf().await.is_ok_and(|first| first.starts_with(b"PROXY ")) {
        stream.read_line(&mut proxy).await.expect("a line");
    }
    let http2 = stream.fill_buf().await.is_ok_and(|first| first.starts_with(b"PRI "));
    let login = Arc::new(Mutex::new(Login::default()));
    let service =
        service_fn(|request| answer(Arc::clone(state), proxy.clone(), Arc::clone(&login), request));
    let stream = TokioIo::new(stream);
    let _ = if http2 {
        http2::Builder::new(TokioExecutor::new()).serve_connection(stream, service).await
    } else {
        http1::Builder::new().serve_connection(stream, service).with_upgrades().await
    };
    if login.lock().expect("no panic").user.is_some() {
        state.logins.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Reads a body in its own task, so that its end is recorded even if the request is dropped.
async fn upload(state: Arc<State>, body: Incoming) -> io::Result<Bytes> {
    let read = tokio::spawn(async move {
        let body = body.collect().await;
        state.uploads.lock().expect("no panic").push(body.is_ok());
        body
    });
    Ok(read.await?.map_err(io::Error::other)?.to_bytes())
}

async fn answer(
    state: Arc<State>,
    proxy: String,
    login: Arc<Mutex<Login>>,
    mut request: Request<Incoming>,
) -> io::Result<Response<UnsyncBoxBody<Bytes, io::Error>>> {
    state.requests.fetch_add(1, Ordering::SeqCst);
    let upgrade = hyper::upgrade::on(&mut request);
    let (head, body) = request.into_parts();
    let body = upload(Arc::clone(&state), body).await?;
    let mut behaviour = state.behaviour.subscribe();
    let behaviour = *behaviour.wait_for(|it| *it != Behaviour::Hang).await.expect("it is held");
    let Behaviour::Status(status) = behaviour else { return Err(io::Error::other("on order")) };
    let mut text = format!("{proxy}{} {} {:?}\n", head.method, head.uri, head.version);
    for (name, value) in &head.headers {
        text += &format!("{name}: {}\n", value.to_str().expect("text"));
    }
    text += &format!("\n{}", String::from_utf8_lossy(&body));
    let response = Response::builder().status(status).header("plane", state.name);
    let whole = Full::from(text).map_err(io::Error::other).boxed_unsync();
    let response = match head.uri.path() {
        path @ ("/endless" | "/events") => {
            let response = if path == "/events" {
                response.header("content-type", "text/event-stream")
            } else {
                response
            };
            let first = futures_util::stream::iter([Ok(Frame::data(Bytes::from("begun")))]);
            response
                .body(StreamBody::new(first.chain(futures_util::stream::pending())).boxed_unsync())
        }
        "/cut" => {
            let first = futures_util::stream::iter([Ok(Frame::data(Bytes::from("begun")))]);
            let end = futures_util::stream::once(async {
                tokio::time::sleep(Duration::from_millis(50)).await;
                Err(io::Error::other("on order"))
            });
            response.body(StreamBody::new(first.chain(end)).boxed_unsync())
        }
        path @ ("/socket" | "/socket-dies") => {
            let lives = path == "/socket";
            tokio::spawn(async move {
                let Some(socket) = upgrade.await.ok().filter(|_| lives) else { return };
                let (mut reading, mut writing) = tokio::io::split(TokioIo::new(socket));
                let _ = tokio::io::copy(&mut reading, &mut writing).await;
            });
            let response = response.status(101).header("connection", "upgrade");
            response.header("upgrade", "websocket").body(UnsyncBoxBody::default())
        }
        "/mail" => login
            .lock()
            .expect("no panic")
            .check(&state, &head, response)
            .body(UnsyncBoxBody::default()),
        "/hop" => response.header("connection", "secret").header("secret", "1").body(whole),
        _ => response.body(whole),
    };
    Ok(response.expect("a response"))
}
