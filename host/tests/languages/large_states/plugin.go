// See large_states.rs.
package main

import (
	"fmt"
	"log"

	"glomers"
)

func main() {
	n := glomers.NewNode()
	state := struct{ Map map[string]string }{map[string]string{}}
	n.Migrate(1, &state)
	n.Handle("grow", func(msg glomers.Message) error {
		for range 8192 {
			state.Map[fmt.Sprintf("%010d", len(state.Map))] = fmt.Sprintf("%0112d", len(state.Map))
		}
		return n.Reply(msg, map[string]any{"type": "grow_ok", "entries": len(state.Map)})
	})
	log.Fatal(n.Run())
}
