//! Scalar subqueries, such as `(SELECT n FROM t WHERE id = 9)`.
//!
//! If the subquery returns no row, its value is NULL, even if the column `n` is NOT NULL. But
//! DataFusion uses the column's nullability, so `(SELECT n …) IS NULL` would be folded to false
//! before anything is read. In a `SELECT` list, the subquery would make the query fail. To prevent
//! this, the value is passed through a function that is declared as nullable.

use datafusion::arrow::datatypes::DataType;
use datafusion::logical_expr::{
    ColumnarValue, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use sqlparser::ast::{Expr, SelectItem, SetExpr};
use std::sync::{Arc, LazyLock};
use tables::Error;
use tables::internal::Result;

/// The name of an identity function that is declared as nullable.
pub(crate) const OPTIONAL: &str = "$optional";

/// Looks up the function by name.
pub(crate) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    static FUNCTION: LazyLock<Arc<ScalarUDF>> = LazyLock::new(|| {
        let signature = Signature::any(1, Volatility::Immutable);
        Arc::new(ScalarUDF::new_from_impl(Optional { signature }))
    });
    (name == OPTIONAL).then(|| FUNCTION.clone())
}

/// Makes a subquery's column nullable. `call` applies the function to an expression.
///
/// # Errors
/// `Unsupported` for `SELECT *`.
pub(crate) fn make_optional(body: &mut SetExpr, call: &dyn Fn(Expr) -> Expr) -> Result<()> {
    match body {
        SetExpr::Select(select) => {
            for item in &mut select.projection {
                match item {
                    SelectItem::UnnamedExpr(expr) | SelectItem::ExprWithAlias { expr, .. } => {
                        *expr = call(expr.clone());
                    }
                    _ => {
                        let error =
                            "SELECT * is not supported in a subquery that returns one value";
                        return Err(Error::unsupported(error).with_hint("name the column"));
                    }
                }
            }
            Ok(())
        }
        SetExpr::Query(inner) => make_optional(&mut inner.body, call),
        SetExpr::SetOperation { left, right, .. } => {
            make_optional(left, call)?;
            make_optional(right, call)
        }
        _ => Ok(()),
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Optional {
    signature: Signature,
}

impl ScalarUDFImpl for Optional {
    fn name(&self) -> &str {
        OPTIONAL
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, of: &[DataType]) -> datafusion::error::Result<DataType> {
        Ok(of.first().cloned().unwrap_or(DataType::Null))
    }

    fn invoke_with_args(
        &self,
        mut args: ScalarFunctionArgs,
    ) -> datafusion::error::Result<ColumnarValue> {
        Ok(args.args.swap_remove(0))
    }
}
