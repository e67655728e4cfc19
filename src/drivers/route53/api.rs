//! The two requests that a driver makes to a hosted zone, within its account's rate limit.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use backon::{BackoffBuilder as _, ExponentialBackoff, ExponentialBuilder};
use biplane_kernel::driver::Failure;
use biplane_kernel::driver::limits::{BACKOFF_FIRST, BACKOFF_MAX};
use biplane_model::span_words;
use hyper::Method;
use tokio::time::{Instant, sleep, timeout};

use crate::addresses::plain;
use crate::aws::{CredentialCache, Credentials, Unsigned};
use crate::budget::{Priority, RequestBudget};
use crate::http::{Call, Http, Response};
use crate::settings::Route53Settings;
use crate::{limits, xml};

/// The record sets of each name, as XML.
pub(super) type Listing = BTreeMap<String, Vec<String>>;

/// One change of a batch. Each variant holds a record set as XML.
#[derive(Clone, Debug)]
pub(super) enum Change {
    Create(String),
    Delete(String),
}

impl Change {
    pub(super) fn set(&self) -> &str {
        let (Self::Create(set) | Self::Delete(set)) = self;
        set
    }

    fn to_xml(&self) -> String {
        let action = if matches!(self, Self::Create(_)) { "CREATE" } else { "DELETE" };
        let set = self.set();
        format!(
            "<Change><Action>{action}</Action><ResourceRecordSet>{set}</ResourceRecordSet></Change>"
        )
    }
}

/// The growing pause between the attempts of a throttled request.
#[derive(Debug)]
pub(super) struct Backoff {
    /// When the first attempt was throttled.
    since: Option<Instant>,
    pauses: ExponentialBackoff,
}

impl Default for Backoff {
    fn default() -> Self {
        // All drivers write at the same moment, and would collide again after equal pauses. The
        // jitter adds up to the whole pause.
        let pauses = ExponentialBuilder::new()
            .with_min_delay(BACKOFF_FIRST / 2)
            .with_max_delay(BACKOFF_MAX / 2)
            .without_max_times()
            .with_jitter()
            .with_jitter_seed(getrandom::u64().unwrap_or_default());
        Self { since: None, pauses: pauses.build() }
    }
}

/// The client of one hosted zone.
#[derive(Debug)]
pub(super) struct Api {
    /// The settings of any target in the zone. Its `records` are not used.
    pub(super) settings: Route53Settings,
    pub(super) http: Http,
    pub(super) timeout: Duration,
    pub(super) budget: Arc<RequestBudget>,
    pub(super) credentials: Arc<CredentialCache>,
}

impl Api {
    /// Lists the record sets of `names`. Each page begins at the first name that is still missing,
    /// so a large zone takes no more requests than there are names.
    pub(super) async fn list(
        &self,
        mut names: Vec<String>,
        priority: Priority,
    ) -> Result<Listing, Failure> {
        names.sort_by_cached_key(|name| Position::of(name).text);
        names.dedup();
        let mut listing = Listing::new();
        while let Some(start) = names.first().cloned() {
            let query = format!("maxitems={}&name={start}.", limits::RECORD_SETS);
            let answer = self.page(priority, &query).await?;
            if !answer.body.contains("ListResourceRecordSetsResponse") {
                return Err(failure(&answer));
            }
            let mut page = Page::parse(&start, &answer.body);
            for name in std::mem::take(&mut names) {
                match page.take(&name) {
                    Some(sets) => drop(listing.insert(name, sets)),
                    None => names.push(name),
                }
            }
        }
        Ok(listing)
    }

    /// Sends one batch, which Route 53 applies completely or not at all. A throttled batch is not
    /// repeated here, because it may no longer be needed.
    pub(super) async fn change(
        &self,
        changes: &[&Change],
        priority: Priority,
    ) -> Result<(), Failure> {
        self.request(priority, "", changes).await.map(drop)
    }

