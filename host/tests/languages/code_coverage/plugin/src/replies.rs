pub fn to(request: &str) -> String {
    request.replace(r#""type":"echo""#, r#""type":"echo_ok""#) // runs
}

/// The compiler removes this function.
#[allow(dead_code)]
fn unused() {} // never runs
