// {{name}}: an echo node. Describe your algorithm and its guarantees here.
package main

import (
	"encoding/json"
	"log"
	"sync/atomic"

	"glomers"
)

// The node's state. Reports show it, and a hot swap passes it to the new plugin. Handlers run as goroutines, so use atomics or
// a lock for shared data.
var state struct {
	Heard int64 `json:"heard"`
}

// A condition that must be true in at least one run. For an invariant, call glomers.Always.
var heardAgain = glomers.Sometimes("a node hears more than one echo")

func main() {
	n := glomers.NewNode()
	n.Migrate(1, &state)

	n.Handle("init", func(msg glomers.Message) error {
		log.Printf("%s is one of %d nodes", n.ID(), len(n.NodeIDs()))
		return nil
	})

	// The start hook also runs after each hot swap. Start background goroutines here.
	n.OnStart(func() {})

	// Add one handler for each message type. Calls, the key-value services and n.Sleep block only their goroutine.
	n.Handle("echo", func(msg glomers.Message) error {
		var body struct{ Echo json.RawMessage }
		if err := msg.Decode(&body); err != nil {
			return err
		}
		if body.Echo == nil {
			return glomers.NewRPCError(glomers.MalformedRequest, "missing field `echo`")
		}
		heardAgain.Check(atomic.AddInt64(&state.Heard, 1) > 1)
		return n.Reply(msg, map[string]any{"type": "echo_ok", "echo": body.Echo})
	})

	n.Handle("count", func(msg glomers.Message) error {
		return n.Reply(msg, map[string]any{"type": "count_ok", "count": atomic.AddInt64(&state.Heard, 1)})
	})

	if err := n.Run(); err != nil {
		log.Fatal(err)
	}
}
