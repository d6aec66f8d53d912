//go:build !wasip1 && glomers_harness

package glomers

// This file is the host of a unit test: it implements the imports of wit/node.wit. As in a component, there is one thread and no
// preemption, so it needs no lock.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"
)

// maxBurst is how many calls the services answer without time passing. A loop that only calls them would otherwise never end.
const maxBurst = 100

// fieldTexts is a body whose values stay as they were written.
type fieldTexts map[string]json.RawMessage

func (f fieldTexts) with(name string, value any) fieldTexts {
	f[name] = jsonOf(value)
	return f
}

func jsonOf(value any) json.RawMessage {
	text, _ := json.Marshal(value) // All values here come from JSON.
	return text
}

func fieldOf[T any](body fieldTexts, name string, value T) T {
	_ = json.Unmarshal(body[name], &value) // A missing field leaves the default.
	return value
}

// withoutIDs parses a body from the plugin. The host numbers all messages itself.
func withoutIDs(text string) (body fieldTexts) {
	if err := json.Unmarshal([]byte(text), &body); err != nil {
		panic(err)
	}
	delete(body, "msg_id")
	delete(body, "in_reply_to")
	return body
}

type testMessage struct {
	Dest string
	Body fieldTexts
}

type testCall struct{ dest, resultField string }

type testRequest struct {
	src string
	id  json.RawMessage
}

var testHost = struct {
	manualServices                   bool
	latency                          time.Duration
	sent                             []testMessage
	replies                          chan fieldTexts // It is set during the command "request".
	requests                         map[uint64]testRequest
	calls                            map[uint64]testCall
	bursts                           map[int64]int
	lastRequest, lastCall, lastTimer uint64
}{requests: map[uint64]testRequest{}, calls: map[uint64]testCall{}, bursts: map[int64]int{}}

// testAlarms are the events of each instant, in the order in which they were set. Go's own timers have no such order.
var testAlarms = map[int64][]func(){}

func setAlarm(after time.Duration, event func()) {
	due := time.Now().Add(after).UnixNano()
	if testAlarms[due] = append(testAlarms[due], event); len(testAlarms[due]) > 1 {
		return
	}
	time.AfterFunc(after, func() {
		for i := 0; i < len(testAlarms[due]); i++ {
			for runnable() > 0 {
				runtime.Gosched()
			}
			testAlarms[due][i]()
		}
		delete(testAlarms, due)
	})
}

func deliverInTest(src string, body fieldTexts) {
	if body["in_reply_to"] != nil {
		finishCall(src, body)
		return
	}
	msg := Message{Src: src, Dest: running.id, Body: jsonOf(body), wantsAnswer: body["msg_id"] != nil}
	if msg.wantsAnswer {
		testHost.lastRequest++
		msg.request = testHost.lastRequest
		testHost.requests[msg.request] = testRequest{src, body["msg_id"]}
		setAlarm(requestTimeout, func() {
			if strings.HasPrefix(testHost.requests[msg.request].src, "c") {
				delete(testHost.requests, msg.request)
				expiredUntil.Store(msg.request)
			}
		})
	}
	running.dispatch(msg)
}

func finishCall(src string, body fieldTexts) {
	id := fieldOf(body, "in_reply_to", uint64(0))
	call := testHost.calls[id]
	if call.dest != src {
		return
	}
	delete(testHost.calls, id)
	switch {
	case fieldOf(body, "type", "") == "error":
		calls.deliver(id, outcome{err: NewRPCError(fieldOf(body, "code", Crash), fieldOf(body, "text", ""))})
	case call.resultField != "":
		calls.deliver(id, outcome{value: string(jsonOf(body[call.resultField]))})
	default:
		calls.deliver(id, outcome{value: string(jsonOf(body))})
	}
}

func postInTest(dest string, body fieldTexts) {
	switch {
	case dest == "operator":
	case testHost.manualServices || !slices.Contains(testServices, dest):
		testHost.sent = append(testHost.sent, testMessage{dest, body})
	case testHost.latency > 0:
		setAlarm(testHost.latency, func() { answerAs(dest, body) })
	default:
		answerAs(dest, body)
	}
}

func answerAs(service string, body fieldTexts) {
	if !serviceSupports(service, fieldOf(body, "type", "")) {
		return
	}
	reply, now := serveInTest(service, body).with("in_reply_to", body["msg_id"]), time.Now().UnixNano()
	testHost.bursts[now]++
	burstDelay := time.Duration(min(testHost.bursts[now]/maxBurst, 1)) * time.Millisecond
	setAlarm(cmp.Or(testHost.latency, burstDelay), func() { finishCall(service, reply) })
}

func callInTest(dest, body string, timeoutMs uint32, resultField string) uint64 {
	testHost.lastCall++
	id := testHost.lastCall
	testHost.calls[id] = testCall{dest, resultField}
	postInTest(dest, withoutIDs(body).with("msg_id", id))
	setAlarm(time.Duration(timeoutMs)*time.Millisecond, func() {
		finishCall(dest, errorBody(Timeout, "no answer from "+dest+" in time").with("in_reply_to", id))
	})
	return id
}

// reportBroken ends the process, because the plugin could recover from a panic.
func reportBroken(text string) {
	fmt.Fprintf(os.Stderr, "%s\n\n%s", text, debug.Stack())
	os.Exit(1)
}

func contractSend(dest, body string) { postInTest(dest, withoutIDs(body)) }

func contractReply(request uint64, body string) {
	open, isOpen := testHost.requests[request]
	delete(testHost.requests, request)
	if isOpen && testHost.replies != nil && request == testHost.lastRequest {
		testHost.replies <- withoutIDs(body)
	} else if isOpen {
		postInTest(open.src, withoutIDs(body).with("in_reply_to", open.id))
	}
}

func contractFail(request uint64, code uint32, text string) {
	contractReply(request, string(jsonOf(errorBody(int(code), text))))
}

func contractCall(dest, body string, timeoutMs uint32) uint64 {
	return callInTest(dest, body, timeoutMs, "")
}

func contractSetTimer(afterMs uint32) uint64 {
	testHost.lastTimer++
	id := testHost.lastTimer
	setAlarm(time.Duration(max(afterMs, 1))*time.Millisecond, func() { timers.deliver(id, struct{}{}) })
	return id
}

// The SDK forgets a timer that it cancels, and ignores its event.
func contractCancelTimer(uint64) {}

func contractLog(_ int32, text string) { fmt.Fprintln(os.Stderr, text) }

func contractRead(store int32, key string, timeoutMs uint32) uint64 {
	return callInTest(testServices[store], `{"type":"read","key":`+key+"}", timeoutMs, "value")
}

func contractWrite(store int32, key, value string, timeoutMs uint32) uint64 {
	return callInTest(testServices[store], `{"type":"write","key":`+key+`,"value":`+value+"}", timeoutMs, "value")
}

func contractCas(store int32, key, from, to string, create bool, timeoutMs uint32) uint64 {
	fields := `"type":"cas","key":` + key + `,"from":` + from + `,"to":` + to
	if create {
		fields += `,"create_if_not_exists":true`
	}
	return callInTest(testServices[store], "{"+fields+"}", timeoutMs, "value")
}

func contractTimestamp(timeoutMs uint32) uint64 {
	return callInTest("lin-tso", `{"type":"ts"}`, timeoutMs, "ts")
}

func contractDiskSync() uint64 {
	testHost.lastCall++
	id := testHost.lastCall
	setAlarm(0, func() { calls.deliver(id, outcome{value: "null"}) })
	return id
}
