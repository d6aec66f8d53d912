package glomers

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
)

// An event has been handled when no goroutine can go on: then, and not before, its exported function returns. Blocking
// until then is out of the question, because Go ends a program in which everything waits.

// parked counts the goroutines that wait for the host.
var parked atomic.Int64

// wait is one goroutine that waits for something from the host.
type wait[T any] struct{ result chan T }

func newWait[T any]() wait[T] { return wait[T]{make(chan T, 1)} }

func (w wait[T]) begin() T {
	parked.Add(1)
	suspendUntil(func() bool { return len(w.result) > 0 })
	return <-w.result
}

// end lets the goroutine go on. It counts as busy from here on, although it has not run yet.
func (w wait[T]) end(result T) {
	parked.Add(-1)
	w.result <- result
}

// settle runs all goroutines until each of them waits, and schedules the event that Go's timers need. There is one thread and
// no preemption, so the scheduler's metrics are exact here.
func settle() {
	if isExclusive {
		if resumeExclusive(); isExclusive {
			return
		}
	}
	enlargeNewStacks()
	for {
		runtime.Gosched()
		if int64(runtime.NumGoroutine()) == parked.Load()+1 && !mayHaveFuncTimers() {
			cancelWakeups() // All others wait for the host.
			return
		}
		goTimers() // Its first search allocates, which can make a goroutine runnable.
		if runnable() == 0 {
			break
		}
	}
	// The others wait for timers, for each other, or for the garbage collector, which advances only while a goroutine runs.
	// Switching it off waits for its current cycle to end.
	if mayBeCollecting() {
		percent := debug.SetGCPercent(-1)
		for runnable() > 0 {
			runtime.Gosched()
		}
		debug.SetGCPercent(percent)
	}
	deadline := nextDeadline()
	if mayBeCollecting() { // runtime.GC has started another cycle.
		deadline = min(deadline, nextPoll())
	}
	scheduleWakeup(deadline)
}

// ready is how many goroutines could run at once. Since Go 1.26.
var ready = []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}

func runnable() uint64 {
	metrics.Read(ready)
	return ready[0].Value.Uint64()
}
