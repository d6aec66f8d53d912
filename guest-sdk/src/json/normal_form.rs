//! One spelling for each JSON value, so that values can be compared as text without rounding anything.

use super::tokens::tokens;

/// How the members of an object are arranged.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum MemberOrder {
    Original,
    Sorted,
}

/// Rewrites valid JSON with a canonical spelling of each string and number.
pub(super) fn normal_form(text: &str, order: MemberOrder) -> String {
    let mut out = String::with_capacity(text.len());
    // For each open object, the offsets in `out` at which its members start; `None` for an array.
    let mut open: Vec<Option<Vec<usize>>> = Vec::new();
    for token in tokens(text) {
        match token {
            "[" | "{" => open.push((token == "{").then(|| vec![out.len() + 1])),
            "," => open.last_mut().into_iter().flatten().for_each(|starts| starts.push(out.len() + 1)),
            "]" | "}" => {
                if let Some(starts) = open.pop().flatten().filter(|_| order == MemberOrder::Sorted) {
                    sort_members(&mut out, &starts);
                }
            }
            _ => {}
        }
        out.push_str(respell(token).as_deref().unwrap_or(token));
    }
    out
}

/// Sorts the members at the end of `out` by name. Duplicate names keep their order.
fn sort_members(out: &mut String, starts: &[usize]) {
    let ends = starts[1..].iter().map(|start| start - 1).chain([out.len()]);
    let mut members: Vec<&str> = starts.iter().zip(ends).map(|(&start, end)| &out[start..end]).collect();
    members.sort_by_key(|member| tokens(member).next());
    let sorted = members.join(",");
    out.replace_range(starts[0].., &sorted);
}

/// The normal spelling of a token, or `None` to leave it alone, as for a string with a lone surrogate.
fn respell(token: &str) -> Option<String> {
    match token.as_bytes()[0] {
        b'"' if token.contains('\\') => {
            serde_json::to_string(&serde_json::from_str::<String>(token).ok()?).ok()
        }
        b'-' | b'0'..=b'9' if token == "-0" || token.contains(['.', 'e', 'E']) => {
            let exact = scientific(token)?;
            let double =
                serde_json::from_str::<serde_json::Number>(token).ok().map(|double| double.to_string());
            Some(double.filter(|double| scientific(double).as_ref() == Some(&exact)).unwrap_or(exact))
        }
        _ => None,
    }
}

/// A number as its significant digits and a power of ten. `None` if the exponent exceeds 64 bits.
fn scientific(number: &str) -> Option<String> {
    let (sign, number) = number.split_at(usize::from(number.starts_with('-')));
    let (mantissa, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = [whole, fraction].concat();
    let digits = digits.trim_end_matches('0');
    if digits.is_empty() {
        return Some(format!("{sign}0e0"));
    }
    let exponent = exponent.parse::<i64>().ok()?.checked_add(whole.len() as i64 - digits.len() as i64)?;
    Some(format!("{sign}{}e{exponent}", digits.trim_start_matches('0')))
}
