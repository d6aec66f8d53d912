// See malformed.rs.
package main

import (
	"log"

	"glomers"
)

func main() {
	n := glomers.NewNode()
	var count, total uint64
	n.Handle("add", func(msg glomers.Message) error {
		var body map[string]any
		if err := msg.Decode(&body); err != nil {
			return err
		}
		count++
		if body["n"].(float64) < 0 {
			panic("no amount")
		}
		total += uint64(body["n"].(float64))
		return n.Reply(msg, map[string]any{"type": "add_ok", "count": count, "total": total})
	})
	log.Fatal(n.Run())
}
