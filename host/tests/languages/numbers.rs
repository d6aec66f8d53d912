//! Numbers as they come back from a node that reads and writes them, in every language.

use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::process::Process;
use glomers_toolchains::Language;

use super::support::guest;

super::each_language!(numbers_come_back_as_they_were_sent);

/// Up to the last integer below which doubles hold all, with the ends of narrower types, and larger ones that are doubles. They
/// come back letter by letter: with an exponent they would be no integers to others.
const INTEGERS: &str = "0,-1,2147483648,-2147483649,4294967296,1000000000000000,4503599627370500,4503599627370501,\
    9007199254740991,9007199254740992,-9007199254740992,1760000000000000000";

/// Doubles that need all their digits, the smallest and the largest among them. They may be written in another way.
const DOUBLES: &str = "0.1,0.30000000000000004,-1.5,3.141592653589793,1e-7,1e300,5e-324,2.2250738585072014e-308,\
    1.7976931348623157e308";

fn numbers_come_back_as_they_were_sent(language: &'static Language) {
    let echo = match language.name {
        "rust" => guest("echo"),
        name => guest(&format!("lang/echo-{name}")),
    };
    let mut node = Process::start(Command::new(host_executable()).arg("--plugin").arg(echo));
    node.say(
        r#"{"src":"c1","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}"#,
    );
    node.hear();
    node.say(&format!(
        r#"{{"src":"c1","dest":"n1","body":{{"type":"echo","msg_id":2,"echo":[{INTEGERS},{DOUBLES}]}}}}"#
    ));
    let answer = node.hear();
    let (_, doubles) = answer.split_once(&format!("[{INTEGERS},")).expect(&answer);
    let (doubles, _) = doubles.split_once(']').expect(&answer);
    let values = |list: &str| -> Vec<f64> { list.split(',').map(|number| number.parse().unwrap()).collect() };
    assert_eq!(values(doubles), values(DOUBLES));
}