    /// Pauses after a throttled request. Returns false instead if requests have been throttled for
    /// `timeout`.
    pub(super) async fn back_off(&self, backoff: &mut Backoff) -> bool {
        if backoff.since.get_or_insert_with(Instant::now).elapsed() >= self.timeout {
            return false;
        }
        self.budget.exhaust();
        sleep(backoff.pauses.next().unwrap_or(BACKOFF_MAX)).await;
        true
    }

    /// Requests one page of a listing, and repeats the request while it is throttled.
    async fn page(&self, priority: Priority, query: &str) -> Result<Response, Failure> {
        let mut backoff = Backoff::default();
        loop {
            match self.request(priority, query, &[]).await {
                Err(Failure::Busy(_, None)) if self.back_off(&mut backoff).await => {}
                result => return result,
            }
        }
    }

    /// Sends one request within the budget, and returns its response if it was successful.
    async fn request(
        &self,
        priority: Priority,
        query: &str,
        changes: &[&Change],
    ) -> Result<Response, Failure> {
        let late = |_| {
            Failure::Unknown(format!("Route 53 did not answer in {}", span_words(self.timeout)))
        };
        self.budget.admit(priority, u32::try_from(changes.len()).unwrap_or(u32::MAX)).await;
        let credentials = self.credentials.get().await?;
        let sent = timeout(self.timeout, self.send(&credentials, query, changes));
        let answer = sent.await.map_err(late)??;
        if answer.status.is_success() {
            return Ok(answer);
        }
        if answer.status == 403 || xml::text(&answer.body, "Code").starts_with("ExpiredToken") {
            self.credentials.note_refusal();
        }
        Err(failure(&answer))
    }

    async fn send(
        &self,
        credentials: &Credentials,
        query: &str,
        changes: &[&Change],
    ) -> Result<Response, Failure> {
        let Route53Settings { url, region, zone_id, .. } = &self.settings;
        let (method, slash, body) = match changes {
            [] => (Method::GET, "", String::new()),
            changes => (Method::POST, "/", batch(changes)),
        };
        let base = url.path.trim_end_matches('/');
        let path = format!("{base}/2013-04-01/hostedzone/{zone_id}/rrset{slash}");
        let path = if query.is_empty() { path } else { format!("{path}?{query}") };
        let unsigned = Unsigned {
            method: method.as_str(),
            host: &url.authority(),
            target: &path,
            body: &body,
        };
        let mut headers = credentials
            .sign(&unsigned, region)
            .map_err(|error| Failure::Invalid(format!("cannot sign the request: {error}")))?;
        headers.push(("content-type", "application/xml".to_owned()));
        self.http
            .send(url, Call { method, target: &path, headers: &headers, body, secret: None })
            .await
    }
}

fn batch(changes: &[&Change]) -> String {
    let changes: String = changes.iter().map(|change| change.to_xml()).collect();
    format!(
        "<ChangeResourceRecordSetsRequest xmlns=\"https://route53.amazonaws.com/doc/2013-04-01/\">\
         <ChangeBatch><Changes>{changes}</Changes></ChangeBatch></ChangeResourceRecordSetsRequest>"
    )
}

/// The place of a name in a listing. Route 53 sorts by the text of the reversed name, and some
/// compatible servers by its labels. The two orders differ for names such as `shop` and `shop-2`.
struct Position {
    text: String,
    labels: Vec<String>,
}

impl Position {
    fn of(name: &str) -> Self {
        let labels: Vec<String> = name.rsplit('.').map(str::to_owned).collect();
        Self { text: labels.join(".") + ".", labels }
    }

    /// Returns whether this name comes before `other` in both orders. An escape such as `\052`
    /// sorts as the character that it stands for, so only the text of `other` before its first
    /// escape is compared.
    fn precedes(&self, other: &Self) -> bool {
        let known = other.text.split('\\').next().unwrap_or_default();
        self.text.as_str() < known && self.labels < other.labels
    }
}

/// One page of a listing.
struct Page<'a> {
    start: &'a str,
    /// The name with which the next page would begin.
    next: Option<String>,
    sets: Listing,
}

