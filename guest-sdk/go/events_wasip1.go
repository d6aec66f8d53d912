package glomers

import (
	"encoding/json"
	"log/slog"
	"os"
	"strings"
	"unsafe"
)

// The events of the contract. Each is delivered, and returns when everything waits for another one.

// Nobody calls the main of a library, but it is what people write.
//
//go:linkname userMain main.main
func userMain()

// started is result<_, string> as it lies in memory.
var started struct {
	isError        uint32
	reason, length uint32
}

// reason keeps alive the text that started points to.
var reason string

//go:wasmexport glomers:node/node@0.1.1#init
func onInit(id string, idsAt, idCount, settingsAt, settingCount uint32) unsafe.Pointer {
	hasState = true
	id = strings.Clone(id)
	ids := textsAt(idsAt, idCount)
	pairs := textsAt(settingsAt, 2*settingCount)
	clearArena()
	defer recordVariables(asStarted)
	return start(id, ids, pairs, func() error { return running.initialise() })
}

// start runs the program and then begin, as far as they go, and returns the outcome.
func start(id string, ids, pairs []string, begin func() error) unsafe.Pointer {
	slog.SetDefault(slog.New(hostLog{}))
	if failure := whyNot(id, ids, pairs, begin); failure != "" {
		return startFailure(failure)
	}
	return unsafe.Pointer(&started)
}

func startFailure(text string) unsafe.Pointer {
	reason = valid(text)
	started.isError, started.reason, started.length = 1, addressOf(reason), uint32(len(reason))
	return unsafe.Pointer(&started)
}

func addressOf(text string) uint32 { return uint32(uintptr(unsafe.Pointer(unsafe.StringData(text)))) }

// whyNot starts the program, and returns why it cannot go on, if so.
func whyNot(id string, ids, pairs []string, begin func() error) string {
	go userMain()
	setLabel(nil)
	settle()
	if running == nil {
		return "main did not call Node.Run"
	}
	running.configure(id, ids, pairs)
	isStarting, failure := true, ""
	go func() {
		err := begin()
		switch {
		case err == nil:
			running.startBackground()
		case isStarting:
			failure = err.Error()
		default:
			panic(err) // The host has been told that all is well.
		}
	}()
	settle()
	isStarting = false
	return failure
}

// configure gives the node its context, once main has called Run.
func (n *Node) configure(id string, ids, pairs []string) {
	n.id, n.nodeIDs = id, ids
	for i := 0; i < len(pairs); i += 2 {
		n.settings = append(n.settings, setting{pairs[i], pairs[i+1]})
	}
	declareAll()
	n.recordDefaults()
	recordMainTimers()
	if (n.Stdin != nil && n.Stdin != os.Stdin) || (n.Stdout != nil && n.Stdout != os.Stdout) {
		warnOnce("Node.Stdin and Node.Stdout are ignored, because the host passes the messages")
	}
}

//go:wasmexport glomers:node/node@0.1.1#on-message
func onMessage(src string, wantsAnswer bool, request uint64, body string) {
	updateDeferral()
	msg := Message{strings.Clone(src), running.id, json.RawMessage(body), request, wantsAnswer}
	clearArena()
	isClusterUp = true
	expireContexts()
	running.dispatch(msg)
	settle()
	searchLeaksIfWanted()
}

//go:wasmexport glomers:node/events@0.1.1#on-reply
func onReply(call uint64, failed bool, first, second, third uint32) {
	updateDeferral()
	var result outcome
	if failed {
		result.err = NewRPCError(int(first), textAt(second, third))
	} else {
		result.value = textAt(first, second)
	}
	clearArena()
	expireContexts()
	calls.deliver(call, result)
	settle()
	searchLeaksIfWanted()
}

//go:wasmexport glomers:node/events@0.1.1#on-timer
func onTimer(timer uint64) {
	updateDeferral()
	isClusterUp = true
	recordWakeup(timer)
	timers.deliver(timer, struct{}{})
	settle()
	searchLeaksIfWanted()
}

//go:wasmexport glomers:node/expiry@0.1.1#on-expired
func onExpired(request uint64) {
	updateDeferral()
	expiredUntil.Store(request)
}
