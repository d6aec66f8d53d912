// A read asks every peer, and waits for all replies without a deadline.
package main

import (
	"glomers"
	"sync"
)

func main() {
	n, own := glomers.NewNode(), 0
	n.Migrate(1, &own)
	n.Handle("add", func(m glomers.Message) error {
		var b struct{ Delta int }
		m.Decode(&b)
		own += b.Delta
		return n.Reply(m, map[string]any{"type": "add_ok"})
	})
	n.Handle("part", func(m glomers.Message) error { return n.Reply(m, map[string]any{"type": "part_ok", "part": own}) })
	n.Handle("read", func(m glomers.Message) error {
		var all sync.WaitGroup
		sum := own
		for _, peer := range n.Peers() {
			all.Add(1)
			n.RPC(peer, map[string]any{"type": "part"}, func(r glomers.Message) error {
				var b struct{ Part int }
				r.Decode(&b)
				sum += b.Part
				all.Done()
				return nil
			})
		}
		all.Wait()
		return n.Reply(m, map[string]any{"type": "read_ok", "value": sum})
	})
	n.Run()
}
