//! `FromRow` and `ToRow`.

use crate::options::{MemberOptions, TypeOptions};
use proc_macro2::{Ident, TokenStream as Code, TokenTree};
use quote::{ToTokens, quote};
use syn::{Data, DeriveInput, Field, Fields, Generics, parse_quote};

pub fn from_row(input: &DeriveInput) -> syn::Result<Code> {
    let options = TypeOptions::of(&input.attrs)?;
    let krate = &options.krate;
    let mut generics = input.generics.clone();
    let mut values = Vec::new();
    for (field, own) in fields(input, &options, "FromRow")? {
        let MemberOptions { name: column, has_default, has_rows, is_skipped, .. } = own;
        let default = quote!(::std::default::Default::default());
        let read = if has_rows { quote!(row.rows(#column)?) } else { quote!(row.get(#column)?) };
        let name = &field.ident;
        values.push(match (is_skipped, has_default) {
            (true, _) => quote!(#name: #default),
            (_, true) => quote!(#name: if row.has(#column) { #read } else { #default }),
            _ => quote!(#name: #read),
        });
        // The macro does not know the element type of `rows`, so the user must write that bound.
        if !has_rows && !is_skipped {
            add_bound(&mut generics, field, quote!(#krate::FromValue));
        }
        if !has_rows && has_default || is_skipped {
            add_bound(&mut generics, field, quote!(::std::default::Default));
        }
    }
    let name = &input.ident;
    let (generics, arguments, bounds) = generics.split_for_impl();
    Ok(quote! {
        impl #generics #krate::FromRow for #name #arguments #bounds {
            fn from_row(row: &#krate::Record) -> ::std::result::Result<Self, #krate::Error> {
                ::std::result::Result::Ok(Self { #(#values),* })
            }
        }
    })
}

pub fn to_row(input: &DeriveInput) -> syn::Result<Code> {
    let options = TypeOptions::of(&input.attrs)?;
    let krate = &options.krate;
    let mut generics = input.generics.clone();
    let mut cells = Vec::new();
    let mut automatic = Vec::new();
    for (field, own) in fields(input, &options, "ToRow")? {
        if !(own.has_rows || own.is_generated || own.is_skipped) {
            let column = own.name;
            automatic.extend(own.is_automatic.then(|| column.clone()));
            if own.is_commit_timestamp {
                cells.push(quote!((#column, #krate::Value::PENDING_COMMIT_TIMESTAMP)));
                continue;
            }
            let name = &field.ident;
            let value = quote!(::std::clone::Clone::clone(&self.#name));
            cells.push(quote!((#column, #krate::ToValue::to_value(#value))));
            add_bound(&mut generics, field, quote!(#krate::ToValue + ::std::clone::Clone));
        }
    }
    let name = &input.ident;
    let (generics, arguments, bounds) = generics.split_for_impl();
    Ok(quote! {
        impl #generics #krate::ToRow for #name #arguments #bounds {
            const AUTOMATIC: &'static [&'static str] = &[#(#automatic),*];

            fn to_row(&self) -> ::std::vec::Vec<(&'static str, #krate::Value)> {
                ::std::vec![#(#cells),*]
            }
        }
    })
}

fn fields<'i>(
    input: &'i DeriveInput,
    options: &TypeOptions,
    derived: &str,
) -> syn::Result<Vec<(&'i Field, MemberOptions)>> {
    let message = format!("{derived} needs a struct with named fields");
    let wrong = || syn::Error::new_spanned(&input.ident, &message);
    let Data::Struct(data) = &input.data else { return Err(wrong()) };
    let Fields::Named(fields) = &data.fields else { return Err(wrong()) };
    let with_options = |field: &'i Field| {
        Ok((field, options.member(field.ident.as_ref().ok_or_else(wrong)?, &field.attrs)?))
    };
    fields.named.iter().map(with_options).collect()
}

/// Adds a trait bound for a field, if its type uses a type parameter.
pub fn add_bound(generics: &mut Generics, field: &Field, traits: Code) {
    let parameters: Vec<&Ident> = generics.type_params().map(|of| &of.ident).collect();
    let ty = &field.ty;
    if uses(ty.to_token_stream(), &parameters) {
        generics.make_where_clause().predicates.push(parse_quote!(#ty: #traits));
    }
}

/// Whether a type's tokens mention any of the type parameters.
fn uses(code: Code, parameters: &[&Ident]) -> bool {
    code.into_iter().any(|token| match token {
        TokenTree::Ident(name) => parameters.contains(&&name),
        TokenTree::Group(group) => uses(group.stream(), parameters),
        _ => false,
    })
}
