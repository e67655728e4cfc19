//! Hashes any encodable value into a digest without serialising it. The digest covers each number,
//! text and name, and the boundaries of sequences, maps and structs.

use std::fmt::{self, Write as _};
use std::net::IpAddr;

use biplane_wire::encode::Fields;
use biplane_wire::{Data, Encode};

use super::trace::Digest;

/// Marks the start of a value that has no length prefix.
const BEGIN: u64 = 0xB1;
/// Marks the end of such a value.
const END: u64 = 0xE1;
/// Marks an omitted field.
const LEFT_OUT: u64 = 0x1E;

impl Digest {
    /// Hashes a value with all its fields.
    pub fn value_of(&mut self, value: &dyn Encode) {
        value.encode(&mut |data| self.data(data));
    }

    /// Hashes formatted text without allocating it.
    pub fn text_of(&mut self, text: fmt::Arguments<'_>) {
        self.write_fmt(text).expect("a digest takes every text");
    }

    fn data(&mut self, data: Data<'_>) {
        match data {
            Data::Unit(()) => self.word(BEGIN),
            Data::Bool(value) => self.word((*value).into()),
            Data::U8(value) => self.word((*value).into()),
            Data::U16(value) => self.word((*value).into()),
            Data::U32(value) => self.word((*value).into()),
            Data::U64(value) => self.word(*value),
            Data::Usize(value) => self.word(*value as u64),
            Data::I32(value) => self.word(i64::from(*value).cast_unsigned()),
            Data::I64(value) => self.word(value.cast_unsigned()),
            Data::F64(value) => self.word(value.to_bits()),
            Data::Duration(span) => [BEGIN, span.as_secs(), span.subsec_nanos().into(), END]
                .into_iter()
                .for_each(|word| self.word(word)),
            Data::Ip(IpAddr::V4(ip)) => self.value_of(&(0_u8, ip)),
            Data::Ip(IpAddr::V6(ip)) => self.value_of(&(1_u8, ip)),
            Data::Ipv4(ip) => self.value_of(&ip.octets()),
            Data::Ipv6(ip) => self.value_of(&ip.octets()),
            Data::Socket(socket) => self.value_of(&(socket.ip(), socket.port())),
            Data::Text(text) => self.bytes(text.as_bytes()),
            Data::Display(text) => self.text_of(format_args!("{text}")),
            Data::Json(value) => self.text_of(format_args!("{value}")),
            Data::Bytes(bytes) => self.bytes(bytes),
            Data::Option(value) => self.parts(value.is_some().into(), value.as_slice()),
            Data::List(_, items) | Data::Map(_, items) => {
                self.word(BEGIN);
                items.each(&mut |item| self.value_of(item));
                self.word(END);
            }
            Data::Tuple(items) => items.iter().for_each(|item| self.value_of(*item)),
            Data::Struct(_, fields) | Data::Flattened(_, fields) => self.fields(BEGIN, fields),
            Data::Variant(_, index, fields) => self.parts(index.into(), fields),
            Data::StructVariant(_, index, _, fields) => self.fields(index.into(), fields),
            Data::Error(why) => unreachable!("a part of a kernel cannot be written: {why}"),
        }
    }

    fn parts(&mut self, first: u64, parts: &[&dyn Encode]) {
        self.word(first);
        for part in parts {
            self.value_of(*part);
        }
    }

    fn fields(&mut self, first: u64, fields: Fields<'_>) {
        self.word(first);
        for field in fields {
            match field {
                Some(value) => self.value_of(*value),
                None => self.word(LEFT_OUT),
            }
        }
        self.word(END);
    }
}

impl fmt::Write for Digest {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.bytes(text.as_bytes());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use biplane_wire::Encode;

    use super::Digest;
    use crate::kernel::domain::SortedMap;

    fn of(value: &impl Encode) -> u64 {
        let mut digest = Digest::default();
        digest.value_of(value);
        digest.value()
    }

    #[derive(Encode)]
    struct Both {
        #[serde(skip_serializing_if = "Option::is_none")]
        left: Option<u8>,
        #[serde(skip_serializing_if = "Option::is_none")]
        right: Option<u8>,
    }

    #[derive(Encode)]
    enum Kind {
        Bare,
        One(u8),
        Two(u8, u8),
        Named { one: u8 },
    }

    fn all_differ<T: Encode>(values: &[T]) {
        let mut seen: Vec<u64> = values.iter().map(of).collect();
        seen.sort_unstable();
        seen.dedup();
        assert_eq!(seen.len(), values.len());
    }

    #[test]
    fn different_values_of_one_type_have_different_digests() {
        all_differ(&[0_i64, 1, -1, i64::MIN]);
        all_differ(&["", "one", "eno", "longer than a word"]);
        all_differ::<std::net::SocketAddr>(
            &["[::1]:1", "[::1]:2", "[::2]:1", "0.0.0.1:1"].map(|it| it.parse().unwrap()),
        );
        all_differ(&[None, Some(0_u8), Some(1)]);
        all_differ(&[vec![vec![1_u8, 2], vec![3]], vec![vec![1], vec![2, 3]], vec![vec![1, 2, 3]]]);
        all_differ::<Vec<Vec<Vec<u8>>>>(&[vec![vec![vec![]]], vec![vec![], vec![]]]);
        all_differ(&[(1_u8, 2_u8), (2, 1)]);
        all_differ(&[SortedMap::from([(1_u8, 2_u8)]), SortedMap::from([(2, 1)]), SortedMap::new()]);
        all_differ(&[
            Both { left: Some(1), right: None },
            Both { left: None, right: Some(1) },
            Both { left: None, right: None },
        ]);
        all_differ(&[Kind::Bare, Kind::One(1), Kind::Two(1, 2), Kind::Named { one: 1 }]);
    }

    #[test]
    fn equal_values_have_equal_digests() {
        assert_eq!(of(&vec![1_u8, 2]), of(&[1_u8, 2].as_slice()));
        assert_eq!(of(&"a text".to_owned()), of(&"a text"));
        assert_ne!(Digest::default().value(), of(&""), "even nothing is something");
    }
}
