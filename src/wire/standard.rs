//! Types of the standard library, in the form that serde gives them.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::decode::{Decode, Decoded, Slot, Source, Want};
use super::deserializer::filled;
use super::encode::{Data, Encode, Items, Sink};
use super::shape::{Names, Presence};

macro_rules! plain {
    ($($variant:ident $type:ty),*) => {$(
        impl Encode for $type {
            fn encode(&self, to: Sink<'_>) {
                to(Data::$variant(self));
            }
        }

        impl Decode for $type {
            fn decode(from: &mut dyn Source) -> Decoded<Self> {
                let mut value = None;
                from.read(Want::$variant(&mut value))?;
                value
            }
        }
    )*};
}

plain!(Unit (), Bool bool, U8 u8, U16 u16, U32 u32, U64 u64, Usize usize, I32 i32, I64 i64);
plain!(Duration Duration, Ip IpAddr, Ipv4 Ipv4Addr, Ipv6 Ipv6Addr, Socket SocketAddr);
plain!(Text String, Bytes Bytes, F64 f64, Json serde_json::Value);

impl Encode for str {
    fn encode(&self, to: Sink<'_>) {
        to(Data::Text(self));
    }
}

impl Encode for Cow<'_, str> {
    fn encode(&self, to: Sink<'_>) {
        to(Data::Text(self));
    }
}

impl Decode for Cow<'_, str> {
    fn decode(from: &mut dyn Source) -> Decoded<Self> {
        Some(String::decode(from)?.into())
    }
}

impl Encode for PathBuf {
    fn encode(&self, to: Sink<'_>) {
        to(self.to_str().map_or(Data::Error("the path is not UTF-8"), Data::Text));
    }
}

impl Decode for PathBuf {
    fn decode(from: &mut dyn Source) -> Decoded<Self> {
        Some(String::decode(from)?.into())
    }
}

impl<T: Encode + ?Sized> Encode for &T {
    fn encode(&self, to: Sink<'_>) {
        T::encode(self, to);
    }
}

macro_rules! pointers {
    ($($pointer:ident),*) => {$(
        impl<T: Encode + ?Sized> Encode for $pointer<T> {
            fn encode(&self, to: Sink<'_>) {
                T::encode(self, to);
            }
        }

        impl<T: Decode> Decode for $pointer<T> {
            fn decode(from: &mut dyn Source) -> Decoded<Self> {
                Some(Self::new(T::decode(from)?))
            }
        }

        impl<T: Decode> Decode for $pointer<[T]> {
            fn decode(from: &mut dyn Source) -> Decoded<Self> {
                Some(Vec::decode(from)?.into())
            }
        }

        impl Decode for $pointer<str> {
            fn decode(from: &mut dyn Source) -> Decoded<Self> {
                Some(String::decode(from)?.into())
            }
        }
    )*};
}

pointers!(Box, Arc);

impl<T: Encode> Encode for Option<T> {
    fn encode(&self, to: Sink<'_>) {
        to(Data::Option(if let Some(value) = self { Some(value) } else { None }));
    }
}

impl<T: Decode> Decode for Option<T> {
    const PRESENCE: Presence = Presence::Optional;
    const ABSENT: Option<Self> = Some(None);

    fn decode(from: &mut dyn Source) -> Decoded<Self> {
        let mut value = None;
        from.read(Want::Option(&mut value))?;
        Some(value)
    }
}

const RESULT: Names = Names { name: "Result", parts: &["Ok", "Err"] };

impl<T: Encode, E: Encode> Encode for Result<T, E> {
    fn encode(&self, to: Sink<'_>) {
        match self {
            Ok(value) => to(Data::Variant(&RESULT, 0, &[value])),
            Err(error) => to(Data::Variant(&RESULT, 1, &[error])),
        }
    }
}

impl<T: Decode, E: Decode> Decode for Result<T, E> {
    fn decode(from: &mut dyn Source) -> Decoded<Self> {
        from.variant(&RESULT, |index, from| {
            let (mut value, mut error) = (None, None);
            from.tuple("a result", &mut [if index == 0 { &mut value } else { &mut error }])?;
            Some(if index == 0 { Ok(value?) } else { Err(error?) })
        })
    }
}

