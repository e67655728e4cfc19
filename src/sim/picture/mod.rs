//! The timeline ("picture") of a simulated run, written as an HTML page (`html`) or as JSON lines
//! (`jsonl`). It is recorded only on request, and never affects the run.
//!
//! `model` defines the data and `recorder` collects it. `decisions` records what nodes publish,
//! `processes` records starts and crashes, `faults` records when faults begin and end, and
//! `fault_words` describes them.

mod decisions;
mod fault_words;
mod faults;
mod html;
mod jsonl;
mod model;
mod processes;
mod recorder;

#[cfg(test)]
mod tests;

pub use html::write as html;
pub use jsonl::write as jsonl;
pub use model::{Band, Class, Event, Fate, Head, Lane, LaneKind, Message, Picture, Strip};
pub use recorder::Recorder;
