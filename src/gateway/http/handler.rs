//! Handles one request, from its arrival to the head of its response.

use std::convert::Infallible;
use std::sync::Arc;

use biplane_kernel::served::FailureKind;
use futures_util::future::BoxFuture;
use hyper::body::Incoming;
use hyper::header::{CONNECTION, CONTENT_LENGTH, HeaderValue};
use hyper::rt::Executor as _;
use hyper::service::Service;
use hyper::upgrade::OnUpgrade;
use hyper::{Request, Response, StatusCode, Version};
use tokio::time::sleep;

use super::attempt::PlaneResponse;
use super::body::{PlaneBody, ResponseBody, Source, is_event_stream};
use super::failure::Failure;
use super::forward::forward;
use super::forwarded::REQUEST_ID;
use super::front::Backend;
use super::inject::DRILL;
use super::record::Record;
use super::request::{Kind, Outgoing};
use super::session::Session;
use super::tunnel::Tunnel;
use super::upload::Upload;
use super::{confirm, grpc, local};
use crate::hold::Closing;
use crate::in_flight::Slot;
use crate::limits;
use crate::link::Access;
use crate::when_woken::WhenWoken;

/// The hyper service that handles the requests of one connection.
pub(super) struct Requests(pub(super) Arc<Session>);

impl Service<Request<Incoming>> for Requests {
    type Response = Response<ResponseBody>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

    fn call(&self, request: Request<Incoming>) -> Self::Future {
        let busy = self.0.begin();
        let mut request = Outgoing::new(request, &self.0);
        // `Box::pin` would build the future on the stack, and copy its kilobytes.
        let handling = Box::write(Box::new_uninit(), async move {
            let session = &busy.session;
            let backend = session.front.backend(&request);
            request.record = Record::begin(session, &backend.route.name, &request);
            if let Some(mirror) = &backend.mirror {
                mirror.select(&mut request, session.is_trusted);
            }
            request.spare_headers();
            let answer = answer(session, backend, &request).await;
            let response = finish(session, backend, &mut request, answer);
            Ok(response.map(|source| ResponseBody::new(source, &mut request, busy)))
        });
        Box::into_pin(handling)
    }
}

async fn answer(
    session: &Session,
    backend: &Arc<Backend>,
    request: &Outgoing,
) -> Result<Response<Source>, Failure> {
    let mode = &session.front.mode;
    if let Some(failure) = request.invalid {
        return Err(failure);
    }
    if let Some(token) = request.path.path().strip_prefix(local::ACME_PATH) {
        if let Some(response) = local::own_challenge(session, request, token) {
            return Ok(response);
        }
        if let Some(webroot) = &mode.acme_webroot {
            return local::acme_challenge(request, webroot, token).await;
        }
    }
    if let Some(port) = mode.redirect_to_https.filter(|_| !request.user.https) {
        return local::redirect(request, port);
    }
    // A health check that waited would count against the plane.
    let mut running = if request.is_probe {
        None
    } else {
        Some(backend.route.hold.pass(&request.share).await.ok_or(Failure::HoldFull)?)
    };
    let (mut answer, mut visit) = forward(session, backend, request, running.as_mut()).await?;
    let mut gate = None;
    if request.access() == Access::MayWrite {
        let held = Box::pin(confirm::hold_head(session.shared(), backend, answer)).await;
        if let Some(visit) = visit.as_mut().filter(|_| held.is_err()) {
            visit.broke_off(FailureKind::Cut);
        }
        (answer, gate) = held?;
    }
    let PlaneResponse { mut response, connection, ahead, slot, .. } = *answer;
    let is_grpc = request.kind == Kind::Grpc && grpc::is_grpc(response.headers());
    if is_grpc {
        // The gateway may end the call early.
        response.headers_mut().remove(CONTENT_LENGTH);
    }
    let messages = is_grpc.then(Box::default);
    let (version, backend) = (response.version(), Arc::clone(backend));
    // A stream has no end to wait for, and its plane is mostly idle.
    let has_events = is_event_stream(response.headers());
    let is_stream = has_events || response.status() == StatusCode::SWITCHING_PROTOCOLS;
    Ok(response.map(|body| {
        Source::Plane(Box::new(PlaneBody {
            body,
            version,
            messages,
            connection,
            backend,
            ahead,
            gate,
            visit: visit.filter(|_| !has_events),
            streams_at: is_grpc.then(|| Box::pin(sleep(limits::STREAM_SERVED_AFTER))),
            running: running.filter(|_| request.kind == Kind::Plain && !is_stream),
            slot: if is_stream { Slot::default() } else { slot },
            read: 0,
            stalled: None,
            has_events,
            closes: None,
        }))
    }))
}

/// Makes the head that the client gets.
fn finish(
    session: &Arc<Session>,
    backend: &Backend,
    request: &mut Outgoing,
    answer: Result<Response<Source>, Failure>,
) -> Response<Source> {
    let response = answer.unwrap_or_else(|failure| {
        local::report(session, backend, failure);
        request.record.iter().for_each(|record| record.set_error(Some(failure)));
        local::error(session, request, failure)
    });
    let (mut head, mut source) = response.into_parts();
    let switches = head.status == StatusCode::SWITCHING_PROTOCOLS;
    let visit = switches.then(|| source.take_visit()).flatten();
    let connection = source.connection();
    let from = connection.map(|it| &it.to);
    head.version = Version::HTTP_11;
    if let Some(id) = request.id.as_ref().filter(|_| session.front.mode.request_id) {
        head.headers.insert(REQUEST_ID, id.clone());
    }
    if let Some(drill) = request.drill.get() {
        head.headers.extend(HeaderValue::try_from(drill.to_string()).ok().map(|id| (DRILL, id)));
    }
    for change in &backend.headers.response {
        change.apply(&mut head.headers, |variable| request.value_of(variable, from));
    }
    request.record.iter().for_each(|record| record.responded(head.status, from));
    if switches
        && let (Some(client), Some(connection)) = (request.upgrade.take(), connection)
        && let Some(plane) = head.extensions.remove::<OnUpgrade>()
    {
        session.flags.upgraded.set(true);
        session.flags.stays_with_hyper.set(true);
        // As a task of the plane's connection, the tunnel is cut with it.
        let (record, busy) = (request.record.take(), session.begin());
        let tunnel =
            Tunnel { client, plane, record, visit, busy, charge: request.charge.take() }.run();
        let gives_way = session.cut().clone().cancelled_owned();
        let closes = backend.route.hold.closes(Closing::Streams);
        connection.tasks.execute(async move {
            tokio::select! {
                () = tunnel => {}
                () = closes => {}
                () = WhenWoken::new(Box::pin(gives_way)) => {}
            }
        });
    }
    // A client that got no `100 Continue` may send its body or not, so no request can follow.
    let awaits_continue = request.upload.as_ref().is_some_and(Upload::awaits_continue);
    let is_last = awaits_continue || session.flags.closing.get();
    if is_last && !request.is_multiplexed() && !session.flags.upgraded.get() {
        head.headers.append(CONNECTION, HeaderValue::from_static("close"));
    }
    Response::from_parts(head, source)
}
