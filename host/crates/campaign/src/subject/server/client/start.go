// Answers `init`: waits until the cluster serves, and checks the table against the server, because a wrong pattern would cause
// a false verdict. A failed check ends the client, and so the run has no verdict.

package main

import (
	"log"
	"strconv"
	"time"
)

// Keys and values that the load does not use. Only their own value is ever written to these keys, so a write may be repeated.
const (
	probeKey     = "7654321"
	zeroKey      = "7654322"
	unwrittenKey = "7654323"
	probeValue   = "86420"
)

// If the server's reply for a missing key is ambiguous, this many of the load's keys first get a value that means "missing".
const (
	filledKeys = 16
	fillValue  = "97531"
)

// How long a check may fail once the cluster has served a write. It allows for elections and slow replication.
const patience = 30 * time.Second

var (
	writeProbe = operation{kind: "write", key: probeKey, value: probeValue}
	readProbe  = operation{kind: "read", key: probeKey}
)

// awaitService reports whether the other clients need this one's timeout. Every client measures a write, but
// only the first tries a cas, and the time of a read may depend on the node.
func (c *cluster) awaitService() (sharesTimeout bool) {
	retry(forever, c.isListening)
	if c.own == 0 {
		c.checkTable()
	} else {
		c.join()
	}
	var source int
	retry(forever, func() (isFound bool) {
		source, _, isFound = c.find(0, readProbe, hasValue(probeValue))
		return isFound
	})
	c.checkMembership(source)
	// The load's first writes should not be spent on finding the leader.
	var began time.Time
	retry(forever, func() bool {
		began = time.Now()
		return c.perform(writeProbe, c.probeLimit()).outcome == done
	})
	c.allowFor("write", time.Since(began))
	hasSlowReads := c.allowFor("read", readTiming.typical)
	hasSlowCas := c.allowFor("cas", casTiming.typical)
	c.isReady = true
	return hasSlowReads || hasSlowCas
}

func (c *cluster) isListening() bool {
	connection, err := c.dial(c.own)
	if err != nil {
		c.logOnce(c.addresses[c.own]+" dial", err.Error())
		return false
	}
	connection.Close()
	return true
}

func (c *cluster) join() {
	if table["join"] == nil {
		return
	}
	op := operation{kind: "join"}
	var last result
	hasJoined := retry(patience, func() bool {
		if table.text("join_to") == "joiner" {
			last = c.probe(c.own, op)
		} else {
			_, last, _ = c.find(0, op, isDone)
		}
		return isDone(last)
	})
	if !hasJoined {
		c.failCheck("join", "no reply to `join` matches `join_ok`", last)
	}
}

// checkTable runs on the first node's client only.
func (c *cluster) checkTable() {
	// Servers often omit a zero, or use it for a missing key.
	for _, write := range []operation{writeProbe, {kind: "write", key: zeroKey, value: "0"}} {
		c.checkRoundTrip(write)
	}
	c.checkMissing()
	if table["cas"] != nil {
		swap := operation{kind: "cas", key: probeKey, from: probeValue, value: probeValue}
		c.require(swap, func(r result) bool { return r.outcome == done || r.outcome == mismatch },
			"no reply to `cas` matches `cas_ok`")
	}
	if table["missing"] == nil {
		c.fillKeys()
	}
}

// checkRoundTrip waits for as long as no node acknowledges the write and none has its value.
func (c *cluster) checkRoundTrip(write operation) {
	var written, read result
	var isWritten, isRead bool
	attempt := func() bool {
		if _, r, isFound := c.find(0, write, isDone); !isWritten {
			written, isWritten = r, isFound
		}
		_, read, isRead = c.find(0, operation{kind: "read", key: write.key}, hasValue(write.value))
		return isWritten && isRead
	}
	retry(forever, func() bool { return attempt() || isWritten || isRead })
	switch {
	case isWritten && isRead || retry(patience, attempt):
	case isWritten:
		c.failCheck("read", "a write of "+write.value+" was acknowledged, but no read returns it; check `write_ok`, `read_ok` and `missing`", read)
	default:
		c.failCheck("write", "a write took effect, but no reply matches `write_ok`", written)
	}
}

