//! `SqlValue`.

use crate::options::TypeOptions;
use crate::rows::add_bound;
use proc_macro2::TokenStream as Code;
use quote::quote;
use syn::{Data, DataEnum, DeriveInput, Fields};

pub fn sql_value(input: &DeriveInput) -> syn::Result<Code> {
    let options = TypeOptions::of(&input.attrs)?;
    let krate = &options.krate;
    let mut generics = input.generics.clone();
    let (read, write) = match &input.data {
        Data::Struct(data) if data.fields.len() == 1 => {
            let traits = quote!(#krate::FromValue + #krate::ToValue);
            data.fields.iter().for_each(|field| add_bound(&mut generics, field, traits.clone()));
            let member = data.fields.members().next();
            (
                quote!(#krate::FromValue::from_value(value).map(|inner| Self { #member: inner })),
                quote!(#krate::ToValue::to_value(self.#member)),
            )
        }
        Data::Enum(data) if data.variants.iter().all(|of| matches!(of.fields, Fields::Unit)) => {
            of_enum(data, &options)?
        }
        _ => {
            let message = "SqlValue needs a struct with one field, or an enum without fields";
            return Err(syn::Error::new_spanned(&input.ident, message));
        }
    };
    let name = &input.ident;
    let (generics, arguments, bounds) = generics.split_for_impl();
    Ok(quote! {
        impl #generics #krate::FromValue for #name #arguments #bounds {
            fn from_value(value: &#krate::Value) -> ::std::option::Option<Self> {
                #read
            }
        }

        impl #generics #krate::ToValue for #name #arguments #bounds {
            fn to_value(self) -> #krate::Value {
                #write
            }
        }

        impl #generics #krate::ArrayElement for #name #arguments #bounds {}
    })
}

/// Returns the code that reads an enum, and the code that writes it.
fn of_enum(data: &DataEnum, options: &TypeOptions) -> syn::Result<(Code, Code)> {
    let krate = &options.krate;
    let has_numbers = data.variants.iter().all(|variant| variant.discriminant.is_some());
    let names: Vec<_> = data.variants.iter().map(|variant| &variant.ident).collect();
    let mut texts = Vec::new();
    for variant in &data.variants {
        let text = options.member(&variant.ident, &variant.attrs)?.name;
        if texts.contains(&text) {
            return Err(syn::Error::new_spanned(
                &variant.ident,
                format!("two variants are `{text}`"),
            ));
        }
        texts.push(text);
    }
    let (kind, stored): (Code, Vec<Code>) = if has_numbers {
        (quote!(Int64), names.iter().map(|name| quote!((Self::#name as i64))).collect())
    } else {
        (quote!(String), texts.iter().map(|text| quote!(#text)).collect())
    };
    let read = quote! {
        match value {
            #(#krate::Value::#kind(found) if *found == #stored => ::std::option::Option::Some(Self::#names),)*
            _ => ::std::option::Option::None,
        }
    };
    Ok((read, quote!(match self { #(Self::#names => #krate::Value::#kind(#stored.into()),)* })))
}
