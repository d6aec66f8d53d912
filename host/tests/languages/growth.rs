//! A plugin in any language survives a large message and a long life. The benchmark `sdks` measures how the cost grows.

use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::process::Process;
use glomers_toolchains::Language;

use super::support::guest;

super::each_language!(
    #[ignore = "suite: rust"]
    echo_stays_within_its_limits
);

const ROUND: usize = 1000;

fn request(fields: &str) -> String {
    format!(r#"{{"src":"c1","dest":"n1","body":{{"msg_id":1,{fields}}}}}"#)
}

fn echo_stays_within_its_limits(language: &'static Language) {
    let plugin = guest(&if language.name == "rust" {
        "echo".to_owned()
    } else {
        format!("lang/echo-{}", language.name)
    });
    // Otherwise a large plugin would start unoptimized.
    assert!(Command::new(host_executable()).arg("inspect").arg(&plugin).output().unwrap().status.success());
    let mut node = Process::start(Command::new(host_executable()).arg("--plugin").arg(plugin));
    node.say(&request(r#""type":"init","node_id":"n1","node_ids":["n1"]"#));
    node.hear();

    let round = (request(r#""type":"echo","echo":{"text":"hello","list":[1,2.5]}"#) + "\n").repeat(ROUND);
    let mut peak_after = |requests: usize| {
        for _ in 0..requests / ROUND {
            node.write(round.as_bytes());
            (0..ROUND).for_each(|_| assert!(node.hear().contains("echo_ok")));
        }
        node.peak_memory()
    };
    let (early, late) = (peak_after(100_000), peak_after(400_000));
    // The smallest allocation that each request could leak would add 6.4 MB.
    assert!(late < early + 4_000_000, "the peak grew from {early} to {late} bytes");

    let numbers: Vec<_> = (1..=120_000).map(|number| number.to_string()).collect();
    node.say(&request(&format!(r#""type":"echo","echo":[{}]"#, numbers.join(","))));
    assert!(node.hear().replace(' ', "").contains("119999,120000]"), "{}", node.logged());
}
