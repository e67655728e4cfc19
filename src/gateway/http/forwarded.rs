//! Determines the user of a request, who may be behind trusted proxies, and tells the planes.

use std::hash::BuildHasher as _;
use std::net::{IpAddr, SocketAddr};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};

use biplane_model::lot;
use foldhash::quality::FixedState;
use hyper::header::{HeaderMap, HeaderName, HeaderValue};
use sha2::{Digest as _, Sha256};

use super::paths::Visitor;
use super::session::Session;
use super::{claims, headers};
use crate::limits;

const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
const FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");
const REAL_IP: HeaderName = HeaderName::from_static("x-real-ip");
pub(super) const FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");
pub(super) const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// The origin of a request.
#[derive(Clone, Copy, Debug)]
pub(super) struct User {
    pub(super) address: IpAddr,
    /// Whether the user's own connection has TLS.
    pub(super) https: bool,
}

impl User {
    pub(super) fn of(headers: &HeaderMap, session: &Session) -> Self {
        let mut user =
            Self { address: session.client.address(), https: session.front.tls.is_some() };
        if !session.is_trusted {
            return user;
        }
        // Each proxy appends its client. Addresses before the last untrusted one may be forged.
        for address in headers::items(headers, FORWARDED_FOR).rev().map_while(parse_address) {
            user.address = address;
            if !session.front.mode.trusts(address) {
                break;
            }
        }
        if let Some(scheme) = headers::items(headers, FORWARDED_PROTO).next() {
            user.https =
                scheme.eq_ignore_ascii_case(b"https") || scheme.eq_ignore_ascii_case(b"wss");
        }
        user
    }

    /// Returns whether this is the address of a known proxy that has not named the user.
    pub(super) fn is_known_proxy(self, session: &Session) -> bool {
        self.address == session.client.address() && session.is_known_proxy()
    }

    /// Tells visitors apart, also behind a proxy that is not trusted. One who forges the header
    /// reveals only their own paths.
    pub(super) fn visitor(self, headers: &HeaderMap, session: &Session) -> Visitor {
        self.visitor_named(headers.get(FORWARDED_FOR), session)
    }

    /// Like [`Self::visitor`], for a request with this `X-Forwarded-For`.
    pub(super) fn visitor_named(self, named: Option<&HeaderValue>, session: &Session) -> Visitor {
        let named = named.map(HeaderValue::as_bytes);
        if named.is_none() && self.is_known_proxy(session) {
            return Visitor::Anyone;
        }
        let sender = named.ok_or_else(|| lot(self.address, b""));
        Visitor::One(FixedState::default().hash_one(sender) as u32)
    }

    pub(super) const fn scheme(self) -> &'static str {
        if self.https { "https" } else { "http" }
    }

    /// Adds `X-Forwarded-For` and `X-Forwarded-Proto`, in place of what the user may have claimed.
    pub(super) fn announce(self, headers: &mut HeaderMap, session: &Session) {
        if !session.is_trusted {
            claims::remove_proxy_headers(headers);
        } else if headers.contains_key(REAL_IP) && headers.contains_key(FORWARDED_FOR) {
            // A CDN passes this one on from its visitor.
            let address = HeaderValue::try_from(self.address.to_string());
            headers.insert(REAL_IP, address.expect("an address is a valid value"));
        }
        if headers.append(FORWARDED_FOR, session.address.clone()) {
            headers::join(headers, FORWARDED_FOR, b", ");
        }
        headers.insert(FORWARDED_PROTO, HeaderValue::from_static(self.scheme()));
    }
}

/// Parses an item of `X-Forwarded-For`. Some load balancers add the port, or brackets.
fn parse_address(item: &[u8]) -> Option<IpAddr> {
    let text = str::from_utf8(item).ok()?;
    let bare = text.trim_matches(['[', ']']).parse::<IpAddr>();
    Some(bare.or_else(|_| text.parse().map(|it: SocketAddr| it.ip())).ok()?.to_canonical())
}

/// Returns a trusted proxy's id for a request, or a new one. An id needs no escaping in a page.
pub(super) fn request_id(headers: &HeaderMap, session: &Session) -> HeaderValue {
    let is_plain = |id: &&HeaderValue| {
        (1..=limits::REQUEST_ID_BYTES).contains(&id.len())
            && id.as_bytes().iter().all(|it| it.is_ascii_alphanumeric() || b"-_.=:+/@".contains(it))
    };
    let given = headers.get(REQUEST_ID).filter(|_| session.is_trusted).filter(is_plain);
    given.cloned().unwrap_or_else(new_request_id)
}

/// Hashes a counter, which saves a system call, and does not show clients the volume of traffic.
fn new_request_id() -> HeaderValue {
    static COUNTER: AtomicU64 = AtomicU64::new(0);
    static SEED: LazyLock<[u8; 16]> = LazyLock::new(|| {
        let mut seed = [0; 16];
        getrandom::fill(&mut seed).expect("the system has a source of random numbers");
        seed
    });
    let number = COUNTER.fetch_add(1, Ordering::Relaxed);
    let digest = Sha256::new_with_prefix(*SEED).chain_update(number.to_be_bytes()).finalize();
    HeaderValue::try_from(hex::encode(&digest[..16])).expect("hexadecimal digits are a valid value")
}
