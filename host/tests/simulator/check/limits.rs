//! Small compressed files that expand beyond the memory, and other encodings of ordinary ones.

use super::{check, pair, told};

#[test]
fn a_history_is_the_same_in_utf16_and_with_cr_line_ends() {
    let text = format!("; a comment\n{}{}", pair("write", "\"é\"", "\"é\""), pair("read", "nil", "\"ü\""));
    let verdict = |bytes: &[u8]| told(&check(&["-", "-w", "register"], bytes));
    let utf16: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(verdict(text.as_bytes()).0, 1);
    assert_eq!(verdict(&utf16), verdict(text.as_bytes()));
    assert_eq!(verdict(text.replace('\n', "\r").as_bytes()), verdict(text.as_bytes()));
}

#[cfg(target_os = "linux")]
#[test]
fn input_beyond_the_memory_limit_is_refused() {
    use std::fs;
    use std::io::Write;
    use std::process::Command;

    use glomers_test_support::host_executable;

    // Gzip members can be concatenated, so only one megabyte is ever compressed.
    let bomb = |start: &str, repeated: &str, megabytes: usize, end: &str| {
        let frame = |text: &str| {
            let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
            encoder.write_all(text.as_bytes()).unwrap();
            encoder.finish().unwrap()
        };
        [frame(start), frame(&repeated.repeat((1 << 20) / repeated.len())).repeat(megabytes), frame(end)]
            .concat()
    };
    let run = glomers_test_support::runs::test("-w echo --plugin echo --time-limit 1 --seed 1 --no-report");
    let folder = run.store.path().join("latest");
    let op = r#"{"process":0,"type":"invoke","f":"write","value":["#;
    for (name, command, bytes) in [
        ("h", "check -w register h", bomb(op, "[0],", 16, "0]}")),
        ("h", "check -w register h", bomb("{:value \"", "x", 900, "\"}")),
        (
            "h",
            "check -w register h",
            bomb("", &pair("write", "[[] [1] [2] [3] [4] [5] [6] [7] [8]]", "1"), 900, ""),
        ),
        ("h", "check -w register h", bomb("{:process 0 :type :invoke :f :write :value \"", "x", 12, "\"}")),
        ("node-logs/n1.log", "report .", bomb("", "\n", 16, "")),
        ("journal.jsonl", "report .", bomb("", "x", 900, "")),
        ("test.json", "report .", bomb(r#"{"options":{"a":["#, "[0],", 16, "0]}}")),
    ] {
        fs::write(folder.join(name), bytes).unwrap();
        let script = format!("ulimit -d 150000; exec \"$0\" {command}");
        let host = Command::new("sh").args(["-c", &script, host_executable()]).current_dir(&folder).output();
        let (status, _, stderr) = told(&host.unwrap());
        assert!(status == 255 && stderr.contains("exceeds the memory limit"), "{name}: {stderr}");
    }
}