impl<'a> Page<'a> {
    fn parse(start: &'a str, body: &str) -> Self {
        let mut sets = Listing::new();
        for set in xml::elements(body, "ResourceRecordSet") {
            sets.entry(plain(&xml::text(set, "Name"))).or_default().push(set.to_owned());
        }
        let next = xml::texts(body, "NextRecordName").first().map(|name| plain(name));
        Self { start, next, sets }
    }

    /// Returns the record sets of `name`, or `None` if another page may have some.
    fn take(&mut self, name: &str) -> Option<Vec<String>> {
        let sets = self.sets.remove(name);
        let position = Position::of(name);
        let within = Position::of(self.start).precedes(&position)
            && self.next.as_ref().is_none_or(|next| position.precedes(&Position::of(next)));
        let complete = sets.is_some() && self.next.as_deref() != Some(name);
        (name == self.start || within || complete).then(|| sets.unwrap_or_default())
    }
}

/// Returns whether Route 53 throttled the request. It answers that with status 400, so only the
/// error code shows it.
fn is_throttled(answer: &Response) -> bool {
    matches!(&*xml::text(&answer.body, "Code"), "Throttling" | "PriorRequestNotComplete")
}

fn failure(answer: &Response) -> Failure {
    let code = xml::text(&answer.body, "Code");
    let messages = xml::texts(&answer.body, "Message");
    // A batch can fail for several reasons, and a conflict must not hide a name that is wrong.
    // The refusal of an alias says "not found" too.
    let is_refusal = |it: &&String| it.contains("not permitted") || it.contains("create an alias");
    let refusal = messages.iter().find(is_refusal);
    let message = refusal.or_else(|| messages.first()).map_or("", String::as_str);
    let failure = answer.failure("Route 53", &format!("{code} {message}"));
    let conflict =
        ["not found", "do not match", "already exists"].iter().any(|it| message.contains(it));
    if is_throttled(answer) {
        Failure::Busy(failure.to_string(), answer.retry_after)
    } else if conflict && refusal.is_none() && answer.body.contains("InvalidChangeBatch") {
        Failure::Newer
    } else {
        failure
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_with_status_400_are_classified_by_body() {
        for (code, message, result) in [
            ("Throttling", "Rate exceeded", "busy"),
            ("PriorRequestNotComplete", "", "busy"),
            (
                "InvalidChangeBatch",
                "Tried to delete a set but the values provided do not match",
                "newer",
            ),
            ("InvalidChangeBatch", "RRSet with DNS name a. is not permitted in zone b.", "invalid"),
            ("InvalidChangeBatch", "[a. was not found, c. is not permitted in zone b.]", "invalid"),
            (
                "InvalidChangeBatch",
                "Tried to create an alias that targets a., but that target was not found",
                "invalid",
            ),
        ] {
            let body = format!("<Error><Code>{code}</Code><Message>{message}</Message></Error>");
            let answer = Response {
                status: hyper::StatusCode::BAD_REQUEST,
                retry_after: None,
                body,
                sent: biplane_net::headers::RequestHeaders::default(),
            };
            assert_eq!(failure(&answer).word(), result, "{code}");
        }
    }

    #[test]
    fn name_counts_as_absent_only_if_the_page_would_show_it() {
        let set = |name| format!("<ResourceRecordSet><Name>{name}.</Name></ResourceRecordSet>");
        let found = |next: &str, name| {
            let body =
                set("D.z") + &set("m.z") + &format!("<NextRecordName>{next}.</NextRecordName>");
            Page::parse("c.z", &body).take(name).map(|sets| sets.len())
        };
        for (name, sets) in [
            ("c.z", Some(0)),
            ("_biplane.c.z", Some(0)),
            ("d.z", Some(1)),
            ("c-2.z", None),
            ("m.z", None),
            ("n.z", None),
        ] {
            assert_eq!(found("m.z", name), sets, "{name}");
        }
        assert_eq!(found("\\052.m.z", "1.m.z"), None, "a wildcard sorts before digits");
    }
}
