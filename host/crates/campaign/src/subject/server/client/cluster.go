// Chooses the servers for an operation. A write goes on to another server only if it certainly had no effect.

package main

import (
	"strings"
	"sync"
	"time"
)

type cluster struct {
	addresses []string
	// The index of this client's node.
	own int
	// A little less than the workload waits.
	timeout time.Duration
	// Whether `init` is answered.
	isReady bool

	lock          sync.Mutex
	reads, writes route
	requests      int
	logged        map[string]bool
	// The shapes of the latest successful reads of the probe key.
	shapes []string
}

// route remembers where one kind of operation is served.
type route struct {
	// The node that served last, or the one after the node that failed last.
	next int
	// For this many operations, the client's own node is not tried first, because it cost one.
	detours int
}

func newCluster() *cluster {
	own := table.number("index")
	return &cluster{
		addresses: strings.Fields(table.text("addresses")),
		own:       own,
		timeout:   configuredTimeout(),
		reads:     route{next: own},
		writes:    route{next: own},
		logged:    map[string]bool{},
	}
}

// perform tries the nodes until one serves the operation, or until another attempt would be unsafe or late.
func (c *cluster) perform(op operation, limit time.Duration) result {
	deadline := time.Now().Add(limit)
	op.id = c.newID()
	var worst result
	for _, node := range c.order(op) {
		r := c.call(node, op, deadline)
		if op.kind == "read" && r.outcome == unrecognized && table["missing"] == nil && c.servesProbe(node, deadline) {
			r.outcome = perhapsMissing
		}
		isLate := time.Until(deadline) < c.timeout/10
		if r.isServed() || isLate || op.kind != "read" && !r.hadNoEffect() {
			c.remember(op, node, r)
			return r
		}
		if r.outcome >= worst.outcome {
			worst = r
		}
	}
	return worst
}

// servesProbe tells a node that serves no reads from one that only lacks a key.
func (c *cluster) servesProbe(node int, deadline time.Time) bool {
	return c.call(node, operation{kind: "read", key: probeKey, id: c.newID()}, deadline).outcome == done
}

// order puts the client's own node first, so that followers and deposed leaders get requests too.
func (c *cluster) order(op operation) []int {
	c.lock.Lock()
	defer c.lock.Unlock()
	route := c.routeOf(op)
	if route.detours > 0 {
		route.detours--
		return c.from(route.next)
	}
	nodes := []int{c.own}
	for _, node := range c.from(route.next) {
		if node != c.own {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// from lists all nodes, beginning with this one.
func (c *cluster) from(first int) []int {
	nodes := make([]int, len(c.addresses))
	for place := range nodes {
		nodes[place] = (first + place) % len(nodes)
	}
	return nodes
}

// remember notes how the last attempt of an operation ended.
func (c *cluster) remember(op operation, node int, r result) {
	c.lock.Lock()
	defer c.lock.Unlock()
	route := c.routeOf(op)
	switch {
	case r.isServed():
		route.next = node
	case node != c.own || route.next == node:
		route.next = (node + 1) % len(c.addresses)
	}
	if node == c.own && !r.isServed() {
		// Enough to go round the others. A follower may fail every write, so writes stay away longer.
		route.detours = len(c.addresses) - 1
		if op.kind != "read" {
			route.detours *= 8
		}
	}
}

func (c *cluster) routeOf(op operation) *route {
	if op.kind == "read" {
		return &c.reads
	}
	return &c.writes
}

// newID returns a positive number that no other request of any client has.
func (c *cluster) newID() int {
	c.lock.Lock()
	defer c.lock.Unlock()
	c.requests++
	return c.requests*len(c.addresses) + c.own
}
