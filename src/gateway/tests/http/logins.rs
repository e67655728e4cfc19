//! Tests NTLM and Negotiate: a connection that carries a login is pinned to its client.

use biplane_model::ProxyProtocol;

use super::*;

/// The first and the last message of a login at the test server.
const LOGIN: [&str; 2] = ["NTLM hello", "NTLM alice"];

/// Returns the status, the plane and the authenticated user, such as `200 east alice`.
fn served<B>(response: &Response<B>) -> String {
    let header = |name| response.headers().get(name).map_or("-", |it| it.to_str().expect("text"));
    format!("{} {} {}", response.status().as_u16(), header("plane"), header("user"))
}

fn mail(authorization: Option<&str>) -> hyper::http::request::Builder {
    let request = Request::get("http://shop.test/mail");
    authorization.into_iter().fold(request, |request, it| request.header("authorization", it))
}

impl Client {
    async fn mail(&mut self, authorization: Option<&str>) -> String {
        let request = mail(authorization).body(Full::default()).expect("a request");
        in_time(self.0.ready()).await.expect("the connection is open");
        let response = in_time(self.0.send_request(request)).await.expect("a response");
        let served = served(&response);
        in_time(response.collect()).await.expect("a whole body");
        served
    }

    async fn log_in(&mut self) -> String {
        assert!(self.mail(Some(LOGIN[0])).await.starts_with("401"));
        self.mail(Some(LOGIN[1])).await
    }
}

#[tokio::test]
async fn login_serves_only_its_client_and_ends_with_its_connection() {
    for (http2, proxy) in [(false, None), (true, None), (false, Some(ProxyProtocol::V1))] {
        let site = Site::start_with(|_, it| it.http2 = http2).await;
        site.world.publish_entry(1, "east", |it| it.proxy_protocol = proxy).await;
        let mut alice = site.world.client().await;
        let mut other = site.world.client().await;
        assert_eq!(alice.mail(None).await, "401 east -");
        assert_eq!(alice.mail(Some(LOGIN[0])).await, "401 east -");
        assert_eq!(other.mail(Some(LOGIN[1])).await, "401 east -", "it got no challenge");
        assert_eq!(alice.mail(Some(LOGIN[1])).await, "200 east alice");
        for _ in 0..20 {
            assert_eq!(alice.mail(None).await, "200 east alice");
        }
        assert_eq!(other.mail(None).await, "401 east -");
        assert_eq!(site.world.client().await.mail(None).await, "401 east -");
        drop((alice, other));
        until(|| site.east.logins() == 0).await;
        assert_eq!(site.world.client().await.mail(None).await, "401 east -");
    }
}

#[tokio::test]
async fn one_step_login_is_pinned_but_basic_and_bearer_are_pooled() {
    let site = Site::start().await;
    for scheme in ["Basic x", "Bearer x"] {
        assert_eq!(site.world.client().await.mail(Some(scheme)).await, "401 east -");
    }
    assert_eq!(site.east.connections(), 1);
    let mut alice = site.world.client().await;
    assert_eq!(alice.mail(Some("negotiate alice")).await, "200 east alice");
    assert_eq!(site.world.client().await.mail(None).await, "401 east -");
}

#[tokio::test]
async fn http2_login_serves_no_other_stream() {
    let site = Site::start().await;
    let mut proxy = protocols::http2_client(site.world.connect().await).await;
    for (authorization, wanted) in [
        (Some(LOGIN[0]), "401 east -"),
        (None, "401 east -"),
        (Some(LOGIN[1]), "200 east alice"),
        (None, "401 east -"),
        (Some("NTLM mallory"), "401 east -"),
    ] {
        let request = mail(authorization).body(()).expect("a request");
        let response = proxy.send_request(request, true).expect("sends").0;
        assert_eq!(served(&in_time(response).await.expect("a response")), wanted);
    }
    until(|| site.east.logins() == 0).await;
}

#[tokio::test]
async fn client_must_log_in_again_after_switchover() {
    let site = Site::start().await;
    let mut alice = site.world.client().await;
    assert_eq!(alice.log_in().await, "200 east alice");
    for (epoch, new, old) in [(2, "west", &site.east), (3, "east", &site.west)] {
        site.world.publish(epoch, new, OnSwitch::Drain).await;
        assert_eq!(alice.mail(None).await, format!("401 {new} -"));
        until(|| old.logins() == 0).await;
        assert_eq!(alice.log_in().await, format!("200 {new} alice"));
    }
}

#[tokio::test]
async fn logged_in_request_is_neither_hedged_nor_retried_on_5xx() {
    let hedge = Duration::from_millis(20);
    let site = Site::start_with(|_, it| it.hedge_after = Some(hedge)).await;
    let mut alice = site.world.client().await;
    assert_eq!(alice.log_in().await, "200 east alice");
    site.east.set(Behaviour::Hang);
    let fail = async {
        until(|| site.east.requests() == 3).await;
        tokio::time::sleep(5 * hedge).await;
        site.east.set(Behaviour::Status(500));
    };
    assert_eq!(tokio::join!(alice.mail(None), fail).0, "500 east alice");
    assert_eq!(site.west.requests(), 0);
}

#[tokio::test]
async fn login_on_fallback_plane_is_pinned() {
    let site = Site::start().await;
    site.east.set(Behaviour::Close);
    let mut alice = site.world.client().await;
    assert_eq!(alice.log_in().await, "200 west alice");
    assert_eq!(alice.mail(None).await, "200 west alice");
    assert_eq!(site.world.client().await.mail(None).await, "401 west -");
}
