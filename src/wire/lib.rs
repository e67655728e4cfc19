//! Connects types to serde's formats with one small function for each type and direction.
//!
//! Serde's own derives compile a reader and a writer for every pair of type and format. `#[derive(Encode, Decode)]` only lists a
//! type's fields. The code that talks to a format exists once, and reaches the fields through trait objects. The bytes are the
//! same, and the type implements `Serialize` and `Deserialize` too.
//!
//! The derives read these `#[serde(…)]` attributes, and refuse all others:
//!
//! | on | attributes |
//! |---|---|
//! | a type | `rename_all`, `deny_unknown_fields`, `default`, `transparent`, `from`, `try_from`, `into` |
//! | a variant | `rename` |
//! | a field | `rename`, `default`, `skip`, `skip_serializing_if`, `flatten` (of a struct; any other type panics when it is used), `with` (a module with `encode` and `decode`) |

#[cfg(test)]
extern crate self as biplane_wire;

pub mod binary;
pub mod decode;
mod deserializer;
pub mod encode;
mod flatten;
pub mod json;
mod serializer;
pub mod shape;
mod standard;
#[cfg(test)]
mod tests;

pub use biplane_derive::{Decode, Encode, NoSchema};
pub use decode::{Decode, Decoded, Source};
pub use deserializer::{Seed, deserialize};
pub use encode::{Data, Encode, Sink};
pub use flatten::read_flattened;
#[doc(hidden)]
pub use serde;
pub use standard::byte_string;

/// Stands for `JsonSchema` in builds without schemas.
pub trait NoSchema {}

impl<T> NoSchema for T {}

/// Implements `Serialize` and `Deserialize` for a type whose [`Encode`] and [`Decode`] are written by hand.
#[macro_export]
macro_rules! impl_serde {
    ($name:ty) => {
        $crate::impl_serde!(Serialize for $name);

        impl<'de> $crate::serde::Deserialize<'de> for $name {
            fn deserialize<D: $crate::serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                $crate::deserialize(from)
            }
        }
    };
    (Serialize for $name:ty) => {
        impl $crate::serde::Serialize for $name {
            fn serialize<S: $crate::serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                <dyn $crate::Encode as $crate::serde::Serialize>::serialize(self, to)
            }
        }
    };
}
