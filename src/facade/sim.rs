//! The deterministic simulator.

pub mod adopt {
    pub use biplane_sim::adopt::{Adopted, adopt};
}

pub mod campaign {
    pub use biplane_sim::campaign::{
        LONG, Options, Outcome, StorageChoice, Summary, drawn, run_seed, run_seeds, search, spread,
        summary,
    };
}

pub mod certificates {
    pub use biplane_sim::certificates::{
        Certificate, CertificateAction, Files, Hosts, Party, Step,
    };
}

pub mod clock {
    pub use biplane_sim::clock::{Clock, wall_at};
}

pub mod comparison {
    pub use biplane_sim::comparison::{Kind, Mistake, Outcome, Score, calm_day, with_faults};
}

pub mod counts {
    pub use biplane_sim::counts::{Class, Counts};
}

pub mod cuts {
    pub use biplane_sim::cuts::Cuts;
}

pub mod database {
    pub use biplane_sim::database::{
        Database, DatabaseFact, DatabaseTrouble, Followed, Observation, Server, Write,
    };
}

pub mod distance {
    pub use biplane_sim::distance::Distance;
}

pub mod drivers {
    pub use biplane_sim::drivers::{Faults, Flaw, run};
}

pub mod frame {
    pub use biplane_sim::frame::{Kind, name_of};
}

pub mod gateway {
    pub use biplane_sim::gateway::{Gateway, NAMES, Served, name};
}

pub mod holders {
    pub use biplane_sim::holders::{
        AGENTS, gateway_at, gateway_of, holder_name, host_name, one_process, plane_of,
    };
}

pub mod host {
    pub use biplane_sim::host::Host;
}

pub mod lifecycle {
    pub use biplane_sim::lifecycle::{LifecycleAction, OLD_RULESET, Return};
}

pub mod outages {
    pub use biplane_sim::outages::{Fate, Symptom, UserCounts};
}

pub mod paths {
    pub use biplane_sim::paths::{PathState, Paths, Via, Visit};
}

pub mod picture {
    pub use biplane_sim::picture::{
        Band, Class, Event, Fate, Head, Lane, LaneKind, Message, Picture, Recorder, Strip, html,
        jsonl,
    };
}

pub mod queue {
    pub use biplane_sim::queue::{MS, Micros, Queue, SECOND};
}

pub mod receivers {
    pub use biplane_sim::receivers::{NAMES, ReceiverBehaviour};
}

pub mod rest {
    pub use biplane_sim::rest::{BEHIND, PATIENCE, wait};
}

pub mod scenario {
    pub use biplane_sim::scenario::{
        Claim, Expectation, Fact, Reaction, Report, Scenario, ScenarioError, Trigger, Unmet, sample,
    };

    pub mod sense {
        pub use biplane_sim::scenario::sense::keep_what_makes_sense;
    }
}

pub mod service {
    pub use biplane_sim::service::{Quality, ServiceLevel};
}

pub mod shrink {
    pub use biplane_sim::shrink::{ShrinkError, Shrunk, shrink};
}

pub mod swarm {
    pub use biplane_sim::swarm::{END, FEWEST, Fault, HEALED_AT, Plan, Profile};
}

pub mod trace {
    pub use biplane_sim::trace::{
        DIES, DISK_FAILED, Digest, GOES_ON, LAST_EVENTS, Note, STARTS, Trace, last_panic,
        panic_place, panic_words, remember_panic,
    };
}

pub mod workload {
    pub use biplane_sim::workload::{
        ALL, GROUP, PartialFaults, Scope, UserAction, UserPolicy, Workload,
    };
}

pub mod world {
    pub use biplane_sim::world::{
        Mark, Params, Phase, ProbeReply, Scripted, Violation, Watch, World,
    };

    pub mod watching {
        pub use biplane_sim::world::watching::{Mark, Watch, line};
    }
}

pub mod writers {
    pub use biplane_sim::writers::Writers;
}

pub mod action {
    pub use biplane_sim::action::{
        Action, AgentTrouble, Chore, CrashPoint, DeviceTrouble, Frames, LinkQuality, MemberAction,
        Outsider, ProcessSelector, Ways,
    };

    #[doc(hidden)]
    pub use biplane_sim::action::CrashPoint as Doom;

    #[doc(hidden)]
    pub use biplane_sim::action::ProcessSelector as Who;

    #[doc(hidden)]
    #[deprecated(note = "use `LinkQuality`")]
    pub type Rough = LinkQuality;
}

