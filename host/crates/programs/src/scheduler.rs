//! Decides which thread of a process runs next. Threads switch only where they block, poll or take a lock, and every
//! choice follows from the seed, so wall time never affects a run.

use std::collections::BTreeMap;

/// The number of a thread.
pub(super) type ThreadId = u32;

/// The thread that runs `main`.
pub(super) const MAIN: ThreadId = 0;

/// Polls that a thread may make without blocking before it counts as busy-waiting. Real work rarely makes so many.
const FIRST_POLLS: u32 = 1_000_000;

/// The same after the process has been seen to busy-wait.
const LATER_POLLS: u32 = 10_000;

/// Polls between two sleeps of a busy-waiting thread.
const POLLS_PER_SLEEP: u32 = 100;

/// How long a busy-waiting thread sleeps, unless input arrives or another thread runs.
pub(super) const BUSY_SLEEP_NS: u64 = 1_000_000;

/// Locks after each input at which a thread may be delayed, and the most delays among them. The bounds keep a loop that takes
/// many locks from becoming slow in virtual time.
const DELAY_POINTS: u32 = 128;
const MAX_DELAYS: u32 = 4;

/// The most delays in one second. Without a bound, delays would let time creep on while nodes reply to each other forever, and the
/// simulator would take much longer to recognise that.
const MAX_DELAYS_PER_SECOND: u32 = 500;

/// The kinds of place at which a thread may be descheduled. Each has its own budget of delays, so that one kind cannot use up the
/// delays of another. Only Go programs have kinds other than the first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Point {
    /// A lock, or another synchronizing operation in the program's own code.
    Lock,
    /// A lock or a write inside a library.
    Library,
    /// An access to a shared map.
    Map,
}

impl Point {
    /// The kinds, as the patched Go runtime numbers them.
    pub const ALL: [Point; 3] = [Point::Lock, Point::Library, Point::Map];

    /// The most delays after one input, and in one second. The added kinds get few, because their delays often hold a lock.
    fn max_delays(self) -> (u32, u32) {
        match self {
            Point::Lock => (MAX_DELAYS, MAX_DELAYS_PER_SECOND),
            Point::Library => (1, 100),
            Point::Map => (2, 200),
        }
    }
}

/// How much of its budget one kind of point has used.
#[derive(Clone, Copy, Debug, Default)]
struct Usage {
    points_since_input: u32,
    delays_since_input: u32,
    delays_this_second: u32,
}

/// How many times in a row threads may wake each other only by having run. The bound lets two pollers come to rest.
const MAX_WAKE_DEPTH: u8 = 2;

/// How often a thread is held up just before it takes a lock, as an operating system might do.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Preemption {
    /// One in this many locks is delayed. Zero disables delays.
    pub one_in: u32,
    /// The longest delay.
    pub max_delay_ns: u64,
}

/// What a thread does before it takes a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Switch {
    Continue,
    Yield,
    Delay { duration_ns: u64 },
}

/// What a blocked thread waits for. Any one of the conditions wakes it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Wait {
    /// A time on the monotonic clock.
    pub until_ns: Option<u64>,
    /// Data on standard input, or its end.
    pub input: bool,
    /// Any step of another thread.
    pub activity: bool,
    /// A notification at this address.
    pub futex: Option<u32>,
    /// The end of this disk sync.
    pub sync: Option<u64>,
    /// The program did not ask to block, so its polls still count.
    pub is_forced: bool,
}

impl Wait {
    /// A wait for a time and nothing else.
    pub fn until(time_ns: u64) -> Wait {
        Wait { until_ns: Some(time_ns), ..Wait::default() }
    }
}

#[derive(Debug)]
struct Thread {
    /// `None` if the thread can run.
    wait: Option<Wait>,
    /// Whether a futex notification ended its last wait.
    was_notified: bool,
    /// The polls that it made since it last blocked.
    polls: u32,
    /// How many threads in a row were woken only by the activity of another, up to this one.
    wake_depth: u8,
    /// The depth of activity that happened while it was not waiting for any. It may have been about to.
    missed_activity: Option<u8>,
}

