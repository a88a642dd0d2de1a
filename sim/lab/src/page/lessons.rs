//! The lessons. Each has a scenario, a setting to change, and a check of the run that follows.

use crate::Choice;
use crate::Report;
use crate::scenario::Scenario;
use crate::study::Grade;
use crate::timeline::CLOCKS;
use serde::Serialize;
use std::ops::Range;

/// Positions among the verdicts.
const CONSISTENCY: usize = 0;
const AVAILABILITY: usize = 1;

#[derive(Serialize)]
pub struct Lesson {
    pub name: &'static str,
    question: &'static str,
    task: &'static str,
    pub text: &'static str,
    /// The title of the moment to show first. If a run lacks it, that is the most telling one.
    opens_at: &'static str,
    /// The only messages that the page draws. Empty for all.
    messages: &'static [&'static str],
    pub knobs: [Knob; 1],
    #[serde(skip)]
    is_solved: fn(&Report) -> bool,
    #[serde(skip)]
    pub answer: &'static str,
}

impl Lesson {
    /// Whether a run solves the lesson. Its scenario may differ only in the value of the slider.
    pub fn accepts(&self, text: &str, choices: &[Choice], run: &Report) -> bool {
        let settings = |text, choices: &[Choice]| format!("{:?}", Scenario::read(text, choices));
        let ([Knob { key, values, .. }], given) = (self.knobs, settings(text, choices));
        (self.is_solved)(run)
            && values
                .iter()
                .any(|value| settings(self.text, &[(key.into(), value.to_string())]) == given)
    }
}

/// A slider, which changes the text as `--set` would.
#[derive(Clone, Copy, Serialize)]
pub struct Knob {
    pub key: &'static str,
    label: &'static str,
    pub values: &'static [&'static str],
}

/// The scenario and the sliders outside the lessons.
pub const PLAYGROUND: &str = include_str!("../../lessons/playground.toml");
pub const KNOBS: [Knob; 4] = [
    Knob {
        key: "epsilon",
        label: "Claimed bound ε",
        values: &["0ms", "1ms", "2ms", "4ms", "8ms", "15ms", "30ms", "60ms"],
    },
    Knob {
        key: "drift",
        label: "Drift",
        values: &["-10000ppm", "-2000ppm", "0ppm", "200ppm", "1000ppm", "2000ppm", "10000ppm"],
    },
    Knob {
        key: "distance",
        label: "Distance, one way",
        values: &["0.5ms", "1ms", "2ms", "5ms", "10ms", "20ms", "50ms"],
    },
    Knob { key: "ordering", label: "Ordering", values: &["truetime", "hybrid", "oracle", "plain"] },
];

