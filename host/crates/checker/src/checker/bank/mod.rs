//! Jepsen's bank checker (`jepsen.tests.bank`): every read of all accounts must add up to the same total, and no
//! balance may be negative. The total changes if a read sees only half of a transfer, or if an update of a balance is
//! lost.

mod accounts;

use std::collections::BTreeMap;

use serde::Serialize;

use self::accounts::{Accounts, Balance};
use super::cycles::evidence::named;
use super::verdict::{Finding, Unjudgeable, explained_by_fields};
use super::{Anomaly, Valid};
use crate::history::{History, Op};

/// The maximum number of findings of each kind.
const TOLD: usize = 1000;

/// The invariants that the bank must maintain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// The expected sum of all balances. Defaults to the sum in the first read.
    pub total: Option<i64>,
    /// Whether a balance may be below zero.
    pub allows_negative: bool,
}

/// The result of checking a bank history. The field names are Jepsen's.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct BankResult {
    /// False if a read violates an invariant. Unknown if no violation was found, but a read's value cannot be parsed as
    /// balances.
    #[serde(rename = "valid?")]
    pub valid: Valid,
    /// The number of reads that were checked.
    pub read_count: usize,
    /// The number of reads that violate an invariant.
    pub error_count: usize,
    /// The first read that violates an invariant.
    pub first_error: Option<WrongRead>,
    /// The wrong reads, grouped by anomaly.
    pub errors: BTreeMap<Anomaly, WrongReads>,
    #[serde(skip)]
    violations: Vec<Finding>,
    #[serde(skip)]
    unjudged: Vec<Finding>,
    #[serde(skip)]
    warnings: Vec<Finding>,
}

/// A read that violates one of the bank's invariants.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct WrongRead {
    /// The anomaly that the read shows.
    #[serde(rename = "type")]
    pub kind: Anomaly,
    /// The sum of the read's balances.
    pub total: i128,
    /// The completion of the read.
    pub op: Op,
}

/// The wrong reads of one kind.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct WrongReads {
    /// The number of wrong reads of this kind.
    pub count: usize,
    /// The first wrong read of this kind.
    pub first: WrongRead,
    /// The last wrong read of this kind.
    pub last: WrongRead,
}

/// Checks a history whose `read` operations return a map from accounts to balances, or a list of balances. The checker
/// takes only the account names from transfers, and ignores their amounts.
pub fn check(history: &History, options: &Options) -> BankResult {
    let (mut reads, mut unjudged) = (Vec::new(), Vec::new());
    for op in history.oks("read") {
        match Read::of(op) {
            Ok(read) => reads.push(read),
            Err(reason) if unjudged.len() < TOLD => unjudged.push(reason.finding(history)),
            Err(_) => {}
        }
    }
    let mut result = BankResult {
        valid: Valid::True,
        read_count: reads.len(),
        error_count: 0,
        first_error: None,
        errors: BTreeMap::new(),
        violations: Vec::new(),
        unjudged,
        warnings: Vec::new(),
    };
    result.check_reads(history, &reads, options);
    result.valid = Valid::of(&result.violations, &result.unjudged);
    result
}

impl BankResult {
    fn check_reads(&mut self, history: &History, reads: &[Read<'_>], options: &Options) {
        let Some(first) = reads.iter().find(|read| read.is_complete()).or(reads.first()) else { return };
        let total = options.total.map_or(first.total, i128::from);
        if options.total.is_none() {
            let text = format!(
                "the expected total, {total}, was taken from the first read, {}; pass --total-amount to \
                 check that read too",
                named(history, first.op.index)
            );
            self.warnings.push(Finding::at(Anomaly::NothingJudged, first.op, text));
        }
        // Take the accounts from a read with the correct total, because a read with the wrong total may omit accounts.
        let reference = reads.iter().find(|read| read.is_complete() && read.total == total).unwrap_or(first);
        let accounts = Accounts::of(history, &reference.balances);
        let finding = |read: &Read<'_>, kind: Anomaly, what: &str| {
            Finding::at(kind, read.op, format!("{} shows {what}", named(history, read.op.index)))
        };
        for read in reads {
            let Some((kind, what)) = read.fault(&accounts, total, options) else { continue };
            self.add(WrongRead { kind, total: read.total, op: read.op.clone() });
            if self.error_count <= TOLD {
                self.violations.push(finding(read, kind, &what));
            }
        }
        // An unknown account with a zero balance is only a warning, because the test may have configured accounts that
        // no transfer uses.
        let empty = reads.iter().find_map(|read| {
            let what = accounts.unknown(read.balances.iter().filter(|balance| balance.amount == Some(0)))?;
            Some(finding(read, Anomaly::UnknownAccount, &what).strictly())
        });
        self.warnings.extend(empty);
    }

