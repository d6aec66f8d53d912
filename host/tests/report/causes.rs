//! The page shows the same causes as the terminal.

use std::fs;

use glomers_test_support::runs::test_with;

use super::browser::{no_complaints, opened};

/// n1 is cut off while it acknowledges three values, and then its disk is wiped.
const THREE_VALUES: &str = r#"{"plugin":{"name":"broadcast-flood"},"test":"-w broadcast --nodes n1,n2 --time-limit 1","schedule":[
    {"at":0,"until":0.6,"fault":"partition","cut":{"n2":["n1"]}},
    {"at":0.1,"node":"n1","f":"broadcast","value":11},
    {"at":0.2,"node":"n1","f":"broadcast","value":111},
    {"at":0.3,"node":"n1","f":"broadcast","value":333},
    {"at":0.4,"until":0.5,"fault":"wipe","nodes":["n1"]}]}"#;

#[test]
#[ignore = "suite: browser"]
fn the_card_of_a_lost_element_lists_only_the_message_that_carried_it() {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, THREE_VALUES).unwrap();
    let run = test_with(&["--schedule", file.path().to_str().unwrap()]);
    let mut browser = opened(&run);
    for (card, value) in [11, 111, 333].into_iter().enumerate() {
        browser.eval(&format!("showFinding({card})"));
        let cause = browser.text(".finding[aria-current=true] .proof");
        assert!(
            cause.contains(&format!("carried {value} from n1 to n2"))
                && run.stdout().contains(&cause) == (card == 0),
            "{cause}"
        );
        assert_eq!(browser.count(".finding[aria-current=true] .lost"), 1);
        let message = browser.text(".finding[aria-current=true] .lost code");
        assert!(
            message.split(|letter: char| !letter.is_ascii_digit()).any(|number| number == value.to_string()),
            "{message}"
        );
    }
    no_complaints(&browser);
}

#[test]
#[ignore = "suite: browser"]
fn the_page_opens_at_the_request_that_hangs() {
    let words = "-w unique-ids --plugin saboteur --set fault=mute --availability total --node-count 1 --time-limit 30 --seed 1";
    let run = test_with(&words.split(' ').collect::<Vec<_>>());
    let mut browser = opened(&run);
    assert!(browser.text(".finding[aria-current=true] .proof").contains("never replied to the `generate`"));
    let is_framed = "findings[current].messages.map(m => run.messages.sent[m])
        .some(at => view.from < at && at < view.to && view.to - view.from < 10)";
    assert_eq!(browser.eval(is_framed), true);
    no_complaints(&browser);
}