pub static LESSONS: [Lesson; 12] = [
    Lesson {
        name: "commit-wait",
        question: "Why commit wait?",
        task: "c1 writes x, and then tells c2 to read it. Every clock keeps its bound, but c2 \
            misses the write. Each takes the latest time of its interval for certain: compare the two timestamps (▲). Then make c2 see the write.",
        opens_at: "",
        messages: &[],
        text: include_str!("../../lessons/commit-wait.toml"),
        knobs: [Knob { key: "commit_wait", label: "Commit wait", values: &["false", "true"] }],
        is_solved: |run| is_good(run, CONSISTENCY),
        answer: "n1 takes the latest time that it may be, which lies in the future. It now \
            answers only when that time has certainly passed, 2ε later. Every later read \
            then gets a higher timestamp.",
    },
    Lesson {
        name: "lying-clock",
        question: "How far must a clock lie?",
        task: "All clocks claim ε = 4 ms, but that of n1 is ahead. Find the smallest offset \
            at which c2 misses the write.",
        opens_at: "",
        messages: &[],
        text: include_str!("../../lessons/lying-clock.toml"),
        knobs: [Knob {
            key: "offset",
            label: "Offset of n1",
            values: &["3ms", "5ms", "7ms", "9ms", "11ms", "15ms", "20ms"],
        }],
        is_solved: |run| {
            has(run, "anomalies", 1.0..f64::MAX) && has(run, "error beyond the bound", 0.0..6.0)
        },
        answer: "A little more than 2ε. The promise ends at ε, but the exact clock of c2 has \
            another ε to spare. So a wrong clock can stay unnoticed until a second clock \
            errs the other way.",
    },
    Lesson {
        name: "honest-bound",
        question: "What does an honest bound cost?",
        task: "The clock of n1 gains 3 ms a second. Find the smallest ε that it keeps for the \
            whole run, and watch the commit wait.",
        opens_at: CLOCKS,
        messages: &[],
        text: include_str!("../../lessons/honest-bound.toml"),
        knobs: [Knob {
            key: "epsilon",
            label: "Claimed bound ε",
            values: &["2ms", "4ms", "8ms", "13ms", "20ms", "40ms"],
        }],
        is_solved: |run| is_good(run, CONSISTENCY) && has(run, "mean commit wait", 0.0..35.0),
        answer: "The error reaches 12 ms, so ε must too, and each commit waits twice that. With \
            8 ms no anomaly shows, but only by luck. Time daemons poll often to keep ε \
            small.",
    },
    Lesson {
        name: "lease",
        question: "How long does a dead leader block its group?",
        task: "The leader crashes after one second. See what the election waits for. Then \
            find the longest lease that keeps the outage below 1.4 s.",
        opens_at: "",
        messages: &[],
        text: include_str!("../../lessons/lease.toml"),
        knobs: [Knob {
            key: "lease",
            label: "Lease",
            values: &["200ms", "500ms", "1s", "2s", "3s"],
        }],
        is_solved: |run| has(run, "outage", 0.8..1.4),
        answer: "About one lease. The others cannot know that n1 is dead, so they vote only \
            when its lease has certainly ended. A shorter lease needs more renewals, and \
            survives shorter pauses.",
    },
    Lesson {
        name: "majority",
        question: "How many replicas survive two crashes?",
        task: "Two servers crash. The leader lives, but commits nothing. Add replicas until \
            the outage is gone.",
        opens_at: "",
        messages: &[],
        text: include_str!("../../lessons/majority.toml"),
        knobs: [Knob { key: "replicas", label: "Replicas", values: &["3", "4", "5"] }],
        is_solved: |run| is_good(run, AVAILABILITY),
        answer: "Five. A commit and a lease need a majority, and two of four are none. 2f + 1 \
            replicas survive f crashes, so a fourth replica buys nothing.",
    },
    Lesson {
        name: "two-phases",
        question: "What does a second group cost?",
        task: "A client in us writes to two groups. Step through both phases of its commit. \
            Then move the second leader, until the commit takes less than 200 ms.",
        opens_at: "",
        messages: &[],
        text: include_str!("../../lessons/two-phases.toml"),
        knobs: [Knob {
            key: "cluster.leaders.2",
            label: "Leader of group 2",
            values: &["asia", "eu", "us"],
        }],
        is_solved: |run| has(run, "median latency", 0.0..200.0),
        answer: "The participant replicates its prepare record, and then the coordinator its \
            commit record. That makes two round trips to a majority, plus one between the \
            leaders unless they are neighbours.",
    },
    Lesson {
        name: "write-skew",
        question: "Is a snapshot enough?",
        task: "Two doctors, a and b, are on call. Each sees that the other is, and leaves. No \
            clock is wrong. Keep one of them on call.",
        opens_at: "",
        messages: &["read", "lock and read", "rows", "commit", "committed", "aborted"],
        text: include_str!("../../lessons/write-skew.toml"),
        knobs: [Knob {
            key: "isolation",
            label: "Isolation",
            values: &["snapshot", "serializable"],
        }],
        is_solved: |run| is_good(run, CONSISTENCY),
        answer: "No. Snapshot isolation compares only writes, and these write different rows. A \
            serializable transaction also locks the rows that it reads. So the older one \
            aborts the younger, which must try again.",
    },
    Lesson {
        name: "continents",
        question: "What does a better clock buy between continents?",
        task: "The nearest follower is 40 ms away. Improve the clocks, and find the largest ε \
            with which a write is as fast as with the best clock.",
        opens_at: "",
        messages: &[],
        text: include_str!("../../lessons/continents.toml"),
        knobs: [Knob {
            key: "epsilon",
            label: "Claimed bound ε",
            values: &["0.1ms", "1ms", "7ms", "20ms", "40ms", "70ms", "150ms"],
        }],
        is_solved: |run| {
            has(run, "median latency", 0.0..85.0) && has(run, "mean commit wait", 70.0..85.0)
        },
        answer: "Below 40 ms, nothing for these writes. Commit wait runs beside replication, so \
            a write takes the longer of 2ε and the round trip of 80 ms. Better clocks pay \
            where replicas are near.",
    },
    Lesson {
        name: "sawtooth",
        question: "How often must a clock ask for the time?",
        task: "Each machine polls three time masters. Watch ε in the lane of the clocks, and the \
            latency above. Find the longest pause between polls that keeps the mean commit \
            wait below 4 ms.",
        opens_at: CLOCKS,
        messages: &[],
        text: include_str!("../../lessons/sawtooth.toml"),
        knobs: [Knob {
            key: "poll",
            label: "Poll every",
            values: &["2s", "5s", "10s", "20s", "30s"],
        }],
        is_solved: |run| has(run, "mean commit wait", 2.5..4.0),
        answer: "Every 10 s. A poll brings ε down to half its round trip. Then ε grows by 0.2 ms a \
            second, because the oscillator might drift that much. Each commit waits 2ε, so \
            the latency has the same sawtooth.",
    },
    Lesson {
        name: "lying-masters",
        question: "How many masters outvote two liars?",
        task: "The masters m1 and m2 drift away together, and all clocks follow them out of \
            their bounds. Click a time to see its poll. Add honest masters until the clocks are right, and ε stays below 2 ms.",
        opens_at: CLOCKS,
        messages: &[],
        text: include_str!("../../lessons/lying-masters.toml"),
        knobs: [Knob { key: "masters", label: "Time masters", values: &["3", "4", "5"] }],
        is_solved: |run| is_good(run, CONSISTENCY) && has(run, "largest ε", 0.0..2.0),
        answer: "Five. A daemon believes only what a majority of its masters says. With three, \
            the liars are that majority. With four there is none, so ε grows. With five, the \
            liars are rejected at no cost.",
    },
    Lesson {
        name: "eviction",
        question: "Who stops a clock that is wrong?",
        task: "The clock of the leader n1 jumps ahead, and it does not notice. Reads miss its \
            writes until the end. Let the servers compare their clocks, and see what remains.",
        opens_at: CLOCKS,
        messages: &[],
        text: include_str!("../../lessons/eviction.toml"),
        knobs: [Knob {
            key: "compare_clocks",
            label: "Compare clocks",
            values: &["false", "true"],
        }],
        is_solved: |run| has(run, "clocks without a bound", 1.0..2.0),
        answer: "Its peers. Right intervals overlap, and a probe shows that those of n1 do not. So \
            n1 gives up its bound, and another server takes over. Until that probe, anomalies \
            are possible: eviction limits the harm, but cannot prevent it.",
    },
    Lesson {
        name: "no-source",
        question: "Can there be TrueTime without a time source?",
        task: "The wall clocks are a minute apart, and there is no master. The servers ask only \
            each other, and n3 crashes. Find the greatest distance at which the commit wait \
            stays below 15 ms.",
        opens_at: CLOCKS,
        messages: &[],
        text: include_str!("../../lessons/no-source.toml"),
        knobs: [Knob {
            key: "distance",
            label: "Distance, one way",
            values: &["0.5ms", "1ms", "2ms", "5ms", "10ms", "20ms"],
        }],
        is_solved: |run| is_good(run, CONSISTENCY) && has(run, "mean commit wait", 8.0..15.0),
        answer: "Yes. “Earliest” is a time that most servers have passed, and “latest” one that \
            most have not. Two majorities share a server, so no reading falls behind an \
            earlier one. ε is half a round trip, and a commit needs that trip to replicate anyway.",
    },
];

