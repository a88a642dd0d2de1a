//! The options in `#[row(…)]`.

use heck::{ToKebabCase, ToLowerCamelCase, ToShoutySnakeCase, ToSnakeCase, ToUpperCamelCase};
use proc_macro2::Ident;
use syn::ext::IdentExt;
use syn::meta::ParseNestedMeta;
use syn::{Attribute, LitStr, Path, parse_quote};

/// The options of a struct or an enum.
pub(crate) struct TypeOptions {
    /// The path of the `client` crate.
    pub krate: Path,
    /// Makes the stored name of a field or a variant.
    rename: fn(&str) -> String,
}

/// The options of a field or a variant.
#[derive(Default)]
pub(crate) struct MemberOptions {
    /// The name of the column, or the stored text of the variant.
    pub name: String,
    pub has_default: bool,
    pub has_rows: bool,
    pub is_automatic: bool,
    pub is_generated: bool,
    pub is_skipped: bool,
    pub is_commit_timestamp: bool,
}

impl TypeOptions {
    pub fn of(attributes: &[Attribute]) -> syn::Result<TypeOptions> {
        let mut options = TypeOptions { krate: parse_quote!(::client), rename: str::to_owned };
        each(attributes, |meta| {
            if meta.path.is_ident("crate") {
                options.krate =
                    meta.value()?.parse::<LitStr>()?.parse_with(Path::parse_mod_style)?;
            } else if meta.path.is_ident("rename_all") {
                options.rename = letter_case(&meta.value()?.parse()?)?;
            } else {
                return Err(meta.error("the options are crate = \"…\" and rename_all = \"…\""));
            }
            Ok(())
        })?;
        Ok(options)
    }

    pub fn member(&self, name: &Ident, attributes: &[Attribute]) -> syn::Result<MemberOptions> {
        let name = (self.rename)(&name.unraw().to_string());
        let mut options = MemberOptions { name, ..MemberOptions::default() };
        each(attributes, |meta| {
            match meta.path.get_ident().map(Ident::to_string).as_deref() {
                Some("rename") => options.name = meta.value()?.parse::<LitStr>()?.value(),
                Some("default") => options.has_default = true,
                Some("rows") => options.has_rows = true,
                Some("auto") => options.is_automatic = true,
                Some("generated") => options.is_generated = true,
                Some("commit_timestamp") => options.is_commit_timestamp = true,
                Some("skip") => options.is_skipped = true,
                _ => {
                    let all = "the options are rename = \"…\", default, rows, auto, generated, \
                               commit_timestamp and skip";
                    return Err(meta.error(all));
                }
            }
            Ok(())
        })?;
        Ok(options)
    }
}

fn each(
    attributes: &[Attribute],
    mut option: impl FnMut(ParseNestedMeta<'_>) -> syn::Result<()>,
) -> syn::Result<()> {
    let mut ours = attributes.iter().filter(|attribute| attribute.path().is_ident("row"));
    ours.try_for_each(|attribute| attribute.parse_nested_meta(&mut option))
}

fn letter_case(name: &LitStr) -> syn::Result<fn(&str) -> String> {
    Ok(match &name.value()[..] {
        "lowercase" => str::to_lowercase,
        "UPPERCASE" => str::to_uppercase,
        "snake_case" => str::to_snake_case,
        "SCREAMING_SNAKE_CASE" => str::to_shouty_snake_case,
        "kebab-case" => str::to_kebab_case,
        "camelCase" => str::to_lower_camel_case,
        "PascalCase" => str::to_upper_camel_case,
        _ => {
            let all = "expected lowercase, UPPERCASE, snake_case, SCREAMING_SNAKE_CASE, \
                       kebab-case, camelCase or PascalCase";
            return Err(syn::Error::new_spanned(name, all));
        }
    })
}
