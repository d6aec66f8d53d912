package glomers

// This file runs a successor's main and init handler while all other goroutines stand still. Those that main starts would
// otherwise see the initial state, and might write it to a service.
//
// Go's scheduler has no priorities, but a coroutine switch bypasses it. So main runs as a coroutine of the goroutine that
// handles events, and switches back when it waits for the host. If it waits for anything else, the scheduler takes over.

import (
	"iter"
	"runtime/debug"
)

// isExclusive reports whether only the coroutine runs.
var isExclusive bool

var coroutine struct {
	resume    func() (struct{}, bool)
	suspend   func(struct{}) bool
	isRunning bool
	gcPercent int
	// 1 while standIn waits, which is usually for good.
	standIns int
}

// runExclusively runs fn until it waits.
func runExclusively(fn func()) {
	// The garbage collector would enter the scheduler.
	coroutine.gcPercent = debug.SetGCPercent(-1)
	isExclusive = true
	coroutine.resume, _ = iter.Pull(func(suspend func(struct{}) bool) {
		coroutine.suspend = suspend
		fn()
	})
	go standIn()
	resumeExclusive()
}

func resumeExclusive() {
	coroutine.isRunning = true
	coroutine.resume()
	coroutine.isRunning = false
}

// suspendUntil hands control back to the host until isDone, or until the scheduler takes over.
func suspendUntil(isDone func() bool) {
	for isExclusive && !isDone() {
		coroutine.suspend(struct{}{})
	}
}

func endExclusive() {
	if isExclusive {
		isExclusive = false
		debug.SetGCPercent(coroutine.gcPercent)
	}
}

// standIn runs as soon as the scheduler does. One side of a coroutine is always suspended, and it takes that side's place.
func standIn() {
	endExclusive()
	coroutine.standIns++
	parked.Add(1)
	if coroutine.isRunning {
		coroutine.suspend(struct{}{})
	} else {
		coroutine.resume()
	}
	parked.Add(-1)
	coroutine.standIns--
}
