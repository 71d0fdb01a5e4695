//! The derive macro of `multibeam_text::Hinted`, which documents and tests it.

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::{Attribute, Data, DeriveInput, Error, Fields, Ident, parse_macro_input};

/// Implements `Hinted` and `Display` for an error.
#[proc_macro_derive(Hinted, attributes(message, hint, optional_hint))]
pub fn derive_hinted(input: proc_macro::TokenStream) -> proc_macro::TokenStream {
    let input = parse_macro_input!(input as DeriveInput);
    expand(&input).unwrap_or_else(Error::into_compile_error).into()
}

/// A struct, or a variant of an enum.
struct Case {
    /// Binds all fields.
    pattern: TokenStream,
    /// An expression of type `String`.
    message: TokenStream,
    /// An expression of type `Option<String>`.
    hint: TokenStream,
}

impl Case {
    fn new(
        name: &Ident,
        path: &TokenStream,
        fields: &Fields,
        attributes: &[Attribute],
    ) -> syn::Result<Self> {
        let bindings = fields.iter().enumerate().map(|(index, field)| match &field.ident {
            Some(name) => name.clone(),
            None => format_ident!("_{index}"),
        });
        let pattern = match fields {
            Fields::Unnamed(_) => quote!(#path(#(#bindings),*)),
            Fields::Named(_) | Fields::Unit => quote!(#path { #(#bindings),* }),
        };
        let Some(message) = arguments(attributes, "message")? else {
            return Err(Error::new_spanned(name, "expected #[message(...)]"));
        };
        let hint = match (arguments(attributes, "hint")?, arguments(attributes, "optional_hint")?) {
            (Some(hint), None) => quote!(Some(format!(#hint))),
            (None, Some(expression)) => expression.clone(),
            (None, None) => quote!(None),
            (Some(_), Some(_)) => return Err(Error::new_spanned(name, "expected only one hint")),
        };
        Ok(Self { pattern, message: quote!(format!(#message)), hint })
    }
}

/// What is in the brackets of the attribute with this name.
fn arguments<'a>(attributes: &'a [Attribute], name: &str) -> syn::Result<Option<&'a TokenStream>> {
    match attributes.iter().find(|attribute| attribute.path().is_ident(name)) {
        Some(attribute) => Ok(Some(&attribute.meta.require_list()?.tokens)),
        None => Ok(None),
    }
}

fn expand(input: &DeriveInput) -> syn::Result<TokenStream> {
    let name = &input.ident;
    let mut cases = Vec::new();
    match &input.data {
        Data::Struct(data) => {
            cases.push(Case::new(name, &quote!(Self), &data.fields, &input.attrs)?);
        }
        Data::Enum(data) => {
            for variant in &data.variants {
                let name = &variant.ident;
                cases.push(Case::new(name, &quote!(Self::#name), &variant.fields, &variant.attrs)?);
            }
        }
        Data::Union(_) => return Err(Error::new_spanned(name, "expected a struct or an enum")),
    }
    let patterns: Vec<_> = cases.iter().map(|case| &case.pattern).collect();
    let messages = cases.iter().map(|case| &case.message);
    let hints = cases.iter().map(|case| &case.hint);
    Ok(quote! {
        #[automatically_derived]
        #[allow(unused_variables)]
        impl ::multibeam_text::Hinted for #name {
            fn message(&self) -> String {
                match self { #(#patterns => #messages,)* }
            }

            fn hint(&self) -> Option<String> {
                match self { #(#patterns => #hints,)* }
            }
        }

        #[automatically_derived]
        impl ::std::fmt::Display for #name {
            fn fmt(&self, f: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                use ::multibeam_text::Hinted;
                f.write_str(&::multibeam_text::with_hints(Hinted::message(self), Hinted::hint(self)))
            }
        }
    })
}
