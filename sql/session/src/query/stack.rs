//! Provides enough stack space for deeply nested expressions, because the parser, the binder and
//! the planner recurse once per level.

/// The stack size that they may need. In an unoptimised build, 3,000 conditions need 33 MB.
const TO_PLAN: usize = 64 << 20;

/// Parses, binds or plans with enough stack space.
pub(crate) fn parsing<T>(work: impl FnOnce() -> T) -> T {
    stacker::maybe_grow(TO_PLAN, TO_PLAN, work)
}