/// The threads of one process.
#[derive(Debug)]
pub(super) struct Scheduler {
    threads: BTreeMap<ThreadId, Thread>,
    next_id: ThreadId,
    preemption: Preemption,
    seed: u64,
    /// The state of the generator for choices, and the time at which it was seeded.
    choices: u64,
    seeded_ns: Option<u64>,
    usage: [Usage; Point::ALL.len()],
    allowed_polls: u32,
}

impl Scheduler {
    pub fn new(seed: u64, preemption: Preemption) -> Scheduler {
        Scheduler {
            threads: BTreeMap::new(),
            next_id: MAIN,
            preemption,
            seed,
            choices: seed,
            seeded_ns: None,
            usage: Default::default(),
            allowed_polls: FIRST_POLLS,
        }
    }

    /// Adds a runnable thread.
    pub fn add(&mut self) -> ThreadId {
        let id = self.next_id;
        self.next_id += 1;
        self.threads.insert(
            id,
            Thread { wait: None, was_notified: false, polls: 0, wake_depth: 0, missed_activity: None },
        );
        id
    }

    pub fn remove(&mut self, id: ThreadId) {
        self.threads.remove(&id);
    }

    pub fn count(&self) -> usize {
        self.threads.len()
    }

    /// Wakes the threads whose time has come. Choices depend on the time and not on earlier choices, so that a race survives when
    /// the shrinker removes the operations before it.
    pub fn advance(&mut self, now_ns: u64) {
        if self.seeded_ns.is_some_and(|last_ns| last_ns / 1_000_000_000 != now_ns / 1_000_000_000) {
            self.usage.iter_mut().for_each(|usage| usage.delays_this_second = 0);
        }
        if self.seeded_ns.replace(now_ns) != Some(now_ns) {
            self.choices = mix(self.seed ^ mix(now_ns));
        }
        for thread in self.threads.values_mut() {
            if let Some(wait) = thread.wait.take_if(|wait| wait.until_ns.is_some_and(|until| until <= now_ns))
            {
                let is_delay = wait.is_forced && !wait.activity;
                thread.wake_depth = if is_delay { thread.wake_depth } else { u8::from(wait.is_forced) };
            }
        }
    }

    /// Wakes the threads that wait for input.
    pub fn input_arrived(&mut self) {
        for usage in &mut self.usage {
            (usage.points_since_input, usage.delays_since_input) = (0, 0);
        }
        self.wake(|wait| wait.input);
    }

    /// Wakes the thread that waits for a sync.
    pub fn synced(&mut self, call: u64) {
        self.wake(|wait| wait.sync == Some(call));
    }

    /// Wakes the threads that poll for the work of others, after a step of thread `id`.
    pub fn stepped(&mut self, id: ThreadId) {
        let is_polling = |thread: &&Thread| thread.wait.is_none_or(|wait| wait.activity || wait.is_forced);
        let depth = 1 + self.threads.get(&id).filter(is_polling).map_or(0, |thread| thread.wake_depth);
        if depth > MAX_WAKE_DEPTH {
            return;
        }
        for (_, thread) in self.threads.iter_mut().filter(|(other, _)| **other != id) {
            if thread.wait.take_if(|wait| wait.activity).is_some() {
                (thread.wake_depth, thread.missed_activity) = (depth, None);
            } else {
                thread.missed_activity =
                    Some(thread.missed_activity.map_or(depth, |missed| missed.min(depth)));
            }
        }
    }

    /// Whether another thread has run since thread `id` last asked. A wake-up may have been meant for it.
    pub fn take_missed_activity(&mut self, id: ThreadId) -> bool {
        let thread = self.thread(id);
        let Some(depth) = thread.missed_activity.take() else { return false };
        thread.wake_depth = thread.wake_depth.min(depth);
        true
    }

    fn wake(&mut self, is_woken: impl Fn(&Wait) -> bool) {
        for thread in self.threads.values_mut() {
            if thread.wait.take_if(|wait| is_woken(wait)).is_some() {
                thread.wake_depth = 0;
            }
        }
    }

