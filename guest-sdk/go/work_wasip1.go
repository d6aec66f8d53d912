package glomers

// This file lists the pending work for `handover`.

import (
	"fmt"
	"slices"
)

// workItem is a handler, a goroutine, a timer or a callback that waits, or a handle in the state.
type workItem struct {
	name        string
	isFromStart bool
	isCalling   bool
	isBlocked   bool // See site.
	hasRequest  bool
	request     uint64
}

// armedTimer is one setting of a timer. Reset makes it another.
type armedTimer struct {
	timer *runtimeTimer
	when  int64
}

// mainTimers are the timers of time.AfterFunc that main has set.
var mainTimers []armedTimer

func recordMainTimers() {
	for timer := range funcTimers {
		mainTimers = append(mainTimers, armedTimer{timer, timer.when})
	}
}

// pendingWork must be called inside quietly.
func pendingWork() (items []workItem) {
	handlers, leakedHandlers := map[*label]*site{}, map[*label]bool{}
	for found, isLeaked := range goroutinesWithLeaks {
		switch {
		case found.isHandler:
			handlers[found.origin], leakedHandlers[found.origin] = found.site, isLeaked
		case found.name != "" && !isLeaked:
			items = append(items, workItem{
				name: found.name, isFromStart: found.origin == fromStart, isCalling: found.isCalling, isBlocked: found.isBlocked,
			})
		}
	}
	names := workNames{}
	for a := newestActivity; a != nil; a = a.older {
		item := workItem{
			name:        names.of(workCode{a.kind, a.code, a.messageType}),
			isFromStart: a.origin.withoutJob() == fromStart,
			isCalling:   a.kind == rpcActivity,
			hasRequest:  a.hasRequest,
			request:     a.request,
		}
		if site := handlers[&a.label]; site != nil {
			item.isCalling, item.isBlocked = site.isCalling, site.isBlocked
		}
		if !leakedHandlers[&a.label] || a.messageType == "init" {
			items = append(items, item)
		}
	}
	for timer, code := range funcTimers {
		items = append(items, workItem{
			name:        names.of(workCode{kind: timerActivity, code: code}),
			isFromStart: slices.Contains(mainTimers, armedTimer{timer, timer.when}),
		})
	}
	// The host checks that a reloaded copy has the same work, and so that init or a start hook creates these again.
	if running.hasStarted {
		for _, path := range laterHandles(running.state, running.defaults.handles) {
			items = append(items, workItem{name: valid("the unsaved field " + path)})
		}
	}
	return items
}

// workCode determines the name of a handler or a callback.
type workCode struct {
	kind        activityKind
	code        uintptr
	messageType string
}

// workNames formats each name once.
type workNames map[workCode]string

func (names workNames) of(work workCode) string {
	if name, ok := names[work]; ok {
		return name
	}
	kind := "the timer"
	switch work.kind {
	case handlerActivity: // The host recognizes the handler of "init" by this name.
		kind = fmt.Sprintf("the handler of %q", work.messageType)
	case rpcActivity:
		kind = "the RPC callback"
	}
	names[work] = valid(kind + " " + placeOf(work.code))
	return names[work]
}
