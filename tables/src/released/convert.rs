//! The two directions of conversion, and how they pass through containers.

use crate::{Error, SqlError};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::sync::Arc;

pub use super::types::marker;

/// Converts released data to its live form.
pub trait ToLive {
    /// The live form.
    type Live;
    /// Converts.
    fn to_live(&self) -> Self::Live;
}

/// Converts a live value to its released form.
pub trait FromLive<L> {
    /// Converts.
    fn from_live(live: L) -> Self;
}

/// [`FromLive`] as a method.
pub trait Release: Sized {
    /// Converts.
    fn release<R: FromLive<Self>>(self) -> R {
        R::from_live(self)
    }
}

impl<L> Release for L {}

impl<T: ToLive + ?Sized> ToLive for &T {
    type Live = T::Live;
    fn to_live(&self) -> T::Live {
        T::to_live(self)
    }
}

impl<T: ToLive> ToLive for [T] {
    type Live = Vec<T::Live>;
    fn to_live(&self) -> Self::Live {
        self.iter().map(T::to_live).collect()
    }
}

impl<T: ToLive> ToLive for Vec<T> {
    type Live = Vec<T::Live>;
    fn to_live(&self) -> Self::Live {
        self[..].to_live()
    }
}

impl<T: ToLive> ToLive for Option<T> {
    type Live = Option<T::Live>;
    fn to_live(&self) -> Self::Live {
        self.as_ref().map(T::to_live)
    }
}

impl<A: ToLive, B: ToLive> ToLive for (A, B) {
    type Live = (A::Live, B::Live);
    fn to_live(&self) -> Self::Live {
        (self.0.to_live(), self.1.to_live())
    }
}

impl<K: Ord + Clone, T: ToLive> ToLive for BTreeMap<K, T> {
    type Live = BTreeMap<K, T::Live>;
    fn to_live(&self) -> Self::Live {
        self.iter().map(|(key, value)| (key.clone(), value.to_live())).collect()
    }
}

impl<L, R: FromLive<L>> FromLive<Vec<L>> for Vec<R> {
    fn from_live(live: Vec<L>) -> Vec<R> {
        live.into_iter().map(R::from_live).collect()
    }
}

impl<L, R: FromLive<L>> FromLive<Option<L>> for Option<R> {
    fn from_live(live: Option<L>) -> Option<R> {
        live.map(R::from_live)
    }
}

impl<A, B, X: FromLive<A>, Y: FromLive<B>> FromLive<(A, B)> for (X, Y) {
    fn from_live((left, right): (A, B)) -> (X, Y) {
        (left.release(), right.release())
    }
}

impl<K: Ord, L, R: FromLive<L>> FromLive<BTreeMap<K, L>> for BTreeMap<K, R> {
    fn from_live(live: BTreeMap<K, L>) -> Self {
        live.into_iter().map(|(key, value)| (key, value.release())).collect()
    }
}

impl<L, R: FromLive<L>, E: From<Error>> FromLive<Result<L, Error>> for Result<R, E> {
    fn from_live(live: Result<L, Error>) -> Self {
        Ok(live?.release())
    }
}

/// A handle around a shared live one.
impl<L, R: FromLive<Arc<L>>> FromLive<Arc<L>> for Arc<R> {
    fn from_live(live: Arc<L>) -> Arc<R> {
        Arc::new(live.release())
    }
}

macro_rules! unchanged {
    ($($shared:ty),*) => {$(
        impl FromLive<$shared> for $shared {
            fn from_live(live: $shared) -> $shared {
                live
            }
        }

        impl ToLive for $shared {
            type Live = $shared;
            fn to_live(&self) -> $shared {
                Clone::clone(self)
            }
        }
    )*};
}

unchanged!(bool, u32, u64, proto::Key, live::databases::Named, proto::request::Receipt);

impl FromLive<live::lease::Made> for live::lease::Made {
    fn from_live(live: live::lease::Made) -> Self {
        live
    }
}

/// Converts between two types that have the same JSON.
pub(crate) fn recast<T: DeserializeOwned>(value: &impl Serialize) -> Result<T, SqlError> {
    let recast = serde_json::to_value(value).and_then(serde_json::from_value);
    recast.map_err(|error| SqlError::schema(error.to_string()))
}

/// Implements both directions for types that have the same JSON.
///
/// A conversion panics only for a value that no catalog can hold, such as a STRUCT column.
macro_rules! by_json {
    ($($released:ty => $live:ty),* $(,)?) => {$(
        impl $crate::convert::ToLive for $released {
            type Live = $live;
            fn to_live(&self) -> $live {
                $crate::convert::recast(self).expect("a catalog can hold the value")
            }
        }

        impl $crate::convert::FromLive<$live> for $released {
            fn from_live(live: $live) -> Self {
                $crate::convert::recast(&live).expect("both forms have the same JSON")
            }
        }
    )*};
}
pub(crate) use by_json;

/// Implements [`FromLive`] for a handle whose only field is the live one.
#[macro_export]
#[doc(hidden)]
macro_rules! wraps {
    ($($released:ident $(<$life:lifetime>)? => $live:ty),* $(,)?) => {$(
        impl $(<$life>)? $crate::convert::FromLive<$live> for $released $(<$life>)? {
            fn from_live(live: $live) -> Self {
                $released(live)
            }
        }
    )*};
}
pub use wraps;
