//! The table of MCP tools, with one entry for each command that an assistant can run.

use super::arguments::{Kind, Parameter};

/// A tool and its command.
#[derive(Debug)]
pub(super) struct Tool {
    /// The tool's name in the protocol.
    pub(super) name: &'static str,
    /// The display name.
    pub(super) title: &'static str,
    /// The description for the language model: what the tool returns and when to use it.
    pub(super) about: &'static str,
    /// The words after `biplane`. The command must accept `--json`.
    pub(super) command: &'static [&'static str],
    pub(super) parameters: &'static [Parameter],
    pub(super) effect: Effect,
}

/// The side effects and output format of a tool's command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    /// Changes nothing, and prints one JSON value.
    Reads,
    /// Changes nothing, and prints one JSON value per line, oldest first. Truncation keeps the
    /// newest lines, unless the call has arguments, which name a starting point.
    ReadsLog,
    /// Creates an approval request.
    Proposes,
}

const GROUP: Parameter = Parameter::new("group", Kind::Name, "The group, as `status` lists it");
const TO: Parameter =
    Parameter::new("to", Kind::Name, "The target plane. Default: the other plane").option("--to");

/// Every tool, in the order in which clients list them.
pub(super) const TOOLS: &[Tool] = &[
    Tool {
        name: "status",
        title: "Cluster status",
        about: "Show every group with its active plane and its health on both planes, the controllers, the gateways and \
                current problems. Start here.",
        command: &["status"],
        parameters: &[],
        effect: Effect::Reads,
    },
    Tool {
        name: "explain",
        title: "Explain a group or a switchover",
        about: "Explain why a group switched or did not, with its health checks and the conditions for a failover. Or show \
                one switchover with its votes and steps.",
        command: &["explain", "--details"],
        parameters: &[
            Parameter::new(
                "subject",
                Kind::Name,
                "A group, the id of a switchover such as s120-0, or `last` for the newest switchover",
            )
            .required(),
            Parameter::new("samples", Kind::Flag, "Also list the results of checks that pass")
                .option("--samples"),
            Parameter::new("is_group", Kind::Flag, "The subject is a group that is named like an id")
                .option("--group"),
        ],
        effect: Effect::Reads,
    },
    Tool {
        name: "ready",
        title: "Readiness for a failover",
        about: "Show whether groups could fail over right now: the standby's health, the paths of gateways and DNS addresses to it, \
                the policy, and the delivery of alarms. Each `no` says what to do.",
        command: &["ready"],
        parameters: &[GROUP],
        effect: Effect::Reads,
    },
    Tool {
        name: "compare",
        title: "Compare the planes",
        about: "Show whether one plane is slower or fails more than usual compared with the other, the likely culprits, \
                whether switching would help, and whether the other plane can carry the load. Use it when users \
                complain although all health checks pass.",
        command: &["compare"],
        parameters: &[Parameter::new("group", Kind::Name, "Only this group")],
        effect: Effect::Reads,
    },
    Tool {
        name: "report",
        title: "Incident report",
        about: "Report on one switchover: its cause, timeline, user impact and recovery times against the goals. Or count \
                outages by month.",
        command: &["report"],
        parameters: &[
            Parameter::new("switchover", Kind::Name, "An id such as s120-0, or o120-0 for an outage. Default: the newest"),
            Parameter::new("months", Kind::Flag, "Show outages by month instead").option("--months"),
        ],
        effect: Effect::Reads,
    },
    Tool {
        name: "events",
        title: "Cluster events",
        about: "List what happened, oldest first: health changes, switchovers, approvals, alarms and changes by operators. \
                A long list keeps its newest events; with `since`, it keeps the first ones after that event.",
        command: &["events"],
        parameters: &[
            Parameter::new("since", Kind::Name, "Only events after this id, such as e120-0")
                .option("--since"),
        ],
        effect: Effect::ReadsLog,
    },
    Tool {
        name: "alarms",
        title: "Open alarms",
        about: "List the open alarms, and who has acknowledged them.",
        command: &["alarms"],
        parameters: &[],
        effect: Effect::Reads,
    },
    Tool {
        name: "pending",
        title: "Approval requests",
        about: "List the approval requests that wait for a person. Use it to see what became of a proposal.",
        command: &["pending"],
        parameters: &[
            Parameter::new("all", Kind::Flag, "Include answered and expired requests").option("--all"),
        ],
        effect: Effect::Reads,
    },
    Tool {
        name: "drills",
        title: "Failover drills",
        about: "List failover drills with their results, newest first. They show whether the other plane has taken over \
                before, and how fast.",
        command: &["drill", "list"],
        parameters: &[Parameter::new("group", Kind::Name, "Only drills of this group").option("--group")],
        effect: Effect::Reads,
    },
    Tool {
        name: "plan_switch",
        title: "Dry run of a switch",
        about: "Show what a planned switchover of a group would do: its steps, obstacles and warnings. Changes nothing.",
        command: &["switch", "--dry-run"],
        parameters: &[GROUP.required(), TO],
        effect: Effect::Reads,
    },
    Tool {
        name: "propose_switch",
        title: "Request approval of a switch",
        about: "Ask the operators to approve a planned switchover of a group. This raises an alarm, which may page a person. \
                It moves no traffic: the switchover starts only if another person approves. Call `plan_switch` first. \
                Needs a token with the role proposer.",
        command: &["switch", "--with-approval"],
        parameters: &[
            GROUP.required(),
            TO,
            Parameter::new("reason", Kind::Line, "Why, in one line. Approvers read it, and the record keeps it")
                .option("--reason")
                .required(),
        ],
        effect: Effect::Proposes,
    },
];
