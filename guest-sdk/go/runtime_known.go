//go:build wasip1 && glomers_linkname

package glomers

// This file uses private functions of the runtime. `host build` sets the tag for the versions of Go that have them, and passes
// the linker flag that they need. Other builds get runtime_unknown.go.

import (
	"runtime"
	"time"
	"unsafe"
)

// currentLabel returns the profiler label of this goroutine. A new goroutine inherits the label of its parent.
//
//go:linkname currentLabel runtime/pprof.runtime_getProfLabel
func currentLabel() *label

//go:linkname setLabel runtime/pprof.runtime_setProfLabel
func setLabel(*label)

//go:linkname profileAll runtime.pprof_goroutineProfileWithLabels
func profileAll(stacks []stack, labels []*label) (count int, fits bool)

// profileLeaked lists the goroutines that the last collectLeaks has found.
//
//go:linkname profileLeaked runtime.pprof_goroutineLeakProfileWithLabels
func profileLeaked(stacks []stack, labels []*label) (count int, fits bool)

// collectLeaks runs a garbage collection that also finds the goroutines which wait on unreachable channels and locks.
//
//go:linkname collectLeaks runtime/pprof.runtime_goroutineLeakGC
func collectLeaks()

// hasUsedTimers reports whether the runtime has started its poller, which the first timer does.
//
//go:linkname hasUsedTimers runtime.netpollinited
func hasUsedTimers() bool

// nanotime reads the clock of the runtime's timers.
//
//go:linkname nanotime runtime.nanotime
func nanotime() int64

//go:linkname startNano time.startNano
var startNano int64

// monotonicOrigin is the value of the node's monotonic clock from which a time.Time counts its reading. It differs between builds.
func monotonicOrigin() int64 { return startNano }

// earliestTimer returns a lower bound on the deadlines of all timers, or never. It includes those that have stopped.
//
//go:linkname earliestTimer runtime.timeSleepUntil
func earliestTimer() int64

// scavenger stands for the state of the goroutine that returns memory to the system. Only its address is used.
//
//go:linkname scavenger runtime.scavenger
var scavenger uintptr

// isScavengerTimer recognizes the runtime's only timer of its own. It needs no event, because a plugin's memory cannot shrink.
func isScavengerTimer(timer *runtimeTimer) bool {
	return wordsOf(&timer.argument)[1] == uintptr(unsafe.Pointer(&scavenger))
}

// wordsOf returns the type and the data pointer of an interface value.
func wordsOf(value *any) [2]uintptr { return *(*[2]uintptr)(unsafe.Pointer(value)) }

//go:linkname gcPhase runtime.gcphase
var gcPhase uint32

// mayBeCollecting reports whether a garbage collection is in progress.
func mayBeCollecting() bool { return gcPhase != 0 }

//go:linkname startingStackSize runtime.startingStackSize
var startingStackSize uint32

// enlargeNewStacks saves a goroutine that makes a call from growing its stack. Each garbage collection resets the size, so
// a plugin with many goroutines keeps the runtime's choice.
func enlargeNewStacks() {
	const stackBytes, maxGoroutines = 4096, 1024
	if startingStackSize < stackBytes && runtime.NumGoroutine() <= maxGoroutines {
		startingStackSize = stackBytes
	}
}

// findTimerHeap follows a new timer to the runtime's heap. It returns nil if the layout is not the expected one.
func findTimerHeap() *timerHeap {
	fn := func() {}
	probe := time.AfterFunc(time.Hour, fn)
	defer probe.Stop()
	timer := (*runtimeTimer)(unsafe.Add(unsafe.Pointer(probe), unsafe.Sizeof(*probe)))
	if expected := any(fn); wordsOf(&timer.argument) != wordsOf(&expected) || timer.when < int64(time.Hour) || timer.heap == nil {
		return nil
	}
	for _, entry := range timer.heap.entries {
		if entry.timer == timer && !timer.isZombie() && probe.Stop() && timer.isZombie() {
			return timer.heap
		}
	}
	return nil
}
