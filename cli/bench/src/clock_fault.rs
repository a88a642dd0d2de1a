//! `--fault '5s n2 drift=2000'`: changes a clock while a command runs.

use client::{ClockChange, ClockChangeError, Clocks, Whose};
use command::exit::Exit;
use std::str::FromStr;
use std::time::{Duration, Instant};
use truetime::spec::parse_duration;

/// A change to one clock, and how long after the call to [`inject`] it takes effect.
#[derive(Clone, Debug)]
pub struct Fault {
    text: String,
    after: Duration,
    whose: Whose,
    change: ClockChange,
}

impl FromStr for Fault {
    type Err = String;

    fn from_str(text: &str) -> Result<Fault, String> {
        let mut words = text.trim().splitn(3, char::is_whitespace);
        let (Some(after), Some(whose), Some(change)) = (words.next(), words.next(), words.next())
        else {
            return Err("expected TIME NODE CHANGE, for example '5s n2 drift=2000'".into());
        };
        let after = parse_duration(after).ok_or_else(|| {
            format!("invalid duration `{after}`; write a number and a unit, for example `5s`")
        })?;
        let refused = |error: ClockChangeError| format!("{error}; {}", error.hint());
        Ok(Fault {
            text: text.trim().to_owned(),
            after,
            whose: whose.parse().map_err(refused)?,
            change: change.parse().map_err(|error| format!("{error}"))?,
        })
    }
}

/// Applies each change at its scheduled time, relative to this call, and reports it on standard
/// error.
///
/// # Errors
/// A change is rejected. The remaining changes are not applied.
pub async fn inject(mut faults: Vec<Fault>, clocks: Clocks) -> Result<(), Exit> {
    let began = Instant::now();
    faults.sort_by_key(|fault| fault.after);
    for fault in faults {
        tokio::time::sleep(fault.after.saturating_sub(began.elapsed())).await;
        clocks.set(fault.whose, &fault.change).map_err(|error| {
            Exit::failed(format!("--fault '{}': {error}\nHint: {}", fault.text, error.hint()))
        })?;
        eprintln!("meridian: fault: {}", fault.text);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use client::ClockSpecs;

    #[test]
    fn invalid_faults_are_refused() {
        let fault: Fault = "1.5s n2 drift=2000 lie=1ms".parse().unwrap();
        assert_eq!(
            (fault.after, fault.whose),
            (Duration::from_millis(1_500), "n2".parse().unwrap())
        );
        for (text, words) in [
            ("", "TIME NODE CHANGE"),
            ("5s n2", "TIME NODE CHANGE"),
            ("n2 5s drift=1", "invalid duration `n2`"),
            ("5s server drift=1", "unknown node `server`"),
            ("5s n2 drft=1", "did you mean `drift`?"),
        ] {
            let error = text.parse::<Fault>().expect_err(text);
            assert!(error.contains(words), "no '{words}' in: {error}");
        }
    }

    #[tokio::test]
    async fn faults_are_made_in_the_order_of_their_times() {
        let clocks = |allowed| {
            let specs = ClockSpecs::parse(&["simulated:evict=off"]).unwrap();
            Clocks::open(&specs, 3, allowed).unwrap()
        };
        let faults: Vec<Fault> = ["2ms n1 honest", "1ms n1 offset=5ms", "1ms n2 offset=-7ms"]
            .map(|text| text.parse().unwrap())
            .into();
        let free = clocks(true);
        inject(faults.clone(), free.clone()).await.expect("they are allowed");
        let offs: Vec<_> = free.all().iter().map(|clock| clock.off_ns).collect();
        assert_eq!(offs, [Some(0), Some(-7_000_000), Some(0), Some(0)]);
        let Err(Exit::Failed(message)) = inject(faults, clocks(false)).await else {
            panic!("allowed")
        };
        assert!(
            message.contains("--fault '1ms n1 offset=5ms'") && message.contains("Hint"),
            "{message}"
        );
    }
}