    /// Wakes up to `count` threads that wait at an address, and returns their number.
    pub fn notify(&mut self, address: u32, count: u32) -> u32 {
        let waits_here = |thread: &Thread| thread.wait.is_some_and(|wait| wait.futex == Some(address));
        let mut woken = 0;
        while woken < count
            && let Some(id) = self.choose_thread(waits_here)
        {
            let thread = self.thread(id);
            (thread.wait, thread.was_notified, thread.wake_depth) = (None, true, 0);
            woken += 1;
        }
        woken
    }

    /// The next thread to run.
    pub fn choose_runnable(&mut self) -> Option<ThreadId> {
        self.choose_thread(|thread| thread.wait.is_none())
    }

    fn choose_thread(&mut self, qualifies: impl Fn(&Thread) -> bool) -> Option<ThreadId> {
        let place = match self.threads.values().filter(|thread| qualifies(thread)).count() {
            0 => return None,
            1 => 0,
            count => self.choose(count as u64) as usize,
        };
        self.threads.iter().filter(|(_, thread)| qualifies(thread)).nth(place).map(|(id, _)| *id)
    }

    /// The earliest time for which a thread waits.
    pub fn next_alarm_ns(&self) -> Option<u64> {
        self.threads.values().filter_map(|thread| thread.wait?.until_ns).min()
    }

    pub fn block(&mut self, id: ThreadId, wait: Wait) {
        let thread = self.thread(id);
        (thread.wait, thread.was_notified) = (Some(wait), false);
        if !wait.is_forced {
            thread.polls = 0;
        }
    }

    pub fn was_notified(&mut self, id: ThreadId) -> bool {
        self.thread(id).was_notified
    }

    /// Counts polls of a thread. Returns whether it is busy-waiting and must sleep now, so that time can pass.
    pub fn count_polls(&mut self, id: ThreadId, count: u32) -> bool {
        let allowed = self.allowed_polls;
        let thread = self.thread(id);
        thread.polls += count;
        if thread.polls < allowed {
            return false;
        }
        thread.polls = LATER_POLLS - POLLS_PER_SLEEP;
        self.allowed_polls = LATER_POLLS;
        true
    }

    /// Decides what the running thread or goroutine does before it takes a lock.
    pub fn before_lock(&mut self) -> Switch {
        self.switch_at(Point::Lock)
    }

    /// Decides what the running thread or goroutine does at a point of this kind.
    pub fn switch_at(&mut self, point: Point) -> Switch {
        let usage = &mut self.usage[point as usize];
        usage.points_since_input = usage.points_since_input.saturating_add(1);
        let is_early = usage.points_since_input <= DELAY_POINTS;
        let Preemption { one_in, max_delay_ns } = self.preemption;
        if self.can_delay(point) && self.choose(one_in.into()) == 0 {
            self.usage[point as usize].delays_since_input += 1;
            self.usage[point as usize].delays_this_second += 1;
            return Switch::Delay { duration_ns: 1 + self.choose(max_delay_ns) };
        }
        match self.choose(if is_early { 4 } else { 64 }) {
            0 => Switch::Yield,
            _ => Switch::Continue,
        }
    }

    /// Whether the budget for this kind of point allows another delay.
    pub fn can_delay(&self, point: Point) -> bool {
        let (usage, (per_input, per_second)) = (self.usage[point as usize], point.max_delays());
        self.preemption.one_in > 0
            && usage.points_since_input <= DELAY_POINTS
            && usage.delays_since_input < per_input
            && usage.delays_this_second < per_second
    }

    /// A number below `bound`, or 0 if the bound is 0.
    pub fn choose(&mut self, bound: u64) -> u64 {
        self.choices = self.choices.wrapping_add(0x9e37_79b9_7f4a_7c15);
        ((u128::from(mix(self.choices)) * u128::from(bound)) >> 64) as u64
    }

    fn thread(&mut self, id: ThreadId) -> &mut Thread {
        self.threads.get_mut(&id).expect("only live threads make calls")
    }
}

/// The output function of SplitMix64. The generator is reseeded at every event, so it must be cheap to seed.
pub fn mix(value: u64) -> u64 {
    let value = (value ^ (value >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let value = (value ^ (value >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    value ^ (value >> 31)
}
