//! Maps each class of dependency cycle to its anomaly, and defines which anomalies imply others (spec 13.3, 13.5). The
//! cycle search reports a cycle with anti-dependencies as an `-item` anomaly, such as `G2-item`. A cycle that needs a
//! predicate read is reclassified afterwards.

use std::fmt;
use std::str::FromStr;

use crate::checker::Anomaly;

/// The class of a cycle, determined by its data dependencies (spec 13.3; Adya's thesis, chapter 4). The variants are
/// ordered from most to least severe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum CycleClass {
    /// Write dependencies only.
    G0,
    /// Write and read dependencies, at least one read dependency: circular information flow.
    G1c,
    /// Exactly one anti-dependency.
    GSingleItem,
    /// Two or more anti-dependencies, no two of them adjacent.
    GNonadjacentItem,
    /// Two or more anti-dependencies, at least two of them adjacent.
    G2Item,
}

impl CycleClass {
    /// All classes, from most to least severe.
    pub const ALL: [CycleClass; 5] = [
        CycleClass::G0,
        CycleClass::G1c,
        CycleClass::GSingleItem,
        CycleClass::GNonadjacentItem,
        CycleClass::G2Item,
    ];
}

/// The kind of ordering edge that a cycle needs in addition to data dependencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Strength {
    /// No ordering edge is needed: the data dependencies alone form a cycle.
    Data,
    /// The cycle needs the order of operations within a process (a session).
    Process,
    /// The cycle needs real-time order: one operation ended before another began.
    Realtime,
}

impl Strength {
    /// All strengths, from most to least severe.
    pub const ALL: [Strength; 3] = [Strength::Data, Strength::Process, Strength::Realtime];
}

impl Anomaly {
    /// The anomaly for a cycle of this class and strength.
    pub fn of_cycle(class: CycleClass, strength: Strength) -> Anomaly {
        use Anomaly::*;
        let variants = match class {
            CycleClass::G0 => [G0, G0Process, G0Realtime],
            CycleClass::G1c => [G1c, G1cProcess, G1cRealtime],
            CycleClass::GSingleItem => [GSingleItem, GSingleItemProcess, GSingleItemRealtime],
            CycleClass::GNonadjacentItem => {
                [GNonadjacentItem, GNonadjacentItemProcess, GNonadjacentItemRealtime]
            }
            CycleClass::G2Item => [G2Item, G2ItemProcess, G2ItemRealtime],
        };
        variants[strength as usize]
    }

    /// All cycle anomalies of this strength.
    pub fn cycles_of(strength: Strength) -> AnomalySet {
        CycleClass::ALL.into_iter().map(|class| Anomaly::of_cycle(class, strength)).collect()
    }

    /// The anomalies that a transactional history can show, except those that report a cycle without
    /// identifying it, such as `PL-1-cycle-exists`.
    pub fn of_transactions() -> impl Iterator<Item = Anomaly> {
        Anomaly::ALL.iter().copied().filter(|anomaly| *anomaly <= Anomaly::CyclicVersions)
    }

    /// Maps an `-item` cycle anomaly to its predicate counterpart, for a cycle that needs a predicate anti-dependency.
    /// Other anomalies are returned unchanged.
    pub fn by_predicate(self) -> Anomaly {
        use Anomaly::*;
        match self {
            GSingleItem => GSingle,
            GSingleItemProcess => GSingleProcess,
            GSingleItemRealtime => GSingleRealtime,
            GNonadjacentItem => GNonadjacent,
            GNonadjacentItemProcess => GNonadjacentProcess,
            GNonadjacentItemRealtime => GNonadjacentRealtime,
            G2Item => G2,
            G2ItemProcess => G2Process,
            G2ItemRealtime => G2Realtime,
            other => other,
        }
    }

    /// Whether this is an `X-cycle-exists` anomaly, which reports that a cycle exists without identifying it.
    pub fn is_cycle_exists(self) -> bool {
        (Anomaly::Pl1CycleExists..=Anomaly::PlSsCycleExists).contains(&self)
    }

    /// Whether this anomaly makes a verdict unknown instead of invalid. Such an anomaly is not a fault of the system
    /// under test.
    pub fn is_inconclusive(self) -> bool {
        matches!(self, Anomaly::EmptyTransactionGraph | Anomaly::CycleSearchTimeout)
    }

    /// The anomalies that this anomaly implies directly, without the transitive closure.
    fn directly_implied(self) -> &'static [Anomaly] {
        use Anomaly::*;
        match self {
            G0 => &[G1c, G0Process],
            G0Process => &[G1cProcess, G0Realtime],
            G0Realtime => &[G1cRealtime],
            G1c => &[G1cProcess],
            G1cProcess => &[G1cRealtime],
            GSingleItem => &[GSingle, GSingleItemProcess, GNonadjacentItem],
            GSingleItemProcess => &[GSingleProcess, GSingleItemRealtime, GNonadjacentItemProcess],
            GSingleItemRealtime => &[GSingleRealtime, GNonadjacentItemRealtime],
            GSingle => &[GSingleProcess, GNonadjacent],
            GSingleProcess => &[GSingleRealtime, GNonadjacentProcess],
            GSingleRealtime => &[GNonadjacentRealtime],
            GNonadjacentItem => &[GNonadjacent, G2Item, GNonadjacentItemProcess],
            GNonadjacentItemProcess => &[GNonadjacentProcess, G2ItemProcess, GNonadjacentItemRealtime],
            GNonadjacentItemRealtime => &[GNonadjacentRealtime, G2ItemRealtime],
            GNonadjacent => &[G2, GNonadjacentProcess],
            GNonadjacentProcess => &[G2Process, GNonadjacentRealtime],
            GNonadjacentRealtime => &[G2Realtime],
            G2Item => &[G2, G2ItemProcess],
            G2ItemProcess => &[G2Process, G2ItemRealtime],
            G2ItemRealtime => &[G2Realtime],
            G2 => &[G2Process],
            G2Process => &[G2Realtime],
            IncompatibleOrder => &[G1a],
            FutureRead => &[G1c],
            DirtyUpdate => &[G1a],
            LostUpdate => &[G2Item],
            _ => &[],
        }
    }

    /// This anomaly and all anomalies that it implies, directly or indirectly.
    pub fn implied(self) -> AnomalySet {
        let mut reached = AnomalySet::default();
        let mut open = vec![self];
        while let Some(anomaly) = open.pop() {
            if reached.insert(anomaly) {
                open.extend(anomaly.directly_implied());
            }
        }
        reached
    }
}