    fn add(&mut self, wrong: WrongRead) {
        self.error_count += 1;
        self.first_error.get_or_insert_with(|| wrong.clone());
        let of_kind = self.errors.entry(wrong.kind).or_insert_with(|| WrongReads {
            count: 0,
            first: wrong.clone(),
            last: wrong.clone(),
        });
        of_kind.count += 1;
        of_kind.last = wrong;
    }
}

struct Read<'h> {
    op: &'h Op,
    balances: Vec<Balance<'h>>,
    total: i128,
}

impl<'h> Read<'h> {
    fn of(op: &'h Op) -> Result<Read<'h>, Unjudgeable> {
        let balances = accounts::balances(&op.value).map_err(|value| {
            let reason =
                format!("a read must return a map or a list of integer balances, not {}", value.told());
            Unjudgeable::malformed(op, reason)
        })?;
        let total = balances.iter().filter_map(|balance| balance.amount).map(i128::from).sum();
        Ok(Read { op, balances, total })
    }

    /// Whether the read has at least one account, and a balance for every account.
    fn is_complete(&self) -> bool {
        !self.balances.is_empty() && self.balances.iter().all(|balance| balance.amount.is_some())
    }

    /// The first invariant that this read violates, if any. The invariants are checked in the same order as in Jepsen.
    fn fault(&self, accounts: &Accounts, total: i128, options: &Options) -> Option<(Anomaly, String)> {
        if let Some(what) = accounts.unknown(self.balances.iter().filter(|balance| balance.amount != Some(0)))
        {
            return Some((Anomaly::UnknownAccount, what));
        }
        if let Some(Balance { account, .. }) = self.balances.iter().find(|balance| balance.amount.is_none()) {
            return Some((Anomaly::MissingBalance, format!("no balance for account {account}")));
        }
        if self.total != total {
            let source = if options.total.is_none() { ", the total of the first read" } else { "" };
            return Some((
                Anomaly::WrongTotal,
                format!("a total of {} instead of {total}{source}", self.total),
            ));
        }
        self.balances.iter().find_map(|Balance { account, amount }| {
            let amount = amount.filter(|amount| *amount < 0 && !options.allows_negative)?;
            Some((Anomaly::NegativeBalance, format!("account {account} at {amount}")))
        })
    }
}

explained_by_fields!(BankResult: violations, unjudged, warnings);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::written;

    fn judged(reads: &[&str], options: Options) -> BankResult {
        let lines =
            reads.iter().flat_map(|read| ["0 invoke read null".to_owned(), format!("0 ok read {read}")]);
        let lines: Vec<String> = lines.collect();
        check(&written(&lines.iter().map(String::as_str).collect::<Vec<_>>()), &options)
    }

    fn found(reads: &[&str], options: Options) -> Vec<Anomaly> {
        judged(reads, options).violations.iter().map(|finding| finding.kind).collect()
    }

