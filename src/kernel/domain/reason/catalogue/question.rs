//! The reasons for asking the observers about a group.

use super::entry::{Entry, build, catalogue};

catalogue! {
    suspected_by_drill() = "an outage is rehearsed" => "a drill simulates an outage";
    suspected_by_gateway() = "a gateway could not connect";
    suspected_by_leader() = "a probe failed";
    suspected_by_observer() = "an observer's probe failed";
    suspected_by_report() = "a report is not up" => "an observer reports a service as not up";
}
