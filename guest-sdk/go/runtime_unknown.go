//go:build !wasip1 || !glomers_linkname

package glomers

// This file replaces runtime_known.go with the runtime's public interface. A swap then waits for more: no goroutine counts
// as leaked, or as a descendant of the start. Go's timers are not listed, but they fire when the host runs a copy ahead.
// Their deadlines are unknown, so the node polls.

import (
	"runtime"
	"sync"
	"time"
	"unsafe"
)

func currentLabel() *label { return nil }

func setLabel(*label) {}

func profileAll(stacks []stack, _ []*label) (count int, fits bool) {
	records := make([]runtime.StackRecord, len(stacks))
	count, fits = runtime.GoroutineProfile(records)
	for i := range records {
		stacks[i] = records[i].Stack()
	}
	return count, fits
}

func profileLeaked([]stack, []*label) (count int, fits bool) { return 0, true }

func collectLeaks() {}

func enlargeNewStacks() {}

func hasUsedTimers() bool { return true }

func findTimerHeap() *timerHeap { return nil }

var clockOrigin = time.Now()

func nanotime() int64 { return int64(time.Since(clockOrigin)) }

//go:linkname systemClock runtime.nanotime
func systemClock() int64

// monotonicOrigin is too small by the time between its two readings of the clock.
var monotonicOrigin = sync.OnceValue(func() int64 {
	clock, now := systemClock(), time.Now()
	return clock - layoutOf(&now).reading
})

func earliestTimer() int64 { return nextPoll() }

func isScavengerTimer(*runtimeTimer) bool { return false }

func mayBeCollecting() bool { return true }

//go:nosplit
func extendMemory(uintptr) unsafe.Pointer { return nil }

func releaseMemory(unsafe.Pointer, uintptr) {}
