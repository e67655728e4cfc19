//! Ids that derive from the position of an entry in the replicated log.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::from_text;

/// The id of a confirmation round (question): the term and index of the log entry that opened it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct QuestionId {
    /// Raft term of the entry.
    pub term: u64,
    /// Raft index of the entry.
    pub index: u64,
}

impl fmt::Display for QuestionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "q{}.{}", self.term, self.index)
    }
}

/// The id of a switchover: the index of the log entry that decided it, and its position among the
/// switchovers of that entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemas", schemars(into = "String", try_from = "String"))]
pub struct SwitchoverId {
    /// Raft index of the entry.
    pub index: u64,
    /// Zero-based position among the switchovers that the entry decided.
    pub nth: u32,
}

impl fmt::Display for SwitchoverId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "s{}-{}", self.index, self.nth)
    }
}

macro_rules! numbered {
    ($($(#[$doc:meta])* $name:ident = $letter:literal, $what:literal, $example:literal;)*) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
        #[cfg_attr(feature = "schemas", schemars(into = "String", try_from = "String"))]
        pub struct $name {
            /// Raft index of the entry.
            pub index: u64,
            /// Zero-based position among the ids of this kind that the entry created.
            pub nth: u32,
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!($letter, "{}-{}"), self.index, self.nth)
            }
        }

        impl FromStr for $name {
            type Err = IdError;

            fn from_str(text: &str) -> Result<Self, IdError> {
                parse_id_parts(text, $letter, '-').map(|(index, nth)| Self { index, nth }).ok_or_else(|| {
                    IdError { text: text.to_owned(), what: $what, example: $example }
                })
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                write_id(to, ($letter, self.index), ('-', self.nth.into()))
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                from_text::deserialize(from, "a string", str::parse)
            }
        }
    )*};
}

numbered! {
    /// The id of an event: the index of the log entry that caused it, and its position among the
    /// events of that entry.
    EventId = 'e', "an event", "e120-0";
    /// The id of an approval request (ask), which lets an operator decide whether a group moves.
    AskId = 'p', "an ask", "p120-0";
    /// The id of an alarm, valid from when the alarm is raised until it is cleared.
    AlarmId = 'a', "an alarm", "a120-0";
    DrillId = 'd', "a drill", "d120-0";
    /// The id of an evacuation, in which all groups leave a plane.
    EvacuationId = 'v', "an evacuation", "v120-0";
    /// The id of a gradual shift.
    ShiftId = 'g', "a shift", "g120-0";
    /// The id of an outage of one group.
    OutageId = 'o', "an outage", "o120-0";
}

/// The error for a string that is not a valid id.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{text}` is not the id of {what}, such as {example}")]
pub struct IdError {
    text: String,
    what: &'static str,
    example: &'static str,
}

fn parse_id_parts<A: FromStr, B: FromStr>(
    text: &str,
    first: char,
    between: char,
) -> Option<(A, B)> {
    let (a, b) = text.strip_prefix(first)?.split_once(between)?;
    Some((a.parse().ok()?, b.parse().ok()?))
}

/// Encodes an id as text without allocating. The state holds thousands of ids and is encoded in
/// full for each digest.
fn write_id<S: Serializer>(
    to: S,
    (letter, first): (char, u64),
    (between, second): (char, u64),
) -> Result<S::Ok, S::Error> {
    // Room for the prefix, the separator and two numbers of up to twenty digits.
    let mut text = [0; 42];
    let mut at = text.len();
    for (sign, mut number) in [(between, second), (letter, first)] {
        loop {
            at -= 1;
            text[at] = b'0' + u8::try_from(number % 10).unwrap_or_default();
            number /= 10;
            if number == 0 {
                break;
            }
        }
        at -= 1;
        text[at] = u8::try_from(sign).unwrap_or(b'?');
    }
    to.serialize_str(std::str::from_utf8(&text[at..]).unwrap_or_default())
}

impl Serialize for QuestionId {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        write_id(to, ('q', self.term), ('.', self.index))
    }
}

impl<'de> Deserialize<'de> for QuestionId {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from_text::deserialize(from, "a string", str::parse)
    }
}

impl Serialize for SwitchoverId {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        write_id(to, ('s', self.index), ('-', self.nth.into()))
    }
}

impl<'de> Deserialize<'de> for SwitchoverId {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from_text::deserialize(from, "a string", str::parse)
    }
}

impl FromStr for QuestionId {
    type Err = IdError;

    fn from_str(text: &str) -> Result<Self, IdError> {
        parse_id_parts(text, 'q', '.')
            .map(|(term, index)| Self { term, index })
            .ok_or_else(|| IdError { text: text.to_owned(), what: "a question", example: "q3.120" })
    }
}

impl FromStr for SwitchoverId {
    type Err = IdError;

    fn from_str(text: &str) -> Result<Self, IdError> {
        parse_id_parts(text, 's', '-').map(|(index, nth)| Self { index, nth }).ok_or_else(|| {
            IdError { text: text.to_owned(), what: "a switchover", example: "s120-0" }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_round_trip_and_wrong_prefixes_are_rejected() {
        let q = QuestionId { term: 3, index: 120 };
        let s = SwitchoverId { index: 120, nth: 2 };
        assert_eq!(q.to_string().parse(), Ok(q));
        assert_eq!(s.to_string().parse(), Ok(s));
        let e = EventId { index: 120, nth: 2 };
        assert_eq!(e.to_string().parse(), Ok(e));
        let p = AskId { index: 120, nth: 2 };
        assert_eq!(p.to_string().parse(), Ok(p));
        for (index, nth) in [(0, 0), (10, 9), (u64::MAX, u32::MAX)] {
            let [s, e] = [
                serde_json::to_string(&SwitchoverId { index, nth }),
                serde_json::to_string(&EventId { index, nth }),
            ];
            assert_eq!(s.expect("JSON"), format!("\"s{index}-{nth}\""));
            assert_eq!(e.expect("JSON"), format!("\"e{index}-{nth}\""));
        }
        assert_eq!(serde_json::to_string(&q).expect("JSON"), "\"q3.120\"");
        assert!("s120-2".parse::<EventId>().is_err());
        let refused = "e1-0".parse::<AlarmId>().expect_err("an event is no alarm");
        assert_eq!(refused.to_string(), "`e1-0` is not the id of an alarm, such as a120-0");
        assert!("120".parse::<SwitchoverId>().is_err());
        assert!("q1".parse::<QuestionId>().is_err());
    }
}
