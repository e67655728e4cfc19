//! The derive macros of `biplane-wire`, which describes them and compares them with serde's.

mod decode;
mod encode;
mod model;

use proc_macro::TokenStream;

use model::Item;

/// Implements `Encode`, and `Serialize` through it.
#[proc_macro_derive(Encode, attributes(serde))]
pub fn derive_encode(input: TokenStream) -> TokenStream {
    derive(input, encode::implement)
}

/// Implements `Decode`, and `Deserialize` through it.
#[proc_macro_derive(Decode, attributes(serde))]
pub fn derive_decode(input: TokenStream) -> TokenStream {
    derive(input, decode::implement)
}

/// Stands for `JsonSchema` in builds without schemas: it accepts the same attributes, and generates nothing.
#[proc_macro_derive(NoSchema, attributes(serde, schemars))]
pub fn derive_no_schema(_: TokenStream) -> TokenStream {
    TokenStream::new()
}

fn derive(input: TokenStream, implement: fn(&Item) -> proc_macro2::TokenStream) -> TokenStream {
    match syn::parse(input).and_then(Item::read) {
        Ok(item) => implement(&item).into(),
        Err(error) => error.into_compile_error().into(),
    }
}
