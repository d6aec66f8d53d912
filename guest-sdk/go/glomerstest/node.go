// Package glomerstest runs a plugin in a unit test, natively and in virtual time. The test plays the clients and the other nodes.
//
//	node := glomerstest.Start(t, glomerstest.Options{Nodes: []string{"n1", "n2"}})
//	node.Request(`{"type": "broadcast", "message": 7}`)
//	node.Advance(200 * time.Millisecond)
//	call := node.Sent()[0]
//	node.Answer(call, `{"type": "gossip_ok"}`)
//
// A body is JSON in a string, or any value that [json.Marshal] accepts. Each method returns when the plugin waits for its next
// event. It fails the test if the plugin crashes, breaks an assertion, or never waits.
//
// Each node is a process that runs the package's main function, so it has its own variables. Coverage and the race detector do not
// see it. Its name seeds math/rand and math/rand/v2, but the order of maps stays random. This needs Linux or macOS.
package glomerstest

import (
	"cmp"
	"encoding/json"
	"testing"
	"time"
)

// Options describes the cluster around the node under test.
type Options struct {
	// Nodes lists all nodes. The default is n1 alone.
	Nodes []string
	// ID is the node under test. The default is the first.
	ID string
	// Settings has the values of --set.
	Settings map[string]string
	// ManualServices makes the test answer the calls to services. Otherwise they are in memory, and never stale.
	ManualServices bool
	// ServiceLatency is how long a message to or from a service takes. Above 0, the requests of consecutive calls of [Node.Deliver]
	// overlap.
	ServiceLatency time.Duration
}

// Body is a JSON object. As usual, its numbers are of type float64.
type Body map[string]any

// String returns the JSON, with sorted keys and without spaces.
func (b Body) String() string {
	text, _ := json.Marshal(b) // It was decoded from JSON.
	return string(text)
}

// Sent is a message from the node. The body of a call has a msg_id, and that of a reply has in_reply_to.
type Sent struct {
	Dest string
	Body Body
}

// Node is a node under test.
type Node struct {
	t     testing.TB
	child *process
	steps uint
}

type command struct {
	Name, Peer string
	Body       map[string]json.RawMessage
	Duration   time.Duration
	Options
}

// Start starts the plugin of the test's package, or the nearest one above it, with an empty disk. The node ends with the test.
func Start(t testing.TB, options Options) *Node {
	t.Helper()
	if options.ServiceLatency < 0 {
		t.Fatalf("ServiceLatency must be at least 0, not %v", options.ServiceLatency)
	}
	if len(options.Nodes) == 0 {
		options.Nodes = []string{cmp.Or(options.ID, "n1")}
	}
	id := cmp.Or(options.ID, options.Nodes[0])
	child, err := startProcess(id)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if output := child.stop(); output != "" {
			t.Log("the node's log:\n" + output)
		}
	})
	n := &Node{t: t, child: child}
	t.Cleanup(n.checkState)
	n.step(command{Name: "start", Peer: id, Options: options}, nil)
	return n
}

// Request sends a client's request, and returns the body of the reply, which may be an error. Up to 5 s pass until there is one.
func (n *Node) Request(body any) (reply Body) {
	n.t.Helper()
	if n.step(command{Name: "request", Body: n.fields(body)}, &reply); reply == nil {
		n.t.Fatalf("no reply to %v; to answer the node's calls first, use Deliver", body)
	}
	return reply
}

// Deliver delivers a message without letting time pass. If it has a msg_id, its reply appears in [Node.Sent].
func (n *Node) Deliver(src string, body any) {
	n.t.Helper()
	n.step(command{Name: "deliver", Peer: src, Body: n.fields(body)}, nil)
}

// Sent returns the messages that the node has sent since the last call of this method.
func (n *Node) Sent() (messages []Sent) {
	n.t.Helper()
	n.run(command{Name: "sent"}, &messages)
	return messages
}

// Answer replies to one of the node's calls.
func (n *Node) Answer(call Sent, body any) {
	n.t.Helper()
	reply := n.fields(body)
	if reply["in_reply_to"] = n.fields(call.Body)["msg_id"]; reply["in_reply_to"] == nil {
		n.t.Fatalf("only a call can be answered, not %v", call)
	}
	n.Deliver(call.Dest, reply)
}

// Advance lets time pass. Timers and tickers fire, and unanswered calls time out.
func (n *Node) Advance(d time.Duration) {
	n.t.Helper()
	n.step(command{Name: "advance", Duration: d}, nil)
}

// Service sends a request to a service as another node would, as in Service("seq-kv", `{"type": "read", "key": "sum"}`).
func (n *Node) Service(name string, body any) (reply Body) {
	n.t.Helper()
	n.run(command{Name: "service", Peer: name, Body: n.fields(body)}, &reply)
	return reply
}

// State decodes the state, as reports show it, into the value that v points to.
func (n *Node) State(v any) {
	n.t.Helper()
	n.run(command{Name: "state"}, v)
}

func (n *Node) run(c command, result any) {
	n.t.Helper()
	if err := n.child.exchange(c, &result); err != nil {
		n.t.Fatal(err)
	}
}

func (n *Node) fields(body any) (fields map[string]json.RawMessage) {
	n.t.Helper()
	if text, ok := body.(string); ok {
		body = json.RawMessage(text)
	}
	text, err := json.Marshal(body)
	if err = cmp.Or(err, json.Unmarshal(text, &fields)); err != nil || fields == nil {
		n.t.Fatalf("a body must be a JSON object, not %s: %v", body, err)
	}
	return fields
}
