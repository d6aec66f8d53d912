//go:build wasip1 && glomers_linkname

package glomers

// A plugin never receives a signal. On WASI, os/signal waits for one in a busy loop, so no event would ever end. This file
// prevents that loop from starting. Like runtime_known.go, it uses private variables of Go.

import (
	_ "os/signal" // Its init runs first.
	_ "unsafe"    // for go:linkname
)

//go:linkname watchSignals os/signal.watchSignalLoop
var watchSignals func()

// signalQueue mirrors the start of runtime.sig.
//
//go:linkname signalQueue runtime.sig
var signalQueue struct {
	_     uintptr
	state uint32
}

func init() {
	// signal.Stop waits until the queue has this state.
	const receiving = 1
	watchSignals, signalQueue.state = nil, receiving
}
