//! The values that a client attaches to a request, out of the reach of its statement's text.

use crate::declarations::Declaration;
use crate::{Datum, Function, Volatility};
use std::collections::BTreeMap;
use tables::{Code, Error};

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[spanner("SECURE_CONTEXT")
        .help(Group::Other, "name", "a value of `secure_context` in the request's options")
        .example("IF(1 < 2, 'none', SECURE_CONTEXT('tenant'))", "none")
        .scalar(&[signature(&[String], String, &SECURE_CONTEXT)])]
};

/// `request_options.client_context.secure_context`: texts and NULLs by their names.
pub type SecureContext = BTreeMap<String, Option<String>>;

/// `SECURE_CONTEXT(name)`. A name in another letter case counts if none has the exact one. A
/// missing value is an error, so that no view with it shows rows to a client without it.
pub static SECURE_CONTEXT: Function = Function::new("SECURE_CONTEXT", |call, of| {
    let invalid = |message| Error::new(Code::Parameter, message);
    let Ok(name) = of[0].text() else {
        return Err(invalid("The argument to SECURE_CONTEXT() cannot be NULL.".to_owned()));
    };
    let all = call.context.connection.and_then(|client| client.secure_context());
    let alike = || all?.iter().find(|(own, _)| own.eq_ignore_ascii_case(name)).map(|own| own.1);
    match all.and_then(|all| all.get(name)).or_else(alike) {
        Some(value) => Ok(Datum::from(value.clone())),
        None => Err(invalid(format!("Missing secure parameter: {name}"))
            .with_hint("send it in request_options.client_context of the Cloud Spanner API")),
    }
})
.taking_null()
.with_volatility(Volatility::Statement);
