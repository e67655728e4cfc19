//! Reasons for starting a confirmation round, and for changes of verdicts.

use super::entry::{Entry, build, catalogue};

catalogue! {
    suspected_by_drill() = "an outage is rehearsed" => "a drill simulates an outage";
    suspected_by_gateway() = "a gateway could not connect";
    suspected_by_leader() = "a probe failed";
    suspected_by_observer() = "an observer's probe failed";
    suspected_by_report() = "a report is not up" => "an observer reports a service as not up";
    verdict_changed(service, health, plane) = "{service} is {health} on {plane}";
    verdict_flapping(service, plane, stable_ms) =
        "{service} is flapping on {plane}: its changes are not listed until it has been stable for {stable_ms:span}";
    verdict_split(service, plane) = "observers disagree about {service} on {plane}";
    verdict_unknown(service, plane) = "too few observers can check {service} on {plane}";
    verdicts_changed(count, health, plane, services) = "{count} services changed to {health} on {plane}: {services}";
}
