//! Generates `Decode` and `Deserialize`.

use proc_macro2::TokenStream;
use quote::quote;
use syn::Index;

use super::model::{Body, Field, Item, Variant, stored};

pub(super) fn implement(item: &Item) -> TokenStream {
    let (decode, serde) = (quote!(::biplane_wire::Decode), quote!(::biplane_wire::serde));
    let own = item.impl_head(&quote!(), &decode, &decode);
    let bridge = item.impl_head(&quote!('de,), &quote!(#serde::Deserialize<'de>), &decode);
    let body = body(item);
    quote! {
        #own {
            fn decode(from: &mut dyn ::biplane_wire::Source) -> Option<Self> { #body }
        }
        #bridge {
            fn deserialize<D: #serde::Deserializer<'de>>(from: D) -> ::std::result::Result<Self, D::Error> {
                ::biplane_wire::deserialize(from)
            }
        }
    }
}

fn body(item: &Item) -> TokenStream {
    if let Some(other) = item.options.code("try_from").or_else(|| item.options.code("from")) {
        return quote! {
            let read = <#other as ::biplane_wire::Decode>::decode(from)?;
            from.checked(Self::try_from(read))
        };
    }
    match &item.body {
        Body::Wrapper(field) => {
            let by = field.options.code("with").unwrap_or_else(|| quote!(::biplane_wire::Decode));
            let member = &field.member;
            quote!(Some(Self { #member: #by::decode(from)? }))
        }
        Body::Struct(fields) => {
            let record = record(item, &format!("struct {}", item.ident), fields);
            let slots = slots(fields);
            let read = if fields.iter().any(|field| field.options.has("flatten")) {
                quote!(::biplane_wire::read_flattened(from, #record, #slots))
            } else {
                quote!(from.fields(#record, #slots))
            };
            build(item, &quote!(Self), fields, &read)
        }
        Body::Tuple(fields) => {
            let (expected, slots) = (format!("tuple struct {}", item.ident), slots(fields));
            build(item, &quote!(Self), fields, &quote!(from.tuple(#expected, #slots)))
        }
        Body::Enum(variants) => {
            let names = item.names(variants.iter().map(|variant| &variant.name));
            let (indices, values) =
                (0..variants.len(), variants.iter().map(|it| variant(item, it)));
            let arms = quote!({ #(#indices => #values,)* _ => None });
            if variants.iter().all(is_plain) {
                quote!(match from.plain_variant(#names)? #arms)
            } else {
                quote!(from.variant(#names, |index, from| match index #arms))
            }
        }
    }
}

const fn is_plain(variant: &Variant) -> bool {
    !variant.has_names && variant.fields.is_empty()
}

fn variant(item: &Item, variant: &Variant) -> TokenStream {
    let Variant { ident, has_names, fields, .. } = variant;
    if is_plain(variant) {
        return quote!(Some(Self::#ident));
    }
    let slots = slots(fields);
    let read = if *has_names {
        let record = record(item, &format!("struct variant {}::{ident}", item.ident), fields);
        quote!(from.fields(#record, #slots))
    } else {
        let expected = format!("tuple variant {}::{ident}", item.ident);
        quote!(from.tuple(#expected, #slots))
    };
    let built = build(item, &quote!(Self::#ident), fields, &read);
    quote!({ #built })
}

/// The value of a field that the input does not have, if it has one.
fn default(item: &Item, Field { member, options, .. }: &Field) -> Option<TokenStream> {
    match options.code("default") {
        Some(function) => Some(quote!(#function())),
        None if options.has("default") => Some(quote!(Default::default())),
        None if item.options.has("default") => Some(quote!(defaults.#member)),
        None => options.has("skip").then(|| quote!(Default::default())),
    }
}

fn record(item: &Item, expected: &str, fields: &[Field]) -> TokenStream {
    let shape = quote!(::biplane_wire::shape);
    let names = stored(fields).map(|field| &field.name);
    let presence = stored(fields).map(|field @ Field { ty, options, .. }| {
        if options.has("flatten") {
            quote!(#shape::Presence::Flattened)
        } else if default(item, field).is_some() {
            quote!(#shape::Presence::Defaulted)
        } else if options.has("with") {
            quote!(#shape::Presence::Required)
        } else {
            quote!(<#ty as ::biplane_wire::Decode>::PRESENCE)
        }
    });
    let closed = item.options.has("deny_unknown_fields");
    quote! {
        &#shape::Record { expected: #expected, names: &[#(#names),*], presence: &[#(#presence),*], closed: #closed }
    }
}

fn slots(fields: &[Field]) -> TokenStream {
    let slots = stored(fields).zip((0..).map(Index::from)).map(|(field, at)| {
        match field.options.code("with") {
            Some(by) => quote!(&mut ::biplane_wire::decode::With(&mut parts.#at, #by::decode)),
            None => quote!(&mut parts.#at),
        }
    });
    quote!(&mut [#(#slots),*])
}

/// The parts wait in one tuple and leave it at once, so that the code to drop them exists only once.
fn build(item: &Item, path: &TokenStream, fields: &[Field], read: &TokenStream) -> TokenStream {
    let defaults = item.options.has("default").then(|| quote!(let defaults = Self::default();));
    let empty = stored(fields).map(|field @ Field { ty, .. }| match default(item, field) {
        Some(value) => quote!(Some::<#ty>(#value)),
        None if field.options.has("with") => quote!(None),
        None => quote!(<#ty as ::biplane_wire::Decode>::ABSENT),
    });
    let locals = stored(fields).map(|field| &field.local);
    let members = fields.iter().map(|field @ Field { member, local, options, .. }| {
        let value = if options.has("skip") { default(item, field) } else { Some(quote!(#local)) };
        quote!(#member: #value)
    });
    quote! {
        #defaults
        let mut parts = (#(#empty,)*);
        if let Some(()) = #read && let (#(Some(#locals),)*) = parts {
            Some(#path { #(#members),* })
        } else {
            let _whole = parts;
            None
        }
    }
}