pub mod client {
    pub use biplane_sim::client::{
        ClientOperation, ClientResponse, ContactedNodeState, GroupAsRead, Op, TRIES,
    };

    #[doc(hidden)]
    pub use biplane_sim::client::ClientResponse as Heard;

    #[doc(hidden)]
    pub use biplane_sim::client::ClientOperation as Wish;

    #[doc(hidden)]
    #[deprecated(note = "use `GroupAsRead`")]
    pub type GroupHeard = GroupAsRead;

    #[doc(hidden)]
    #[deprecated(note = "use `ContactedNodeState`")]
    pub type Known<'a> = ContactedNodeState<'a>;
}

pub mod cluster {
    pub use biplane_sim::cluster::{
        DRIFT_PPM, DatabaseShape, EXTRA, FIRST_OBSERVER, NODES, OBSERVERS, OTHERS,
        OptionalPolicies, PLANES, SHORTER_LEASES, Shape, WITH_EXTRA, WITH_EXTRA_SHARED, another,
        cluster, group, plane,
    };

    #[doc(hidden)]
    #[deprecated(note = "use `OptionalPolicies`")]
    pub type Arranged = OptionalPolicies;
}

pub mod disk {
    pub use biplane_sim::disk::{CrashOutcome, Disk, DiskLatency, OpenError, Storage};

    #[doc(hidden)]
    #[deprecated(note = "use `CrashOutcome`")]
    pub type Left = CrashOutcome;

    #[doc(hidden)]
    #[deprecated(note = "use `DiskLatency`")]
    pub type Pace = DiskLatency;
}

pub mod network {
    pub use biplane_sim::network::{Fate, Network, NetworkConditions};

    #[doc(hidden)]
    #[deprecated(note = "use `NetworkConditions`")]
    pub type Weather = NetworkConditions;
}

pub mod oracle {
    pub use biplane_sim::oracle::{
        Book, Committed, End, Finding, FinishedProbe, MajorityVerdicts, Memberships, NodeBook,
        Oracle, ProbeHistoryKey, Recorder, Reports, Settings, Terms, Vote, WallClocks,
        after_restore, all, digest_output,
    };

    #[doc(hidden)]
    #[deprecated(note = "use `MajorityVerdicts`")]
    pub type Judged = MajorityVerdicts;

    #[doc(hidden)]
    #[deprecated(note = "use `FinishedProbe`")]
    pub type ProbeSeen = FinishedProbe;

    #[doc(hidden)]
    #[deprecated(note = "use `ProbeHistoryKey`")]
    pub type Watched = ProbeHistoryKey;
}

pub mod plane {
    pub use biplane_sim::plane::{
        Planes, ProbeEncounter, ServiceState, Target, endpoint, timeout_of,
    };

    #[doc(hidden)]
    pub use biplane_sim::plane::ProbeEncounter as Met;
}

pub mod programs {
    pub use biplane_sim::programs::{HookBehaviour, Programs};

    #[doc(hidden)]
    pub use biplane_sim::programs::HookBehaviour as Does;
}

pub mod rng {
    pub use biplane_sim::rng::{Rng, Stream};

    #[doc(hidden)]
    #[deprecated(note = "use `kernel::domain::bits::mix`")]
    pub const fn mix(z: u64) -> u64 {
        biplane_model::bits::mix(z)
    }
}

pub mod store {
    pub use biplane_sim::store::{ExclusiveWrites, Store, WriteOutcome};

    #[doc(hidden)]
    pub use biplane_sim::store::WriteOutcome as Taken;

    #[doc(hidden)]
    #[deprecated(note = "use `ExclusiveWrites`")]
    pub type Written = ExclusiveWrites;
}

pub mod trial {
    pub use biplane_sim::trial::{
        Advice, Change, Complaint, Exam, Examiner, Finding, Rerun, Setting, Trial, TrialOutcome,
        changes, ordinary,
    };

    #[doc(hidden)]
    #[deprecated(note = "use `TrialOutcome`")]
    pub type Ran = TrialOutcome;
}

pub mod users {
    pub use biplane_sim::users::{DnsAnswer, RESOLVERS, Resolver, answer, epoch};

    #[doc(hidden)]
    pub use biplane_sim::users::DnsAnswer as Answer;
}

pub mod ways {
    pub use biplane_sim::ways::{OutsideLinks, Passage};

    #[doc(hidden)]
    pub use biplane_sim::ways::OutsideLinks as Ways;
}
