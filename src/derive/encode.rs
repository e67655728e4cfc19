//! Generates `Encode` and `Serialize`.

use proc_macro2::TokenStream;
use quote::quote;

use super::model::{Body, Field, Item, Variant, stored};

pub(super) fn implement(item: &Item) -> TokenStream {
    let (encode, serde) = (quote!(::biplane_wire::Encode), quote!(::biplane_wire::serde));
    let own = item.impl_head(&quote!(), &encode, &encode);
    let bridge = item.impl_head(&quote!(), &quote!(#serde::Serialize), &encode);
    let body = body(item);
    quote! {
        #own {
            fn encode(&self, to: ::biplane_wire::Sink<'_>) { #body }
        }
        #bridge {
            fn serialize<S: #serde::Serializer>(&self, to: S) -> ::std::result::Result<S::Ok, S::Error> {
                <dyn #encode as #serde::Serialize>::serialize(self, to)
            }
        }
    }
}

fn body(item: &Item) -> TokenStream {
    if let Some(other) = item.options.code("into") {
        return quote!(<#other as ::biplane_wire::Encode>::encode(&self.clone().into(), to));
    }
    match &item.body {
        Body::Wrapper(field) => {
            let (pattern, value) = (pattern(std::slice::from_ref(field)), value(field));
            quote!(let Self #pattern = self; ::biplane_wire::Encode::encode(#value, to))
        }
        Body::Struct(fields) => {
            let names = item.names(stored(fields).map(|field| &field.name));
            let flat = fields.iter().any(|field| field.options.has("flatten"));
            let kind = if flat { quote!(Flattened) } else { quote!(Struct) };
            let (pattern, values) = (pattern(fields), named_values(fields));
            quote!(let Self #pattern = self; to(::biplane_wire::Data::#kind(#names, #values)))
        }
        Body::Tuple(fields) => {
            let (pattern, values) = (pattern(fields), fields.iter().map(value));
            quote!(let Self #pattern = self; to(::biplane_wire::Data::Tuple(&[#(#values),*])))
        }
        Body::Enum(variants) => {
            let names = item.names(variants.iter().map(|variant| &variant.name));
            let arms = variants.iter().zip(0..).map(|(variant, index)| arm(variant, index));
            quote! {
                let names = #names;
                let index = match self { #(#arms,)* };
                #[allow(unreachable_code)]
                to(::biplane_wire::Data::Variant(names, index, &[]))
            }
        }
    }
}

/// Variants without fields yield their index, and share one call.
fn arm(Variant { ident, has_names, fields, .. }: &Variant, index: u32) -> TokenStream {
    let data = if *has_names {
        let (parts, values) = (stored(fields).map(|field| &field.name), named_values(fields));
        quote!(StructVariant(names, #index, &[#(#parts),*], #values))
    } else if fields.is_empty() {
        return quote!(Self::#ident => #index);
    } else {
        let values = fields.iter().map(value);
        quote!(Variant(names, #index, &[#(#values),*]))
    };
    let pattern = pattern(fields);
    quote!(Self::#ident #pattern => return to(::biplane_wire::Data::#data))
}

fn pattern(fields: &[Field]) -> TokenStream {
    let bindings = stored(fields).map(|Field { member, local, .. }| quote!(#member: #local));
    quote!({ #(#bindings,)* .. })
}

fn value(Field { local, options, .. }: &Field) -> TokenStream {
    match options.code("with") {
        Some(module) => quote!(&::biplane_wire::encode::With(#local, #module::encode)),
        None => quote!(#local),
    }
}

fn named_values(fields: &[Field]) -> TokenStream {
    let values = stored(fields).map(|field| {
        let (local, value) = (&field.local, value(field));
        match field.options.code("skip_serializing_if") {
            Some(omit) => quote!((!#omit(#local)).then_some::<&dyn ::biplane_wire::Encode>(#value)),
            None => quote!(Some(#value)),
        }
    });
    quote!(&[#(#values),*])
}
