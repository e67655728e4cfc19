//! Writes a timeline as JSON lines, in order of time.
//!
//! The first line describes the run:
//!
//! ```text
//! {"type":"run","format":1,"title":…,"passed":…,"digest":…,"ended_us":…,"wrong":[…],
//!  "lanes":[{"name":…,"kind":…,"strips":[…]},…]}
//! ```
//!
//! Every other line has `at_us`, the true time since the start in microseconds, and a `type`:
//!
//! - `state`: `lane`, `strip`, `state`. The state lasts until the next one of this strip, and is
//!   empty for none.
//! - `fault`: `until_us`, `lane`, `kind`, `text`.
//! - `event`: `lane`, `class` (`decision`, `fault`, `word`, `detail`), `kind`, `text`.
//! - `message`: `until_us`, `from`, `to`, `kind`, `fate` (`arrived`, `failed`, `lost`, `cut`,
//!   `nobody`, `under-way`), and `text` if there is one.
//!
//! Within one format, fields and values may be added, but not removed or renamed.

use serde::Serialize;

use super::model::{Head, Picture};
use crate::queue::Micros;

/// The format version of these lines, and of the data in the HTML page.
pub(super) const FORMAT: u32 = 1;

#[derive(Serialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
enum Line<'a> {
    Run {
        format: u32,
        title: &'a str,
        passed: bool,
        digest: String,
        ended_us: Micros,
        wrong: &'a [String],
        lanes: Vec<LaneLine<'a>>,
    },
    State {
        at_us: Micros,
        lane: &'a str,
        strip: &'a str,
        state: &'a str,
    },
    Fault {
        at_us: Micros,
        until_us: Micros,
        lane: &'a str,
        kind: &'a str,
        text: &'a str,
    },
    Event {
        at_us: Micros,
        lane: &'a str,
        class: &'a str,
        kind: &'a str,
        text: &'a str,
    },
    Message {
        at_us: Micros,
        until_us: Micros,
        from: &'a str,
        to: &'a str,
        kind: &'a str,
        fate: &'a str,
        #[serde(skip_serializing_if = "str::is_empty")]
        text: &'a str,
    },
}

#[derive(Serialize)]
struct LaneLine<'a> {
    name: &'a str,
    kind: &'a str,
    strips: Vec<&'a str>,
}

/// Returns all lines, each ending in a newline.
pub fn write(head: &Head, picture: &Picture) -> String {
    let mut text = String::new();
    for line in std::iter::once(first(head, picture)).chain(rest(picture)) {
        let line = serde_json::to_string(&line);
        text.push_str(&line.expect("text and numbers are always JSON"));
        text.push('\n');
    }
    text
}

fn first<'a>(head: &'a Head, picture: &'a Picture) -> Line<'a> {
    let lanes = picture.lanes.iter().map(|lane| LaneLine {
        name: &lane.name,
        kind: lane.kind.word(),
        strips: lane.strips.iter().map(|strip| strip.name.as_str()).collect(),
    });
    Line::Run {
        format: FORMAT,
        title: &head.title,
        passed: head.passed,
        digest: format!("{:016x}", head.digest),
        ended_us: picture.ended,
        wrong: &head.wrong,
        lanes: lanes.collect(),
    }
}

fn rest(picture: &Picture) -> impl Iterator<Item = Line<'_>> {
    let lane = |place: usize| picture.lanes[place].name.as_str();
    let states = picture.lanes.iter().flat_map(|lane| {
        lane.strips.iter().flat_map(move |strip| {
            strip.states.iter().map(move |(at, state)| {
                (*at, Line::State { at_us: *at, lane: &lane.name, strip: &strip.name, state })
            })
        })
    });
    let faults = picture.bands.iter().map(move |band| {
        let at_us = band.from;
        let until_us = band.until;
        let text = band.text.as_str();
        (at_us, Line::Fault { at_us, until_us, lane: lane(band.lane), kind: band.kind, text })
    });
    let events = picture.events.iter().map(move |event| {
        let at_us = event.at;
        let class = event.class.word();
        let text = event.text.as_str();
        (at_us, Line::Event { at_us, lane: lane(event.lane), class, kind: event.kind, text })
    });
    let messages = picture.messages.iter().map(move |message| {
        let line = Line::Message {
            at_us: message.sent,
            until_us: message.ended,
            from: lane(message.from),
            to: lane(message.to),
            kind: message.kind,
            fate: message.fate.word(),
            text: &message.text,
        };
        (message.sent, line)
    });
    let mut lines: Vec<_> = states.chain(faults).chain(events).chain(messages).collect();
    lines.sort_by_key(|(at, _)| *at);
    lines.into_iter().map(|(_, line)| line)
}