impl<T: Encode> Items for &[T] {
    fn each(&self, visit: &mut dyn FnMut(&dyn Encode)) {
        let mut rest = *self;
        while let [item, after @ ..] = rest {
            visit(item);
            rest = after;
        }
    }
}

impl<T: Encode> Encode for [T] {
    fn encode(&self, to: Sink<'_>) {
        to(Data::List(self.len(), &self));
    }
}

impl<T: Encode> Encode for Vec<T> {
    fn encode(&self, to: Sink<'_>) {
        self.as_slice().encode(to);
    }
}

impl<T: Decode> Slot for Vec<T> {
    fn fill(&mut self, from: &mut dyn Source) -> Decoded<()> {
        self.push(T::decode(from)?);
        Some(())
    }
}

impl<T: Decode> Decode for Vec<T> {
    fn decode(from: &mut dyn Source) -> Decoded<Self> {
        let mut items = Self::new();
        from.read(Want::List(&mut items))?;
        Some(items)
    }
}

impl<T: Encode> Items for VecDeque<T> {
    fn each(&self, visit: &mut dyn FnMut(&dyn Encode)) {
        let (front, back) = self.as_slices();
        front.each(visit);
        back.each(visit);
    }
}

impl<T: Encode> Encode for VecDeque<T> {
    fn encode(&self, to: Sink<'_>) {
        to(Data::List(self.len(), self));
    }
}

impl<T: Decode> Decode for VecDeque<T> {
    fn decode(from: &mut dyn Source) -> Decoded<Self> {
        Some(Vec::decode(from)?.into())
    }
}

impl<T: Encode, const N: usize> Encode for [T; N] {
    fn encode(&self, to: Sink<'_>) {
        let mut items: [&dyn Encode; N] = [&(); N];
        for at in 0..N {
            items[at] = &self[at];
        }
        to(Data::Tuple(&items));
    }
}

impl<T: Decode, const N: usize> Decode for [T; N] {
    fn decode(from: &mut dyn Source) -> Decoded<Self> {
        let mut items = [const { None }; N];
        let mut slots = Vec::<&mut dyn Slot>::with_capacity(N);
        for item in &mut items {
            slots.push(item);
        }
        from.read(Want::Tuple(&format_args!("an array of length {N}"), &mut slots))?;
        Some(items.map(filled))
    }
}

macro_rules! tuples {
    ($($len:literal: $($at:tt $type:ident),+;)*) => {$(
        impl<$($type: Encode),*> Encode for ($($type,)*) {
            fn encode(&self, to: Sink<'_>) {
                to(Data::Tuple(&[$(&self.$at),*]));
            }
        }

        impl<$($type: Decode),*> Decode for ($($type,)*) {
            fn decode(from: &mut dyn Source) -> Decoded<Self> {
                let mut items = ($(None::<$type>,)*);
                from.tuple(concat!("a tuple of size ", $len), &mut [$(&mut items.$at),*])?;
                #[expect(non_snake_case, reason = "each item is named after its type")]
                if let ($(Some($type),)*) = items { Some(($($type,)*)) } else { None }
            }
        }
    )*};
}

tuples! {
    2: 0 A, 1 B;
    3: 0 A, 1 B, 2 C;
    4: 0 A, 1 B, 2 C, 3 D;
    5: 0 A, 1 B, 2 C, 3 D, 4 E;
    6: 0 A, 1 B, 2 C, 3 D, 4 E, 5 F;
    7: 0 A, 1 B, 2 C, 3 D, 4 E, 5 F, 6 G;
    8: 0 A, 1 B, 2 C, 3 D, 4 E, 5 F, 6 G, 7 H;
}

/// For `#[serde(with)]`: bytes in one piece, not as a list of numbers.
pub mod byte_string {
    use super::{Bytes, Data, Decode, Decoded, Sink, Source};

    /// Writes them.
    pub fn encode(bytes: &impl AsRef<[u8]>, to: Sink<'_>) {
        to(Data::Bytes(bytes.as_ref()));
    }

    /// Reads them.
    pub fn decode(from: &mut dyn Source) -> Decoded<Vec<u8>> {
        Some(Bytes::decode(from)?.into())
    }
}
