// Chooses how long an operation may take. The default grows if the checks before the load show a slow server.

package main

import (
	"log"
	"strconv"
	"time"
)

// margin is how much longer than this client the workload waits.
const margin = 50 * time.Millisecond

func usualTimeout() time.Duration {
	return time.Duration(max(1000, 10*table.number("latency")))*time.Millisecond - margin
}

func configuredTimeout() time.Duration {
	if table["timeout"] == nil {
		return usualTimeout()
	}
	return time.Duration(table.number("timeout")) * time.Millisecond
}

// timing describes the requests of one kind before the load.
type timing struct {
	// The duration of the last served request.
	last time.Duration
	// The shorter of the last two durations. A single slow request may only have waited for an election.
	typical time.Duration
	// Whether a request has timed out since the last one was served.
	hasTimedOut bool
}

var readTiming, writeTiming, casTiming, joinTiming timing

func (t *timing) add(r result, took, limit time.Duration) {
	switch {
	case !r.isServed():
		t.hasTimedOut = t.hasTimedOut || r.outcome == unanswered && took >= limit
	case t.last == 0:
		*t = timing{last: max(took, 1), typical: took}
	default:
		*t = timing{last: max(took, 1), typical: min(took, t.last)}
	}
}

// sample is a request that has just ended, and whose duration is not recorded yet.
type sample struct {
	timing *timing
	result result
	began  time.Time
	limit  time.Duration
}

var lastProbe sample

// now reads the clock during the checks, and records the duration of the last request. Each reading advances
// the simulated time, so a separate one for that duration would change the replay of stored schedules.
func now() time.Time {
	reading := time.Now()
	if lastProbe.timing != nil {
		lastProbe.timing.add(lastProbe.result, reading.Sub(lastProbe.began), lastProbe.limit)
		lastProbe = sample{}
	}
	return reading
}

func timingOf(kind string) *timing {
	switch kind {
	case "read":
		return &readTiming
	case "write":
		return &writeTiming
	case "cas":
		return &casTiming
	}
	return &joinTiming
}

// allowFor raises the default timeout if a request without faults hardly fits it, and reports whether it did.
func (c *cluster) allowFor(kind string, took time.Duration) bool {
	if table["timeout"] != nil || took <= c.timeout*9/10 {
		return false
	}
	c.timeout = (4 * took).Round(time.Second)
	log.Printf("a %s took %v, so the timeout is %v; `timeout` in [server.client] sets it", kind, took.Round(time.Millisecond), c.timeout)
	return true
}

// adoptTimeout takes over the longest timeout that any client has measured. The host sends it before the load.
func (c *cluster) adoptTimeout(value string) body {
	milliseconds, _ := strconv.Atoi(value)
	c.timeout = max(c.timeout, time.Duration(milliseconds)*time.Millisecond-margin)
	return body{"type": "set_timeout_ok"}
}

// failCheck ends the client. If requests of this kind timed out, it reports that and does not blame a pattern.
func (c *cluster) failCheck(kind, problem string, last result) {
	if timingOf(kind).hasTimedOut {
		log.Fatalf("`%s` got no complete reply within %v; if the server is that slow, raise `timeout` in [server.client]: %s",
			kind, c.probeLimit(), last.text)
	}
	log.Fatalf("%s: %s", problem, last.text)
}
