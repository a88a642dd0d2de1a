//! # The derive macro for typed rows
//!
//! `#[derive(FromRow)]` implements the trait `client::FromRow` for a struct with named fields. The
//! `client` crate re-exports it, so programs do not depend on this crate directly. A procedural
//! macro needs a crate of its own, because the compiler runs it.

use proc_macro::TokenStream;
use proc_macro2::{Ident, TokenStream as Code, TokenTree};
use quote::{ToTokens, quote};
use syn::{
    Attribute, Data, DeriveInput, Field, Fields, LitStr, Path, parse_macro_input, parse_quote,
};

/// Derives `FromRow`, reading each struct field from the column of the same name.
///
/// `#[row(rename = "…")]` reads from a different column. `#[row(default)]` uses
/// `Default::default()` if the result has no such column. `#[row(rows)]` reads an array of STRUCTs
/// as a vector of a type that implements `FromRow`.
///
/// On the struct, `#[row(crate = "…")]` sets the path to the `client` crate, in case the program
/// renames it. The default is `::client`.
#[proc_macro_derive(FromRow, attributes(row))]
pub fn from_row(input: TokenStream) -> TokenStream {
    let input = parse_macro_input!(input as DeriveInput);
    implementation(&input).unwrap_or_else(|error| error.to_compile_error()).into()
}

fn implementation(input: &DeriveInput) -> syn::Result<Code> {
    let wrong =
        || syn::Error::new_spanned(&input.ident, "FromRow needs a struct with named fields");
    let Data::Struct(data) = &input.data else { return Err(wrong()) };
    let Fields::Named(fields) = &data.fields else { return Err(wrong()) };
    let krate = crate_path(&input.attrs)?;
    let parameters: Vec<&Ident> = input.generics.type_params().map(|of| &of.ident).collect();
    let mut generics = input.generics.clone();
    let mut values = Vec::new();
    for of in &fields.named {
        let (value, has_default, has_rows) = field(of)?;
        values.push(value);
        let ty = &of.ty;
        // Add a trait bound for each field whose type uses a type parameter. Fields with the option
        // `rows` are skipped: the macro does not know their element type, so the user must write
        // that bound.
        if !has_rows && uses(ty.to_token_stream(), &parameters) {
            let default = has_default.then(|| quote!(+ ::std::default::Default));
            let bound = parse_quote!(#ty: #krate::FromValue #default);
            generics.make_where_clause().predicates.push(bound);
        }
    }
    let name = &input.ident;
    let (generics, arguments, bounds) = generics.split_for_impl();
    Ok(quote! {
        impl #generics #krate::FromRow for #name #arguments #bounds {
            fn from_row(row: &#krate::Record) -> ::std::result::Result<Self, #krate::SqlError> {
                ::std::result::Result::Ok(Self { #(#values),* })
            }
        }
    })
}

/// Returns the path to the `client` crate, taken from the struct's attributes.
fn crate_path(attributes: &[Attribute]) -> syn::Result<Path> {
    let mut path: Path = parse_quote!(::client);
    for attribute in attributes.iter().filter(|attribute| attribute.path().is_ident("row")) {
        attribute.parse_nested_meta(|meta| {
            if !meta.path.is_ident("crate") {
                return Err(meta.error("the only option of a struct is crate = \"…\""));
            }
            path = meta.value()?.parse::<LitStr>()?.parse_with(Path::parse_mod_style)?;
            Ok(())
        })?;
    }
    Ok(path)
}

/// Whether a type's tokens mention any of the type parameters.
fn uses(code: Code, parameters: &[&Ident]) -> bool {
    code.into_iter().any(|token| match token {
        TokenTree::Ident(name) => parameters.contains(&&name),
        TokenTree::Group(group) => uses(group.stream(), parameters),
        _ => false,
    })
}

/// Returns the code that reads one field, and whether the field has the `default` and `rows`
/// options.
fn field(field: &Field) -> syn::Result<(Code, bool, bool)> {
    let name = field.ident.as_ref().expect("the field has a name");
    let text = name.to_string();
    let mut column = text.strip_prefix("r#").unwrap_or(&text).to_owned();
    let mut has_default = false;
    let mut has_rows = false;
    for attribute in field.attrs.iter().filter(|attribute| attribute.path().is_ident("row")) {
        attribute.parse_nested_meta(|meta| {
            if meta.path.is_ident("rename") {
                column = meta.value()?.parse::<LitStr>()?.value();
            } else if meta.path.is_ident("default") {
                has_default = true;
            } else if meta.path.is_ident("rows") {
                has_rows = true;
            } else {
                return Err(meta.error("the options are rename = \"…\", default and rows"));
            }
            Ok(())
        })?;
    }
    let value = if has_rows { quote!(row.rows(#column)?) } else { quote!(row.get(#column)?) };
    let code = if has_default {
        quote! {
            #name: if row.has(#column) { #value } else { ::std::default::Default::default() }
        }
    } else {
        quote! { #name: #value }
    };
    Ok((code, has_default, has_rows))
}
