// One request to one server, and what its reply means.

package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"strings"
	"time"
)

// Limits on a reply, on how much of one is quoted, and on the different ones that are logged.
const (
	maxReplyBytes  = 16 << 20
	maxQuotedBytes = 400
	maxLogged      = 50
)

type operation struct {
	// The name of its template in the table.
	kind string
	// Words, as encode makes them. For a cas, value is the new one.
	key, value, from string
	id               int
}

// outcome is ordered by how much a failure tells the user.
type outcome int

const (
	unreachable outcome = iota
	refused
	// The request may have arrived, but no complete reply did.
	unanswered
	unrecognized
	done
	missing
	mismatch
	// An unrecognized reply to a read, from a node that serves another key.
	perhapsMissing
	// A successful read of a value that no client can have written.
	damaged
)

type result struct {
	outcome outcome
	// The word that a read returned.
	value string
	// Who replied what.
	text string
}

func (r result) isServed() bool    { return r.outcome >= done }
func (r result) hadNoEffect() bool { return r.outcome <= refused }

// reply is what a server sent, in the form that patterns describe.
type reply struct {
	// Only HTTP has these two.
	status, location string
	body             string
}

func (r reply) String() string {
	text := strings.TrimSpace(r.status + " " + r.body)
	if len(text) > maxQuotedBytes {
		text = text[:maxQuotedBytes] + "..."
	}
	quoted := fmt.Sprintf("%#q", text)
	if r.location != "" {
		quoted += fmt.Sprintf(" with the location %#q", r.location)
	}
	return quoted
}

// call uses a connection of its own. On a reused one, nobody could tell whether a failed request had arrived.
func (c *cluster) call(node int, op operation, deadline time.Time) result {
	address := c.addresses[node]
	connection, err := c.dial(node)
	if err != nil {
		c.logOnce(address+" dial", err.Error())
		return result{outcome: unreachable, text: err.Error()}
	}
	defer connection.Close()
	connection.SetDeadline(deadline)
	var answer reply
	switch input := bufio.NewReader(connection); table.text("protocol") {
	case "http":
		answer, err = exchangeHTTP(connection, input, address, op)
	case "resp":
		answer, err = exchangeRESP(connection, input, op)
	default:
		answer, err = exchangeLines(connection, input, op)
	}
	if err != nil {
		text := fmt.Sprintf("%s gave no complete reply to `%s`: %v", address, op.kind, err)
		c.logOnce(address+" "+op.kind, text)
		return result{outcome: unanswered, text: text}
	}
	r := classify(op, answer)
	r.text = fmt.Sprintf("%s replied %s", address, answer)
	if op.kind == "read" && op.key == probeKey && r.outcome == done {
		c.rememberShape(op, answer)
	} else if op.kind == "read" && r.outcome == unrecognized && c.isReady && c.hasDamagedValue(op, answer) {
		r.outcome = damaged
	}
	if r.outcome == unrecognized {
		text := fmt.Sprintf("unrecognized reply to `%s` from %s: %s", op.kind, address, answer)
		c.logOnce(op.kind+" "+answer.status+strings.Map(withoutDigits, answer.body), text)
	} else if r.outcome == refused {
		c.logOnce(address+" refused", fmt.Sprintf("%s refuses `%s`: %s", address, op.kind, answer))
	}
	return r
}

// dial gives up early, because clients have no latency and a machine without power never answers.
func (c *cluster) dial(node int) (net.Conn, error) {
	return net.DialTimeout("tcp", c.addresses[node], c.timeout/8)
}

// classify tries the narrow patterns before the one for success, which often has a wildcard.
func classify(op operation, answer reply) result {
	matches := func(name string) bool {
		_, isMatch := matchAny(table[name], op, answer)
		return isMatch
	}
	switch {
	case matches("refused"):
		return result{outcome: refused}
	case (op.kind == "read" || op.kind == "cas") && matches("missing"):
		return result{outcome: missing}
	// A server that returns the old value has swapped if that is the expected one.
	case op.kind == "cas" && strings.Contains(table.text("cas_ok"), "{from}") && matches("cas_ok"):
		return result{outcome: done}
	case op.kind == "cas" && matches("cas_failed"):
		return result{outcome: mismatch}
	}
	if value, isMatch := matchAny(table[op.kind+"_ok"], op, answer); isMatch {
		return result{outcome: done, value: value}
	}
	return result{outcome: unrecognized}
}

func (c *cluster) logOnce(kind, text string) {
	c.lock.Lock()
	defer c.lock.Unlock()
	if !c.logged[kind] && len(c.logged) < maxLogged {
		c.logged[kind] = true
		log.Print(text)
	}
}

func withoutDigits(r rune) rune {
	if '0' <= r && r <= '9' {
		return -1
	}
	return r
}
