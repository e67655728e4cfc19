//! How a value shows itself to a format.

use std::fmt::Display;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use super::shape::Names;

/// A value that can be written.
pub trait Encode {
    /// Calls `to` exactly once.
    fn encode(&self, to: Sink<'_>);
}

/// Takes one value.
pub type Sink<'a> = &'a mut dyn FnMut(Data<'_>);

/// The fields of a struct, in order. `None` is left out.
pub type Fields<'a> = &'a [Option<&'a dyn Encode>];

/// One level of a value.
#[derive(Clone, Copy)]
#[expect(missing_docs, reason = "plain values are named after their types")]
#[expect(missing_debug_implementations, reason = "it holds trait objects")]
pub enum Data<'a> {
    Unit(&'a ()),
    Bool(&'a bool),
    U8(&'a u8),
    U16(&'a u16),
    U32(&'a u32),
    U64(&'a u64),
    Usize(&'a usize),
    I32(&'a i32),
    I64(&'a i64),
    F64(&'a f64),
    Json(&'a serde_json::Value),
    Duration(&'a Duration),
    Ip(&'a IpAddr),
    Ipv4(&'a Ipv4Addr),
    Ipv6(&'a Ipv6Addr),
    Socket(&'a SocketAddr),
    Text(&'a str),
    Display(&'a dyn Display),
    Bytes(&'a [u8]),
    Option(Option<&'a dyn Encode>),
    /// So many items.
    List(usize, &'a dyn Items),
    /// So many entries. Keys and values come in turns.
    Map(usize, &'a dyn Items),
    /// A tuple or an array.
    Tuple(&'a [&'a dyn Encode]),
    Struct(&'static Names, Fields<'a>),
    /// A struct with a flattened field.
    Flattened(&'static Names, Fields<'a>),
    /// The variant with this index, and its unnamed fields.
    Variant(&'static Names, u32, &'a [&'a dyn Encode]),
    /// The variant with this index, and its named fields.
    StructVariant(&'static Names, u32, &'static [&'static str], Fields<'a>),
    /// Why the value cannot be written.
    Error(&'a str),
}

/// The content of a collection.
pub trait Items {
    /// Visits the items in order.
    fn each(&self, visit: &mut dyn FnMut(&dyn Encode));
}

/// A value that this function writes.
#[derive(Debug)]
pub struct With<'a, T>(pub &'a T, pub fn(&T, Sink<'_>));

impl<T> Encode for With<'_, T> {
    fn encode(&self, to: Sink<'_>) {
        self.1(self.0, to);
    }
}