/// A set of anomalies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AnomalySet(u128);

const _: () = assert!(Anomaly::ALL.len() <= 128);

impl AnomalySet {
    /// Adds an anomaly, and returns whether it is new to the set.
    pub fn insert(&mut self, anomaly: Anomaly) -> bool {
        let before = self.0;
        self.0 |= 1 << anomaly as u8;
        self.0 != before
    }

    /// Whether the set contains `anomaly`.
    pub fn contains(self, anomaly: Anomaly) -> bool {
        self.0 & (1 << anomaly as u8) != 0
    }

    /// Whether the two sets have an anomaly in common.
    pub fn intersects(self, other: AnomalySet) -> bool {
        self.0 & other.0 != 0
    }

    /// The union of the two sets.
    pub fn union(self, other: AnomalySet) -> AnomalySet {
        AnomalySet(self.0 | other.0)
    }

    /// The members, in the order of [`Anomaly::ALL`].
    pub fn iter(self) -> impl Iterator<Item = Anomaly> {
        Anomaly::ALL.iter().copied().filter(move |anomaly| self.contains(*anomaly))
    }

    /// The members of this set, plus every anomaly that implies a member.
    pub fn implying(self) -> AnomalySet {
        Anomaly::ALL.iter().copied().filter(|anomaly| anomaly.implied().intersects(self)).collect()
    }
}

/// Parses a comma-separated list of transaction anomalies, such as `G0,G1a`. `G1` stands for `G1a`, `G1b` and `G1c`.
impl FromStr for AnomalySet {
    type Err = UnknownAnomaly;

    fn from_str(names: &str) -> Result<AnomalySet, UnknownAnomaly> {
        let mut set = AnomalySet::default();
        for name in names.split(',').map(str::trim) {
            let is_meant = |anomaly: &Anomaly| match name {
                "G1" => matches!(anomaly, Anomaly::G1a | Anomaly::G1b | Anomaly::G1c),
                _ => anomaly.name() == name,
            };
            let meant: AnomalySet = Anomaly::of_transactions().filter(is_meant).collect();
            if meant == AnomalySet::default() {
                return Err(UnknownAnomaly(name.to_owned()));
            }
            set = set.union(meant);
        }
        Ok(set)
    }
}

/// The error for a name that is not a transaction anomaly.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownAnomaly(String);

impl fmt::Display for UnknownAnomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut known: Vec<_> = Anomaly::of_transactions().map(Anomaly::name).chain(["G1"]).collect();
        known.sort_unstable();
        write!(f, "unknown anomaly {:?}; expected one of: {}", self.0, known.join(", "))
    }
}

impl std::error::Error for UnknownAnomaly {}

impl FromIterator<Anomaly> for AnomalySet {
    fn from_iter<I: IntoIterator<Item = Anomaly>>(anomalies: I) -> AnomalySet {
        let mut set = AnomalySet::default();
        for anomaly in anomalies {
            set.insert(anomaly);
        }
        set
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_class_implies_its_process_and_realtime_variants() {
        for class in CycleClass::ALL {
            let [data, process, realtime] = Strength::ALL.map(|strength| Anomaly::of_cycle(class, strength));
            assert!(data.implied().contains(process) && process.implied().contains(realtime), "{data}");
            assert!(!realtime.implied().contains(process) && !process.implied().contains(data), "{data}");
        }
    }

    #[test]
    fn implications_follow_the_specification() {
        let implies = |a: Anomaly, b: Anomaly| a.implied().contains(b);
        assert!(implies(Anomaly::G0, Anomaly::G1c));
        assert!(
            implies(Anomaly::IncompatibleOrder, Anomaly::G1a) && implies(Anomaly::DirtyUpdate, Anomaly::G1a)
        );
        assert!(implies(Anomaly::FutureRead, Anomaly::G1c));
        assert!(implies(Anomaly::GSingleItem, Anomaly::GNonadjacentItem));
        assert!(implies(Anomaly::GNonadjacentItem, Anomaly::G2Item));
        assert!(implies(Anomaly::LostUpdate, Anomaly::G2Item));
        assert!(!implies(Anomaly::G1c, Anomaly::G2Item));
    }

    #[test]
    fn what_implies_an_anomaly_is_the_inverse_of_what_it_implies() {
        for &anomaly in Anomaly::ALL {
            let implying = AnomalySet::from_iter([anomaly]).implying();
            for &other in Anomaly::ALL {
                assert_eq!(implying.contains(other), other.implied().contains(anomaly), "{other} {anomaly}");
            }
        }
    }
}
