//! Counters of the DNS server.

use std::sync::atomic::{AtomicU64, Ordering};

use domain::base::iana::OptRcode;

use super::answer::{Transport, Verdict};

macro_rules! counters {
    ($($(#[$doc:meta])* $name:ident)*) => {
        /// A snapshot of the server's counters since its start.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        pub struct DnsCounters {$($(#[$doc])* pub $name: u64,)*}

        /// The live, atomic form of `DnsCounters`.
        #[derive(Debug, Default)]
        pub(super) struct Tally {$(pub(super) $name: Count,)*}

        impl Tally {
            pub(super) fn read(&self) -> DnsCounters {
                DnsCounters {$($name: self.$name.0.load(Ordering::Relaxed),)*}
            }
        }
    };
}

counters! {
    /// Messages received over UDP.
    udp_queries
    /// Messages received over TCP.
    tcp_queries
    /// Messages that must not be answered: responses, and messages shorter than a header.
    dropped
    /// Messages over their network's rate limit, which were truncated or dropped.
    limited
    /// NOERROR responses, with or without records.
    no_error
    /// NXDOMAIN responses.
    nx_domain
    /// FORMERR responses.
    form_err
    /// SERVFAIL responses.
    serv_fail
    /// NOTIMP responses.
    not_imp
    /// REFUSED responses.
    refused
    /// BADVERS responses.
    bad_vers
    /// Responses with the truncation bit.
    truncated
    /// Queries that caused a panic. Each panic failed only its own query.
    panics
    /// TCP connections accepted.
    tcp_accepted
    /// TCP connections closed at once, because there were too many.
    tcp_turned_away
    /// Socket errors.
    socket_errors
}

#[derive(Debug, Default)]
pub(super) struct Count(AtomicU64);

impl Count {
    /// Increments the counter and returns the new value.
    pub(super) fn up(&self) -> u64 {
        self.0.fetch_add(1, Ordering::Relaxed) + 1
    }
}

impl Tally {
    /// Counts one message and its outcome.
    pub(super) fn note(&self, transport: Transport, verdict: Verdict, out: &[u8]) {
        match transport {
            Transport::Udp => self.udp_queries.up(),
            Transport::Tcp => self.tcp_queries.up(),
        };
        let Verdict::Answered(rcode) = verdict else {
            self.dropped.up();
            return;
        };
        let count = match rcode {
            OptRcode::NOERROR => &self.no_error,
            OptRcode::NXDOMAIN => &self.nx_domain,
            OptRcode::FORMERR => &self.form_err,
            OptRcode::NOTIMP => &self.not_imp,
            OptRcode::REFUSED => &self.refused,
            OptRcode::BADVERS => &self.bad_vers,
            _ => &self.serv_fail,
        };
        count.up();
        if out.get(2).is_some_and(|flags| flags & 0x02 != 0) {
            self.truncated.up();
        }
    }
}
