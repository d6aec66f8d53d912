package glomers

// This file finds the timers of time.AfterFunc. They have no goroutine, so only the runtime's heap shows them.

import (
	"reflect"
	"runtime"
	"sync"
	"unsafe"
)

// runtimeTimer mirrors the start of runtime.timer.
type runtimeTimer struct {
	_        uintptr
	_        [3]uint32
	when     int64 // zero once it has stopped
	_        int64
	_        func()
	argument any
	_        uintptr
	heap     *timerHeap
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

// goTimers returns nil on an unknown runtime. The search sets a timer, which would make a plugin without timers poll the host.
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

func codeOf(fn any) uintptr { return reflect.ValueOf(fn).Pointer() }