// checkMissing reads a key that was never written. If that were unrecognized, a lost write would be too.
func (c *cluster) checkMissing() {
	op := operation{kind: "read", key: unwrittenKey}
	if _, r, hasAny := c.find(0, op, isDone); hasAny {
		log.Fatalf("a key that was never written has the value %s; add the reply to `missing`: %s", r.value, r.text)
	}
	if table["missing"] != nil {
		c.require(op, func(r result) bool { return r.outcome == missing },
			"`missing` does not match the reply for a missing key; set it, or write `missing = []` if errors get the same reply")
	}
}

// fillKeys never repeats an indefinite write, which could otherwise land during the load.
func (c *cluster) fillKeys() {
	leader, r := 0, result{}
	for key := 0; key < filledKeys; key++ {
		isDecided := retry(patience, func() bool {
			if r.outcome != done {
				leader, r, _ = c.find(0, writeProbe, isDone)
			}
			if r.outcome != done {
				return false
			}
			r = c.probe(leader, operation{kind: "write", key: strconv.Itoa(key), value: fillValue})
			return !r.hadNoEffect()
		})
		if !isDecided || r.outcome != done {
			log.Fatalf("cannot write the keys before the load, as `missing = []` requires: %s", r.text)
		}
	}
}

// checkMembership fails if this client's node serves reads, but never sees what the node at `source` does.
func (c *cluster) checkMembership(source int) {
	var r result
	isMember := retry(patience, func() bool {
		if r = c.probe(c.own, readProbe); r.outcome != missing {
			return true
		}
		// Some followers apply a write only when the next one arrives.
		c.find(source, writeProbe, isDone)
		return false
	})
	if !isMember {
		log.Fatalf("%s has a write that never reaches %s. Either the nodes have not formed one cluster, or `missing` matches a refusal: %s",
			c.addresses[source], c.addresses[c.own], r.text)
	}
}

// require ends the client unless some node soon gives the wanted result.
func (c *cluster) require(op operation, isWanted func(result) bool, problem string) {
	var last result
	isMet := retry(patience, func() (isFound bool) {
		_, last, isFound = c.find(0, op, isWanted)
		return isFound
	})
	if !isMet {
		c.failCheck(op.kind, problem, last)
	}
}

// find tries every node until one gives the wanted result. If none does, it returns the most telling one.
func (c *cluster) find(first int, op operation, isWanted func(result) bool) (node int, best result, isFound bool) {
	for _, node := range c.from(first) {
		r := c.probe(node, op)
		if isWanted(r) {
			return node, r, true
		}
		if r.outcome > best.outcome || best.text == "" {
			best = r
		}
	}
	return 0, best, false
}

func (c *cluster) probe(node int, op operation) result {
	op.id = c.newID()
	began := now()
	r := c.call(node, op, began.Add(c.probeLimit()))
	lastProbe = sample{timingOf(op.kind), r, began, c.probeLimit()}
	return r
}

func (c *cluster) probeLimit() time.Duration {
	return 3 * c.timeout
}

func isDone(r result) bool {
	return r.outcome == done
}

func hasValue(value string) func(result) bool {
	return func(r result) bool { return r.outcome == done && r.value == value }
}

// The host limits the wait for `init`.
const forever = time.Hour

// retry repeats an attempt, with pauses that grow, until it succeeds or the limit has passed.
func retry(limit time.Duration, attempt func() bool) bool {
	deadline := now().Add(limit)
	for pause := 50 * time.Millisecond; !attempt(); pause = min(pause*3/2, time.Second) {
		if now().After(deadline) {
			return false
		}
		time.Sleep(pause)
	}
	return true
}
