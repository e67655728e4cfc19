//! Reads a struct and the structs that are flattened into it from one map, without a copy of the input.

use std::fmt::Display;

use super::decode::{Decoded, Slot, Slots, Source, Want};
use super::shape::{Presence, Record};

/// Reads a struct that has a flattened field.
#[must_use]
pub fn read_flattened(from: &mut dyn Source, record: &Record, slots: Slots<'_, '_>) -> Decoded<()> {
    let mut outer = Outer { from, expected: record.expected, fields: Vec::new() };
    outer.join(record.names, record.presence, slots)
}

/// The source that a flattened struct sees. It reads the fields of the structs around it too.
struct Outer<'a> {
    from: &'a mut dyn Source,
    expected: &'static str,
    fields: Vec<(&'static str, Presence, &'a mut dyn Slot)>,
}

impl Outer<'_> {
    fn join(
        &mut self,
        names: &[&'static str],
        presence: &[Presence],
        slots: Slots<'_, '_>,
    ) -> Decoded<()> {
        let mut fields: Vec<(_, _, &mut dyn Slot)> = Vec::new();
        fields.reserve_exact(self.fields.len() + slots.len());
        for (name, presence, slot) in &mut self.fields {
            fields.push((*name, *presence, &mut **slot));
        }
        for (at, slot) in slots.iter_mut().enumerate() {
            fields.push((names[at], presence[at], &mut **slot));
        }
        if let Some(at) = fields.iter().position(|field| field.1 == Presence::Flattened) {
            let (_, _, inner) = fields.remove(at);
            return inner.fill(&mut Outer { from: self.from, expected: self.expected, fields });
        }
        let (names, presence, mut slots): (Vec<_>, Vec<_>, Vec<_>) = fields.into_iter().collect();
        self.from.read(Want::Flattened(self.expected, &names, &presence, &mut slots))
    }
}

impl Source for Outer<'_> {
    fn read(&mut self, want: Want<'_, '_>) -> Decoded<()> {
        match want {
            Want::Struct(record, slots) => self.join(record.names, record.presence, slots),
            Want::Flattened(_, names, presence, slots) => self.join(names, presence, slots),
            _ => unreachable!("only a struct can be flattened into {}", self.expected),
        }
    }

    fn refuse(&mut self, why: &dyn Display) {
        self.from.refuse(why);
    }
}
