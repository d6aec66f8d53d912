//go:build glomers_timers

package glomers

// This file exports the interface `timers`, with which a swap defers Go's timers while the clocks run on. `host build`
// patches the runtime for that, and sets the tag.

import _ "unsafe" // for go:linkname

// timersDeferredUntil stops the runtime's timers with deadlines up to this time. A channel's timer that becomes due within
// the event still fires, so that a busy wait ends.
//
//go:linkname timersDeferredUntil runtime.timersDeferredUntil
var timersDeferredUntil int64

//go:linkname runtimeNow runtime.nanotime
func runtimeNow() int64

var defersNextEvent bool

//go:wasmexport glomers:node/timers@0.1.1#defer
func onDefer() { defersNextEvent = true }

// updateDeferral must be the first call in each event, because an allocation can run the scheduler.
func updateDeferral() {
	timersDeferredUntil = 0
	if defersNextEvent {
		timersDeferredUntil, defersNextEvent = runtimeNow(), false
	}
}

// expireContexts ends the contexts whose timers are deferred. Programs read ctx.Err as they would read a clock, and a call
// that has timed out waits for its context.
func expireContexts() {
	if timersDeferredUntil == 0 || goTimers() == nil {
		return
	}
	for _, entry := range goTimers().entries {
		timer := entry.timer
		if timer != nil && timer.when != 0 && timer.when <= timersDeferredUntil && timer.isContextDeadline() {
			// Deferred, because it stops the timer, and so changes the heap.
			defer timer.argument.(func())()
		}
	}
}
