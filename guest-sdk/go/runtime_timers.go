package glomers

// This file reads the runtime's heap of timers, for the next deadline and for the timers of time.AfterFunc, which have no goroutine.

import (
	"reflect"
	"runtime"
	"sync"
	"unsafe"
)

// runtimeTimer mirrors the start of runtime.timer.
type runtimeTimer struct {
	_        uintptr
	_        uint8
	state    uint8
	_        [2]uint32
	when     int64 // zero once it has stopped
	_        int64
	_        func()
	argument any
	_        uintptr
	heap     *timerHeap
}

// isZombie reports whether the timer only awaits its removal from the heap: it has stopped, or no goroutine waits for its channel.
func (t *runtimeTimer) isZombie() bool {
	const timerZombie = 4
	return t.state&timerZombie != 0
}

// timerHeap mirrors the start of runtime.timers. WebAssembly has one processor, and so one heap.
type timerHeap struct {
	_       uintptr
	entries []struct {
		timer *runtimeTimer
		_     int64
	}
}

var timerHeapOnce = sync.OnceValue(findTimerHeap)

var noTimers timerHeap

// goTimers returns nil on an unknown runtime. The search sets a timer, so it waits until the runtime has had one.
func goTimers() *timerHeap {
	if !hasUsedTimers() {
		return &noTimers
	}
	return timerHeapOnce()
}

// deadlineCode is the function with which a context expires, once it has been seen.
var deadlineCode uintptr

// candidate is the part of callback that makes no call, and so is cheap enough for every timer in every event.
func (t *runtimeTimer) candidate() uintptr {
	fn, _ := t.argument.(func())
	if fn == nil || t.when == 0 {
		return 0
	}
	// A function value points to the address of its code.
	if code := **(**uintptr)(unsafe.Pointer(&fn)); code != deadlineCode {
		return code
	}
	return 0
}

// callback returns the code that a timer will call. It is zero for a sleep, a channel, a deadline and a stopped timer.
func (t *runtimeTimer) callback() uintptr {
	code := t.candidate()
	if code != 0 && runtime.FuncForPC(code).Name() == "context.WithDeadlineCause.func2" {
		deadlineCode = code
		return 0
	}
	return code
}

// funcTimers yields each waiting timer of time.AfterFunc, with its callback.
func funcTimers(yield func(*runtimeTimer, uintptr) bool) {
	heap := goTimers()
	if heap == nil {
		return
	}
	for _, entry := range heap.entries {
		if entry.timer.candidate() == 0 {
			continue
		}
		if code := entry.timer.callback(); code != 0 && !yield(entry.timer, code) {
			return
		}
	}
}

// mayHaveFuncTimers reports whether a timer of time.AfterFunc may be waiting. Each event asks, so it does not search a large heap.
func mayHaveFuncTimers() bool {
	const maxSearched = 1024
	if heap := goTimers(); heap == nil || len(heap.entries) > maxSearched {
		return true
	}
	for range funcTimers {
		return true
	}
	return false
}

// nextDeadline returns a time no later than the next at which a timer needs an event, or never. A channel's timer is in the heap
// only while a goroutine waits for it. Otherwise the runtime checks it when the channel is read.
func nextDeadline() int64 {
	const maxSearched = 256
	heap := goTimers()
	if heap == nil {
		return nextPoll()
	}
	if len(heap.entries) > maxSearched {
		return earliestTimer()
	}
	// The heap's order is no help, because the runtime restores it lazily after a Reset.
	next := int64(never)
	for _, entry := range heap.entries {
		timer := entry.timer
		if timer.when >= next || timer.isZombie() || isScavengerTimer(timer) {
			continue
		}
		if !isCallTimeout(timer.when) || !timer.isContextDeadline() {
			next = timer.when
		}
	}
	return next
}

func (t *runtimeTimer) isContextDeadline() bool {
	_, hasFunction := t.argument.(func())
	return hasFunction && t.callback() == 0
}

func codeOf(fn any) uintptr { return reflect.ValueOf(fn).Pointer() }
