package glomers

// This file sets the host timers that wake the node for Go's own timers. The runtime runs those that are due in every event,
// but it cannot ask the host for an event.
//
// Nothing here allocates. An allocation can let another goroutine run, which could set a timer that is then missed.

import (
	"math"
	"slices"
	"time"
)

const (
	// never is the deadline of a timer that cannot fire. Deadlines are readings of nanotime.
	never = math.MaxInt64

	// pollInterval is the time between wake-ups if the next deadline is unknown.
	pollInterval = 10 * time.Millisecond

	// wakeupMark is a timer ID that the host never assigns. Cancelling it tells the host that the next timer belongs to no
	// task, so that a crash is not attributed to the handler in whose event it was set.
	wakeupMark = math.MaxUint64

	maxWakeups = 8
)

type wakeup struct {
	timer    uint64
	deadline int64
}

// wakeups are the pending host timers, oldest first. One that is no longer the earliest stays, because it is usually needed
// again, and because the host cannot redeliver a request whose handler has cancelled another event's timer.
var wakeups = make([]wakeup, 0, maxWakeups)

// isClusterUp is set by the first message or timer. Before that, the host may postpone timers while Go's clock runs on.
var isClusterUp bool

// latestTime is the latest time that the clock has shown, or should have shown at a wake-up. If it is well behind that, a skew
// fault has set it back. The end of that fault makes timers due without an event, so the node polls meanwhile.
var latestTime int64

// scheduleWakeup makes sure that an event comes by the deadline. An early one is harmless, because it schedules the next.
func scheduleWakeup(deadline int64) {
	if deadline == never {
		cancelWakeups()
		return
	}
	now := nanotime()
	latestTime = max(latestTime, now)
	maxDelay := maxHostDelay
	if !isClusterUp || latestTime-now > int64(pollInterval) {
		maxDelay = pollInterval
	}
	delay := min(max(time.Duration(deadline-now), time.Millisecond), maxDelay)
	deadline = now + int64(delay)
	for _, pending := range wakeups {
		// An overdue timer may come much later, or not at all if its event has crashed.
		if now < pending.deadline && pending.deadline <= deadline {
			return
		}
	}
	if len(wakeups) == maxWakeups {
		contractCancelTimer(wakeups[0].timer)
		wakeups = slices.Delete(wakeups, 0, 1)
	}
	contractCancelTimer(wakeupMark)
	wakeups = append(wakeups, wakeup{contractSetTimer(milliseconds(delay)), deadline})
}

func cancelWakeups() {
	for _, pending := range wakeups {
		contractCancelTimer(pending.timer)
	}
	wakeups = wakeups[:0]
}

// recordWakeup notes that a host timer has fired. It ignores the timers that are not wake-ups.
func recordWakeup(timer uint64) {
	for i, pending := range wakeups {
		if pending.timer == timer {
			latestTime = max(latestTime, pending.deadline)
			wakeups = slices.Delete(wakeups, i, i+1)
			return
		}
	}
}

// nextPoll is the deadline to use if the real one is unknown.
func nextPoll() int64 { return nanotime() + int64(pollInterval) }

// callTimeouts counts the open calls that time out in each millisecond. Such a call ends in an event, so its context needs
// no wake-up. A call whose slot is taken is not counted, which costs only a wake-up.
var callTimeouts [256]timeoutSlot

type timeoutSlot struct {
	millisecond int64
	calls       int
}

func slotOf(deadline int64) (slot *timeoutSlot, millisecond int64) {
	millisecond = deadline / int64(time.Millisecond)
	return &callTimeouts[uint64(millisecond)%uint64(len(callTimeouts))], millisecond
}

// countCallTimeout counts a call until its slot is released. It returns nil if the call is not counted.
func countCallTimeout(timeout time.Duration) *timeoutSlot {
	slot, millisecond := slotOf(nanotime() + int64(min(timeout, maxHostDelay)))
	if slot.calls > 0 && slot.millisecond != millisecond {
		return nil
	}
	slot.millisecond = millisecond
	slot.calls++
	return slot
}

func (slot *timeoutSlot) release() {
	if slot != nil {
		slot.calls--
	}
}

func isCallTimeout(deadline int64) bool {
	slot, millisecond := slotOf(deadline)
	return slot.calls > 0 && slot.millisecond == millisecond
}
