//! A running node uses renewed certificates and credentials for its next connection.

use std::fs;
use std::path::Path;

use glomers_test_support::plugins::plugin;
use glomers_test_support::process::{Process, output};
use glomers_test_support::servers::Servers;
use glomers_test_support::tools;
use nkeys::KeyPair;
use serde_json::{Value, json};

use super::conversation::host;

// Each of these keys is one byte, repeated.
const OPERATOR: &str = "SOAACAIBAEAQCAIBAEAQCAIBAEAQCAIBAEAQCAIBAEAQCAIBAEAQCAIATA";
const ACCOUNT: &str = "SAAAEAQCAIBAEAQCAIBAEAQCAIBAEAQCAIBAEAQCAIBAEAQCAIBAEAUN5U";
const USERS: [&str; 2] = [
    "SUAAGAYDAMBQGAYDAMBQGAYDAMBQGAYDAMBQGAYDAMBQGAYDAMBQGA6BEM",
    "SUAAIBAEAQCAIBAEAQCAIBAEAQCAIBAEAQCAIBAEAQCAIBAEAQCAIBH4FY",
];

/// `issue` writes the files of a generation, each named after its flag, and returns a configuration that accepts only them.
fn reconnects_after_renewal(files: &[&str], flags: &[&str], issue: impl Fn(&Path, usize) -> String) {
    tools::with_nats(|program| {
        let directory = tempfile::tempdir().unwrap();
        let mut server = Servers::with_config(program, 1, &issue(directory.path(), 0));
        let url = server.urls().remove(0);
        let command = |words: &[&str]| {
            let mut command = host();
            command.args(words).args(["--nats", &url]).args(flags);
            // An unoptimized host takes long to parse the system's roots.
            command.env("SSL_CERT_FILE", directory.path().join("tlsca")).env_remove("SSL_CERT_DIR");
            for name in files {
                command.arg(format!("--{name}")).arg(directory.path().join(name));
            }
            command
        };
        let mut node = Process::start(
            command(&["serve", "--node", "n1", "--nodes", "n1"]).arg("--plugin").arg(plugin("echo")),
        );
        node.expect_logged("serving");

        drop(server.take(0));
        fs::write(server.folder(0).with_file_name("nats.conf"), issue(directory.path(), 1)).unwrap();
        let file = directory.path().join(files[0]);
        let renewed = fs::read(&file).unwrap();
        fs::write(&file, &renewed[..20]).unwrap();
        server.run(0);
        node.expect_logged(file.to_str().unwrap());
        assert!(!node.logged().contains("reconnected"));
        fs::write(&file, renewed).unwrap();
        node.expect_logged("reconnected");
        let reply = output(&mut command(&["call", "n1", r#"{"type":"echo","echo":1}"#]));
        assert!(reply.status.success(), "{reply:?}");
    });
}

/// One self-signed certificate is the authority, the server's and the client's.
fn issue_certificate(directory: &Path, is_tls_first: bool) -> String {
    let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let [authority, certificate, key] = ["tlsca", "tlscert", "tlskey"].map(|name| directory.join(name));
    fs::write(&authority, identity.cert.pem()).unwrap();
    fs::write(certificate, identity.cert.pem()).unwrap();
    fs::write(&key, identity.signing_key.serialize_pem()).unwrap();
    format!(
        "tls {{cert_file: {authority:?}, key_file: {key:?}, ca_file: {authority:?}, verify: true, handshake_first: {is_tls_first}}}"
    )
}

#[test]
#[ignore = "suite: nats"]
fn certificates_are_read_again() {
    reconnects_after_renewal(&["tlscert", "tlskey", "tlsca"], &[], |path, _| issue_certificate(path, false));
}

#[test]
#[ignore = "suite: nats"]
fn certificates_are_read_again_when_tls_comes_first() {
    reconnects_after_renewal(&["tlscert", "tlskey", "tlsca"], &["--tlsfirst"], |path, _| {
        issue_certificate(path, true)
    });
}

fn public_key(seed: &str) -> String {
    KeyPair::from_seed(seed).unwrap().public_key()
}

#[test]
#[ignore = "suite: nats"]
fn an_nkey_is_read_again() {
    reconnects_after_renewal(&["nkey"], &[], |directory, generation| {
        fs::write(directory.join("nkey"), format!("{}\n", USERS[generation])).unwrap();
        format!("authorization {{ users: [{{ nkey: {} }}] }}", public_key(USERS[generation]))
    });
}

fn base64url(bytes: &[u8]) -> String {
    let alphabet: Vec<_> = ('A'..='Z').chain('a'..='z').chain('0'..='9').chain(['-', '_']).collect();
    let bit = |at: usize| bytes.get(at / 8).map_or(0, |byte| usize::from(byte >> (7 - at % 8)) & 1);
    (0..8 * bytes.len())
        .step_by(6)
        .map(|at| alphabet[(at..at + 6).fold(0, |sum, at| 2 * sum + bit(at))])
        .collect()
}

fn jwt(issuer: &str, subject: &str, mut nats: Value) -> String {
    nats["version"] = 2.into();
    let claims = json!({"iat": 1, "iss": public_key(issuer), "sub": public_key(subject), "nats": nats});
    let parts = [json!({"typ": "JWT", "alg": "ed25519-nkey"}), claims];
    let text = parts.map(|part| base64url(part.to_string().as_bytes())).join(".");
    format!("{text}.{}", base64url(&KeyPair::from_seed(issuer).unwrap().sign(text.as_bytes()).unwrap()))
}

#[test]
#[ignore = "suite: nats"]
fn a_credentials_file_is_read_again() {
    reconnects_after_renewal(&["creds"], &[], |directory, generation| {
        let (seed, revoked) = (USERS[generation], public_key(USERS[1 - generation]));
        let user = jwt(ACCOUNT, seed, json!({"type": "user", "subs": -1, "data": -1, "payload": -1}));
        let text = format!(
            "-----BEGIN NATS USER JWT-----\n{user}\n------END NATS USER JWT------\n\n\
             -----BEGIN USER NKEY SEED-----\n{seed}\n------END USER NKEY SEED------\n"
        );
        fs::write(directory.join("creds"), text).unwrap();
        let limits = json!({"subs": -1, "data": -1, "payload": -1, "conn": -1});
        let account =
            jwt(OPERATOR, ACCOUNT, json!({"type": "account", "limits": limits, "revocations": {revoked: 2}}));
        let (operator, name) = (jwt(OPERATOR, OPERATOR, json!({"type": "operator"})), public_key(ACCOUNT));
        format!("operator: {operator:?}\nresolver: MEMORY\nresolver_preload {{ {name}: {account:?} }}")
    });
}
