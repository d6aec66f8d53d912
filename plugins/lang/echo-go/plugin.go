// echo in Go: sends back what each echo carries, as the sender wrote it, but for space between tokens.
package main

import (
	"encoding/json"
	"log"
	"sync/atomic"

	"glomers"
)

// The node's state, for inspection and hot swapping.
var state struct {
	Heard int64 `json:"heard"`
}

func main() {
	n := glomers.NewNode()
	n.Migrate(1, &state)

	n.Handle("echo", func(msg glomers.Message) error {
		var body struct {
			Type string          `json:"type"`
			Echo json.RawMessage `json:"echo"`
		}
		if err := msg.Decode(&body); err != nil {
			return err
		}
		if body.Echo == nil {
			return glomers.NewRPCError(glomers.MalformedRequest, "missing field `echo`")
		}
		atomic.AddInt64(&state.Heard, 1)
		body.Type = "echo_ok"
		return n.Reply(msg, body)
	})

	if err := n.Run(); err != nil {
		log.Fatal(err)
	}
}
