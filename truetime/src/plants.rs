//! The faults that tests can plant in cluster time.

crate::faults! {
    Keepers {
        /// The widening of an answer leaves out the steering.
        ANSWERS_TOO_NARROW "answers-too-narrow" "T9",
        /// One keeper's answer gives a bound.
        ONE_KEEPER_SUFFICES "one-keeper-suffices" "T9",
        /// A keeper jumps while its answers still count.
        JUMP_WITHOUT_SILENCE "jump-without-silence" "T10",
        /// A keeper starts without its ceiling.
        CEILING_FORGOTTEN "ceiling-forgotten" "T11",
        /// An answer counts for a list that it does not name.
        ANSWER_FOR_ANY_LIST "answer-for-any-list" "T12",
        /// A change of keepers does not wait for the one before.
        LISTS_WITHOUT_WAIT "lists-without-wait" "T12",
        /// A client's interval outlasts the answers that it comes from.
        CLIENT_OUTLASTS "client-outlasts" "T13",
        /// A client widens its interval as for another clock.
        CLIENT_TOO_NARROW "client-too-narrow" "T13",
        /// A majority of either side of a joint list gives a bound.
        ONE_SIDE_SUFFICES "one-side-suffices" "T15",
        /// A list changes by one keeper at a time.
        NO_JOINT_LIST "no-joint-list" "T15",
        /// A keeper heeds only its own wall clock and `after`.
        ONE_WALL_DECIDES "one-wall-decides" "T17",
        /// A keeper jumps to the wall range while its answers still count.
        LOUD_JUMP "loud-jump" "T18",
        /// A cold start follows the wall clocks into any year.
        ANY_YEAR "any-year" "T18",
        /// Expiry follows the universe's time alone.
        EXPIRY_BY_TIME "expiry-by-time" "T19",
        /// The wall clocks always pull with a fifth.
        WEAK_PULL "weak-pull" "T20",
        /// A machine keeps its answers after a gain of its wall clock.
        PAUSE_UNNOTICED "pause-unnoticed" "T22",
    }
}