    #[test]
    fn money_is_neither_made_nor_lost() {
        let strict = Options::default();
        let (right, moved) = (r#"{"0":10,"1":0}"#, r#"{"1":4,"0":6}"#);
        assert_eq!(judged(&[right, moved, right], strict).valid, Valid::True);
        assert_eq!(found(&[right, r#"{"0":6,"1":0}"#, moved], strict), [Anomaly::WrongTotal]);
        assert_eq!(found(&[right, r#"{"0":9,"1":0,"2":1}"#], strict), [Anomaly::UnknownAccount]);
        assert_eq!(found(&[right, r#"{"0":10,"1":null}"#], strict), [Anomaly::MissingBalance]);
    }

    #[test]
    fn the_first_read_shows_what_there_is_unless_it_is_told() {
        let reads = [r#"{"0":7}"#, r#"{"0":10}"#, r#"{"0":10}"#];
        let result = judged(&reads, Options::default());
        assert_eq!((result.valid, result.error_count, result.read_count), (Valid::False, 2, 3));
        assert_eq!(
            result.violations[0].text,
            "operation 3 (process 0, 0.003 s) shows a total of 10 instead of 7, the total of the first read"
        );
        assert!(result.warnings[0].text.contains("total, 7, was taken from the first read, operation 1 "));
        let given = judged(&reads, Options { total: Some(10), ..Options::default() });
        assert_eq!((given.error_count, given.warnings.len()), (1, 0));
    }

    #[test]
    fn balances_may_be_listed_alone_or_with_their_accounts() {
        for form in [
            "[A,B]",
            r#"[["x",A],["y",B]]"#,
            r#"[{"id":1,"balance":A},{"id":2,"balance":B}]"#,
            r#"[{"account":"x","amount":A},{"account":"y","amount":B}]"#,
        ] {
            let read = |a: &str, b: &str| form.replace('A', a).replace('B', b);
            let after = |a, b| found(&[&read("10", "10"), &read(a, b)], Options::default());
            assert_eq!(judged(&[&read("10", "10"), &read("7", "13")], Options::default()).valid, Valid::True);
            assert_eq!(after("7", "10"), [Anomaly::WrongTotal], "{form}");
            assert_eq!(after("21", "-1"), [Anomaly::NegativeBalance], "{form}");
            assert_eq!(after("20", "null"), [Anomaly::MissingBalance], "{form}");
        }
    }

    #[test]
    fn an_account_that_a_transfer_names_may_appear_and_vanish() {
        let kinds = |transfer: &str, reads: [&str; 2]| {
            let lines = [
                format!("1 invoke transfer {transfer}"),
                "0 invoke read null".to_owned(),
                format!("0 ok read {}", reads[0]),
                "0 invoke read null".to_owned(),
                format!("0 ok read {}", reads[1]),
            ];
            let options = Options { total: Some(10), ..Options::default() };
            let result = check(&written(&lines.each_ref().map(String::as_str)), &options);
            Vec::from_iter(result.violations.iter().map(|finding| finding.kind))
        };
        let (transfer, first) = (r#"{"from":0,"to":1,"amount":10}"#, r#"{"0":10}"#);
        assert_eq!(kinds(transfer, [first, r#"{"1":10}"#]), []);
        assert_eq!(kinds(transfer, ["[10]", "[0,10]"]), []);
        assert_eq!(kinds(transfer, [first, r#"{"0":10,"1":10}"#]), [Anomaly::WrongTotal]);
        assert_eq!(kinds(transfer, [first, r#"{"2":10}"#]), [Anomaly::UnknownAccount]);
        assert_eq!(kinds("[0,2,10]", [first, r#"{"2":10}"#]), [], "the transfer may name any account");
        assert_eq!(kinds(transfer, [r#"{"0":5}"#, r#"{"0":5,"2":5}"#]), [Anomaly::WrongTotal]);
    }

    #[test]
    fn an_empty_account_that_nothing_names_counts_only_when_strict() {
        let options = Options { total: Some(10), ..Options::default() };
        let result = judged(&[r#"{"0":10}"#, r#"{"0":10,"2":0}"#], options);
        assert_eq!((result.valid, result.warnings.len()), (Valid::True, 1));
        assert!(result.warnings[0].is_strict);
    }

    #[test]
    fn an_account_may_be_overdrawn_only_if_the_bank_says_so() {
        let reads = [r#"{"0":10,"1":0}"#, r#"{"0":11,"1":-1}"#];
        assert_eq!(found(&reads, Options::default()), [Anomaly::NegativeBalance]);
        assert_eq!(found(&reads, Options { allows_negative: true, ..Options::default() }), []);
    }

    #[test]
    fn a_read_that_is_no_map_of_balances_cannot_be_judged() {
        assert_eq!(judged(&["7"], Options::default()).valid, Valid::Unknown);
        assert_eq!(judged(&[r#"{"0":"much"}"#], Options::default()).valid, Valid::Unknown);
        assert_eq!(judged(&["7", r#"{"0":-1}"#], Options::default()).valid, Valid::False);
    }

    #[test]
    fn a_read_that_shows_nothing_shows_no_money() {
        let reads = ["null", r#"{"0":10}"#, "null"];
        assert_eq!(found(&reads, Options::default()), [Anomaly::WrongTotal; 2]);
    }
}
