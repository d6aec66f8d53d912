//! Every SDK logs a one-way message that has no handler, at a limited rate.

use std::fs;

use glomers_campaign::trial::load;
use glomers_test_support::driver::Driver;
use glomers_toolchains::Language;
use serde_json::json;

use super::support::guest;

super::each_language!(dropped_messages_are_logged_at_a_limited_rate);

fn dropped_messages_are_logged_at_a_limited_rate(language: &Language) {
    let file =
        if language.name == "rust" { guest("echo") } else { guest(&format!("lang/echo-{}", language.name)) };
    let mut driver: Driver = Driver::started(&load::plugin(&file, &fs::read(&file).unwrap()).unwrap(), &[]);
    assert_eq!(driver.ask("gossip")["code"], 10);
    driver.receive("c2", &json!({"type": "echo", "echo": 1}));
    driver.receive("n2", &json!({"type": "late", "in_reply_to": 77}));
    assert!(!driver.take_warnings().contains("no handler"));

    (0..1500).for_each(|_| driver.receive("n2", &json!({"type": "gossip"})));
    let warnings = driver.take_warnings();
    assert_eq!(
        warnings.matches(r#"message from n2 dropped: no handler for "gossip""#).count(),
        2,
        "{warnings}"
    );

    (0..100).for_each(|number| driver.receive("n2", &json!({"type": format!("é{number}")})));
    assert_eq!(driver.take_warnings().matches("no handler for \"é").count(), 31);
    assert!(driver.sent_to("n2").is_empty());
}
