//! A declared type, with its `#[serde(…)]` attributes applied.

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::ext::IdentExt as _;
use syn::{Attribute, Data, DeriveInput, Error, Generics, Ident, LitStr, Member, Result, Type};

/// A struct or an enum.
pub(super) struct Item {
    pub(super) ident: Ident,
    pub(super) options: Options,
    pub(super) body: Body,
    generics: Generics,
}

pub(super) enum Body {
    /// A struct with one unnamed field, or a transparent one: it has the form of its field.
    Wrapper(Box<Field>),
    Struct(Vec<Field>),
    Tuple(Vec<Field>),
    Enum(Vec<Variant>),
}

pub(super) struct Variant {
    pub(super) ident: Ident,
    /// As it is written.
    pub(super) name: String,
    pub(super) has_names: bool,
    pub(super) fields: Vec<Field>,
}

pub(super) struct Field {
    pub(super) member: Member,
    /// As it is written.
    pub(super) name: String,
    /// A variable for it.
    pub(super) local: Ident,
    pub(super) ty: Type,
    pub(super) options: Options,
}

/// The keys in `#[serde(…)]`, with their values.
pub(super) struct Options(Vec<(&'static str, Option<LitStr>)>);

impl Options {
    /// A key in `allowed` that ends with `=` has a value.
    fn read(attributes: &[Attribute], allowed: &[&'static str]) -> Result<Self> {
        let mut found = Vec::new();
        for attribute in attributes.iter().filter(|it| it.path().is_ident("serde")) {
            attribute.parse_nested_meta(|meta| {
                let value = meta.value().ok().map(|value| value.parse()).transpose()?;
                let sign = if value.is_some() { "=" } else { "" };
                let key = format!("{}{sign}", meta.path.require_ident()?);
                let Some(key) = allowed.iter().find(|allowed| **allowed == key) else {
                    let why = format!("`{key}` is not supported here: use one of {allowed:?}");
                    return Err(meta.error(why));
                };
                found.push((key.trim_end_matches('='), value));
                Ok(())
            })?;
        }
        Ok(Self(found))
    }

    pub(super) fn has(&self, key: &str) -> bool {
        self.0.iter().any(|(known, _)| *known == key)
    }

    fn value(&self, key: &str) -> Option<&LitStr> {
        self.0.iter().find(|(known, _)| *known == key)?.1.as_ref()
    }

    /// The path or type that a key names.
    pub(super) fn code(&self, key: &str) -> Option<TokenStream> {
        Some(self.value(key)?.parse().unwrap_or_else(Error::into_compile_error))
    }
}

const OF_TYPE: &[&str] = &[
    "rename_all=",
    "deny_unknown_fields",
    "default",
    "transparent",
    "from=",
    "try_from=",
    "into=",
];
const OF_NAMED_FIELD: &[&str] =
    &["rename=", "default", "default=", "skip", "skip_serializing_if=", "flatten", "with="];

impl Item {
    pub(super) fn read(input: DeriveInput) -> Result<Self> {
        let DeriveInput { attrs, ident, generics, data, .. } = input;
        let options = Options::read(&attrs, OF_TYPE)?;
        let case = options.value("rename_all");
        let refused = |why| Err(Error::new(ident.span(), why));
        let flattens = |fields: &[Field]| fields.iter().any(|it| it.options.has("flatten"));
        let body = match data {
            Data::Struct(data) => {
                let mut fields = read_fields(&data.fields, case)?;
                if flattens(&fields) && options.has("deny_unknown_fields") {
                    return refused("`flatten` cannot be used with `deny_unknown_fields`");
                } else if has_names(&data.fields) && !options.has("transparent") {
                    Body::Struct(fields)
                } else if fields.len() == 1 {
                    Body::Wrapper(Box::new(fields.remove(0)))
                } else if fields.is_empty() || options.has("transparent") {
                    return refused("this struct needs exactly one field");
                } else {
                    Body::Tuple(fields)
                }
            }
            Data::Enum(data) => {
                let variants = data.variants.into_iter().map(|it| read_variant(it, case));
                let variants = variants.collect::<Result<Vec<_>>>()?;
                if variants.iter().any(|variant| flattens(&variant.fields)) {
                    return refused("`flatten` cannot be used in an enum");
                }
                Body::Enum(variants)
            }
            Data::Union(_) => return refused("a union is not supported: use an enum"),
        };
        Ok(Self { ident, options, body, generics })
    }

    /// `impl<…> Trait for Type<…>`, with this bound on each type parameter.
    pub(super) fn impl_head(
        &self,
        lifetime: &TokenStream,
        of: &TokenStream,
        bound: &TokenStream,
    ) -> TokenStream {
        let (ident, parameters) = (&self.ident, &self.generics.params);
        let (_, arguments, clause) = self.generics.split_for_impl();
        let predicates = clause.map(|clause| &clause.predicates);
        let types = self.generics.type_params().map(|parameter| &parameter.ident);
        quote! {
            #[automatically_derived]
            impl<#lifetime #parameters> #of for #ident #arguments where #(#types: #bound,)* #predicates
        }
    }

    /// A constant with the names of the type and of its parts.
    pub(super) fn names<'a>(&self, parts: impl Iterator<Item = &'a String>) -> TokenStream {
        let name = self.ident.to_string();
        quote!(&::biplane_wire::shape::Names { name: #name, parts: &[#(#parts),*] })
    }
}

const fn has_names(fields: &syn::Fields) -> bool {
    matches!(fields, syn::Fields::Named(_))
}

fn read_variant(variant: syn::Variant, case: Option<&LitStr>) -> Result<Variant> {
    let options = Options::read(&variant.attrs, &["rename="])?;
    Ok(Variant {
        name: written_name(&variant.ident, &options, case)?,
        has_names: has_names(&variant.fields),
        fields: read_fields(&variant.fields, None)?,
        ident: variant.ident,
    })
}

fn read_fields(fields: &syn::Fields, case: Option<&LitStr>) -> Result<Vec<Field>> {
    let allowed = if has_names(fields) { OF_NAMED_FIELD } else { &["with="] };
    let mut all = Vec::new();
    for (field, member) in fields.iter().zip(fields.members()) {
        let options = Options::read(&field.attrs, allowed)?;
        let name = match &field.ident {
            Some(ident) if !options.has("flatten") => written_name(ident, &options, case)?,
            _ => String::new(),
        };
        let local = format_ident!("field{}", all.len());
        all.push(Field { member, name, local, ty: field.ty.clone(), options });
    }
    Ok(all)
}

fn written_name(ident: &Ident, options: &Options, case: Option<&LitStr>) -> Result<String> {
    if let Some(name) = options.value("rename") {
        return Ok(name.value());
    }
    let name = ident.unraw().to_string();
    let Some(case) = case else { return Ok(name) };
    let mut snake = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && !snake.is_empty() {
            snake.push('_');
        }
        snake.push(letter.to_ascii_lowercase());
    }
    match case.value().as_str() {
        "lowercase" => Ok(name.to_ascii_lowercase()),
        "UPPERCASE" => Ok(name.to_ascii_uppercase()),
        "snake_case" => Ok(snake),
        "kebab-case" => Ok(snake.replace('_', "-")),
        _ => Err(Error::new(case.span(), "this case is not supported: rename each part")),
    }
}

/// The fields that are written and read.
pub(super) fn stored(fields: &[Field]) -> impl Iterator<Item = &Field> {
    fields.iter().filter(|field| !field.options.has("skip"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_serde_would_treat_differently_is_refused() {
        for (source, why) in [
            ("#[serde(untagged)] enum A { B }", "`untagged` is not"),
            ("#[serde(default = \"f\")] struct A { b: u8 }", "`default=` is not"),
            ("struct A { #[serde(alias = \"c\")] b: u8 }", "`alias=` is not"),
            ("enum A { B(#[serde(skip)] u8) }", "`skip` is not"),
            ("#[serde(rename_all = \"camelCase\")] struct A { b: u8 }", "this case"),
            ("struct A;", "one field"),
            ("enum A { B { #[serde(flatten)] c: C } }", "in an enum"),
            ("#[serde(deny_unknown_fields)] struct A { #[serde(flatten)] c: C }", "used with"),
        ] {
            let error = Item::read(syn::parse_str(source).unwrap()).err().expect(source);
            assert!(error.to_string().contains(why), "{source}: {error}");
        }
    }
}