fn is_good(run: &Report, topic: usize) -> bool {
    run.verdicts[topic].grade == Grade::Good
}

fn has(run: &Report, figure: &str, range: Range<f64>) -> bool {
    run.value(figure).is_some_and(|value| range.contains(&value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Question, Silent};

    #[test]
    fn only_the_asked_change_counts() {
        let lesson = &LESSONS[0];
        let accepts = |text: &str| {
            lesson.accepts(text, &[], &Question::text("", text).answer(0, &[], &Silent).unwrap())
        };
        assert!(accepts(&lesson.text.replacen("false", "true", 1)));
        assert!(!accepts(&lesson.text.replace("2ms", "0ms")));
    }

    #[test]
    fn one_value_solves_each_lesson() {
        let solutions = [
            "true",
            "9ms",
            "13ms",
            "1s",
            "5",
            "us",
            "serializable",
            "40ms",
            "10s",
            "5",
            "true",
            "5ms",
        ];
        for (lesson, solution) in LESSONS.iter().zip(solutions) {
            let [Knob { key, values, .. }] = lesson.knobs;
            let set = |value: &str| [(key.into(), value.into())];
            let run = |seed, choices: &[Choice]| {
                Question::text("", lesson.text).answer(seed, choices, &Silent).unwrap()
            };
            assert_eq!(
                run(0, &[]).figures,
                run(0, &set(&crate::scenario::value_of(lesson.text, key).unwrap())).figures,
                "{}",
                lesson.name
            );
            for seed in 0..3 {
                let solving =
                    values.iter().filter(|value| (lesson.is_solved)(&run(seed, &set(value))));
                assert_eq!(Vec::from_iter(solving), [&solution], "{}, seed {seed}", lesson.name);
            }
        }
    }
}
