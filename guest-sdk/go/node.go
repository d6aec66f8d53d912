// Package glomers lets you write a node of a distributed system the way Maelstrom's own Go library does: handlers by type
// of message, each call of one in a goroutine of its own, and calls that block.
//
//	func main() {
//		n := glomers.NewNode()
//		kv := glomers.NewSeqKV(n)
//		n.Handle("read", func(msg glomers.Message) error {
//			value, err := kv.ReadInt(context.Background(), "counter")
//			if err != nil {
//				return err
//			}
//			return n.Reply(msg, map[string]any{"type": "read_ok", "value": value})
//		})
//		if err := n.Run(); err != nil {
//			log.Fatal(err)
//		}
//	}
//
// The names are those of that library, and `host new .` adds this SDK to a program that was written for it.
// Goroutines, channels, mutexes and contexts work as usual; shared state has to be locked, since another goroutine runs
// whenever one waits. log and log/slog write to the node's log; time.Now and math/rand use the host's clock
// and random numbers.
//
// What a node has here besides: [Node.Disk] is what it remembers after a crash. [Node.Migrate] lets the plugin be swapped while
// the node runs, and shows its state to whoever looks, as does [Node.Inspect]. [Always], [Sometimes] and [Reachable] are
// assertions that the tests of a whole cluster check. Package glomerstest runs a plugin in unit tests.
//
// What is different:
//   - Timers have a resolution of one millisecond. That holds for [Node.Sleep], [Node.After] and [Node.AfterFunc], and for
//     time.Sleep, tickers and [time.AfterFunc]. With a Go version newer than 1.27, the node checks Go's own timers every
//     10 ms, so they can be that much late.
//   - A call whose context has no deadline waits for one second. A timeout is an *[RPCError]: compare it with
//     context.DeadlineExceeded by errors.Is, not by ==.
//   - A message of a type without a handler is answered with error 10, or logged if it is one-way. It does not end the
//     node. A panic does.
//   - One event must not take longer than 5 s (host --event-timeout). A loop that waits for others with runtime.Gosched
//     does.
//   - 64 MiB of a node's memory are reserved for what comes in, but only the part that is used is taken from the system.
package glomers

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
)

// Node is this node. A program has one.
type Node struct {
	// Stdin and Stdout let a program for Maelstrom's library compile. A plugin does not use them.
	Stdin  io.Reader `json:"-"`
	Stdout io.Writer `json:"-"`

	id       string
	nodeIDs  []string
	settings []setting
	handlers map[string]HandlerFunc
	inspect  func() any

	// What a successor gets, if there can be one, and which form it has.
	state    any
	version  int
	defaults defaults
	// The values that main and init have shared within the state, once they are recorded.
	initialSharing *sharing

	hasBegun   bool // whether main has called Run
	hasStarted bool
	background []resident // to be run when it has started
}

// HandlerFunc handles one message. An *[RPCError] becomes the answer, and so does a context's deadline (error 0); any
// other error becomes error 13, which leaves open what has happened.
type HandlerFunc func(msg Message) error

type setting struct{ key, value string }

// running is the node that Run was called for.
var running *Node

// onRun continues the start of a successor on the goroutine of main.
var onRun func(*Node)

// NewNode returns a node without handlers.
func NewNode() *Node {
	return &Node{Stdin: os.Stdin, Stdout: os.Stdout, handlers: make(map[string]HandlerFunc)}
}

// Handle sets the handler for a type of message. A handler for "init" is called once, when the node knows who it is; its
// error ends the node. Requests from clients wait up to 2 s for it to return. Panics if the type has a handler.
func (n *Node) Handle(typ string, fn HandlerFunc) {
	if _, taken := n.handlers[typ]; taken {
		panic(fmt.Sprintf("duplicate message handler for %q message type", typ))
	}
	n.handlers[typ] = fn
}

// Run lets the node handle messages. It does not return, unless a node is already running.
func (n *Node) Run() error {
	if running != nil {
		return errors.New("a node is already running")
	}
	running, n.hasBegun = n, true
	if onRun != nil {
		onRun(n)
	}
	newWait[struct{}]().begin()
	return nil
}

// ID returns this node's name. Like everything below, it is known once the node is initialised.
func (n *Node) ID() string { return n.id }

// NodeIDs returns the names of all nodes, this one included, in the same order on every node.
func (n *Node) NodeIDs() []string { return n.nodeIDs }

// Peers returns the names of all other nodes, in the same order.
func (n *Node) Peers() []string {
	if !n.hasBegun && n.id == "" {
		warnOnce(`Node.Peers is empty before Node.Run; call it in the handler for "init", or in Node.OnStart`)
	}
	return slices.DeleteFunc(slices.Clone(n.nodeIDs), func(id string) bool { return id == n.id })
}

// Setting returns the value that --set key=value gives a key, the last one if there are several.
func (n *Node) Setting(key string) (value string, ok bool) {
	for _, setting := range n.settings {
		if setting.key == key {
			value, ok = setting.value, true
		}
	}
	return value, ok
}

// Send sends a message that expects no answer. It may be lost without notice. The error is about the body,
// which must be a JSON object.
func (n *Node) Send(dest string, body any) error {
	text, err := encode(body)
	if err != nil {
		return err
	}
	checkSentBody(text)
	contractSend(valid(dest), text)
	return nil
}

// Reply answers a request, now or later. Only the first answer counts. The reply to a peer's [Node.Send] goes to
// the handler for the reply's type. If the plugin has none, or if both types are the same, it is dropped with a warning.
func (n *Node) Reply(req Message, body any) error {
	if failure, ok := body.(*RPCError); ok && req.wantsAnswer {
		n.fail(req, failure)
		return nil
	}
	text, err := encode(body)
	if err != nil {
		return err
	}
	if req.wantsAnswer {
		contractReply(req.request, text)
	} else {
		n.replyToSend(req, text)
	}
	return nil
}

func (n *Node) fail(req Message, failure *RPCError) {
	if req.wantsAnswer {
		failure = failure.sendable()
		contractFail(req.request, uint32(failure.Code), valid(failure.Text))
	}
}

// dispatch starts the handler of a message.
func (n *Node) dispatch(msg Message) {
	typ, ok := typeOf(msg.Body)
	if !ok {
		logDropped(msg, "the body has no type")
		n.fail(msg, NewRPCError(MalformedRequest, "the body has no type"))
		return
	}
	handler, ok := n.handlers[typ]
	if !ok {
		logDropped(msg, fmt.Sprintf("no handler for %.100q", typ))
		n.fail(msg, NewRPCError(NotSupported, fmt.Sprintf("no handler for messages of type %q", typ)))
		return
	}
	spawn(func() {
		if err := runHandler(typ, handler, msg); err != nil {
			failure := failureOf(err)
			if failure.Code == Crash {
				slog.Error("handler failed", "type", typ, "error", err)
			}
			_ = n.Reply(msg, failure) // An RPCError can always be encoded.
		}
	})
}
