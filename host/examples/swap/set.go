// A grow-only set that survives a hot swap. See host/docs/swapping.md.
package main

import (
	"log"
	"slices"
	"sync"
	"time"

	"glomers"
)

// The state's fields must be exported. A lock is an exception: the new version gets a new one.
type set struct {
	mu     sync.Mutex
	Values []int `json:"values"`
}

var state = set{Values: []int{}}

// merge adds values to the set, and returns a copy of the set.
func merge(values ...int) []int {
	state.mu.Lock()
	defer state.mu.Unlock()
	state.Values = append(state.Values, values...)
	slices.Sort(state.Values)
	state.Values = slices.Compact(state.Values)
	return slices.Clone(state.Values)
}

func main() {
	n := glomers.NewNode()
	n.Migrate(1, &state)
	n.OnStart(func() {
		go func() {
			for range time.Tick(time.Second) {
				for _, peer := range n.Peers() {
					n.Send(peer, map[string]any{"type": "gossip", "values": merge()})
				}
			}
		}()
	})
	n.Handle("add", func(msg glomers.Message) error {
		var body struct{ Element int }
		if err := msg.Decode(&body); err != nil {
			return err
		}
		merge(body.Element)
		return n.Reply(msg, map[string]any{"type": "add_ok"})
	})
	n.Handle("read", func(msg glomers.Message) error {
		return n.Reply(msg, map[string]any{"type": "read_ok", "value": merge()})
	})
	n.Handle("gossip", func(msg glomers.Message) error {
		var body struct{ Values []int }
		if err := msg.Decode(&body); err != nil {
			return err
		}
		merge(body.Values...)
		return nil
	})
	if err := n.Run(); err != nil {
		log.Fatal(err)
	}
}
