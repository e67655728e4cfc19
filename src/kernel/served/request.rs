//! A user's request as the record sees it: its attempts, and how each was answered.

use std::time::Duration;

use biplane_model::{Epoch, PlaneName, RouteEntry};

use super::changes::Class;
use super::totals::FailureKind;
use crate::experiment::{self, Arm, Outcome, Plan};

/// How a plane answered one attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// A status below 300, or 304. For a connection, any first response that is no HTTP 5xx.
    Success,
    Redirect,
    /// A 4xx status.
    Refusal,
    /// A rate limiter has held this client back. The plane has not failed.
    Limited,
    /// A 5xx status that is not in `retry_statuses`, such as that of a maintenance page. It fails
    /// users, but is no reason to leave a plane.
    Maintenance,
    /// The client stopped waiting. That is a timeout, unless the route is a long poll.
    GaveUp,
    Failed(FailureKind),
}

impl Answer {
    /// Classifies the status of a complete response.
    pub fn of_status(status: u16, retry_statuses: &[u16]) -> Self {
        match status {
            ..300 | 304 => Self::Success,
            _ if retry_statuses.contains(&status) => Self::Failed(FailureKind::ServerError),
            300..400 => Self::Redirect,
            400..500 => Self::Refusal,
            500.. => Self::Maintenance,
        }
    }

    pub(super) const fn class(self) -> Option<Class> {
        match self {
            Self::Success => Some(Class::Success),
            Self::Redirect => Some(Class::Redirect),
            Self::Refusal => Some(Class::Refusal),
            Self::Limited | Self::Maintenance | Self::GaveUp | Self::Failed(_) => None,
        }
    }

    pub(super) const fn failure(self) -> Option<FailureKind> {
        match self {
            Self::Success | Self::Redirect | Self::Refusal | Self::Limited => None,
            Self::Maintenance => Some(FailureKind::ServerError),
            Self::GaveUp => Some(FailureKind::Timeout),
            Self::Failed(kind) => Some(kind),
        }
    }

    const fn outcome(self) -> Outcome {
        match self {
            Self::Success => Outcome::Passed,
            Self::Redirect | Self::Refusal | Self::Limited | Self::Maintenance => Outcome::Rejected,
            Self::GaveUp | Self::Failed(_) => Outcome::Failed,
        }
    }
}

/// One request to one plane.
#[derive(Clone, Copy, Debug)]
pub struct Attempt {
    /// See [`plane_index`].
    pub plane: usize,
    pub answer: Answer,
    /// Absent without an HTTP response.
    pub status: Option<u16>,
    /// The time until the response began, or until the client gave up.
    pub wait: Duration,
}

/// A user's request or connection that has ended.
#[derive(Clone, Copy, Debug)]
pub struct Request {
    pub epoch: Epoch,
    /// The plane that the user is sent to.
    pub plane: usize,
    /// A hash of the client's address.
    pub client: u64,
    /// Whether the client is known to be a proxy, or says that it is one.
    pub is_from_proxy: bool,
    /// A hash of the host, the pattern of the path, and `is_write`. All gateways compute the same.
    pub route: u32,
    /// A hash of everything that a client could change to provoke an error.
    pub fingerprint: u64,
    pub is_write: bool,
    /// Whether it is a TCP connection. In some protocols, no server ever responds.
    pub is_connection: bool,
    /// Whether a drill has failed it. The answer to a delayed request is the plane's own.
    pub is_injected: bool,
    pub plan: Plan,
    /// In the order in which they ended.
    pub attempts: [Option<Attempt>; 3],
    /// The plane whose response the user got.
    pub served_by: Option<usize>,
    /// The way in which the gateway itself failed it: by a cut, without a lease, or at its limit.
    pub dropped: Option<FailureKind>,
}

impl Request {
    pub fn add(&mut self, attempt: Attempt) {
        if let Some(free) = self.attempts.iter_mut().find(|it| it.is_none()) {
            *free = Some(attempt);
        }
    }

    /// Returns the attempt whose response the user got.
    pub fn delivered(&mut self) -> Option<&mut Attempt> {
        let plane = self.served_by?;
        self.attempts.iter_mut().flatten().rfind(|it| it.plane == plane)
    }

    pub(super) fn attempts(&self) -> impl Iterator<Item = &Attempt> {
        self.attempts.iter().flatten()
    }

    pub(super) fn answers(&self, plane: usize) -> impl Iterator<Item = Answer> {
        self.attempts().filter(move |it| it.plane == plane).map(|it| it.answer)
    }

    /// Returns every failure, also those that a retry has made up for.
    pub(super) fn failures(&self) -> impl Iterator<Item = FailureKind> {
        self.attempts().filter_map(|it| it.answer.failure()).chain(self.dropped)
    }

    /// Returns how the request failed for its user.
    pub(super) fn failure(&self) -> Option<FailureKind> {
        let answer = match self.served_by {
            Some(plane) => self.answers(plane).last(),
            None => self.attempts().last().map(|it| it.answer),
        };
        self.dropped.or_else(|| answer?.failure())
    }

    pub(super) fn in_experiment(&self) -> experiment::Request {
        let mut here = self.answers(self.plane).map(Answer::outcome);
        let there = self.answers(1 - self.plane).next().map(Answer::outcome);
        let (first, control) = (here.next(), here.next());
        let is_diverted = self.plan.arm == Some(Arm::There);
        experiment::Request {
            plan: self.plan,
            here: first.filter(|_| !is_diverted),
            control,
            there,
        }
    }
}

/// Returns a plane's position in the order of the planes' names, on which all gateways agree.
pub fn plane_index(entry: &RouteEntry, plane: &PlaneName) -> usize {
    usize::from(entry.upstream.keys().next() != Some(plane))
}
