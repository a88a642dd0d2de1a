//! The faults that tests can plant in this crate.

proto::faults! {
    Recovery {
        /// A restore writes the rows of a dropped table that an older backup has.
        RESTORE_REVIVES "restore-revives" "Z13",
        /// A schedule advances its pin before the manifest is stored.
        PIN_BEFORE_MANIFEST "pin-before-manifest" "Y11",
    }
}
