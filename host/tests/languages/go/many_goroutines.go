// An echo server whose messages show the order of its goroutines, and whose state takes much memory to encode.
package main

import (
	"strings"

	"glomers"
)

func main() {
	n := glomers.NewNode()
	state := struct{ Texts []string }{}
	n.Migrate(1, &state)
	n.Handle("order", func(glomers.Message) error { return nil })
	n.Handle("echo", func(msg glomers.Message) error {
		var body struct{ Echo string }
		if err := msg.Decode(&body); err != nil {
			return err
		}
		state.Texts = append(state.Texts, strings.Repeat(body.Echo, 20))
		for number := range 8 {
			go func() {
				size := len(strings.Repeat(body.Echo, 1000))
				_ = n.Send(n.ID(), map[string]any{"type": "order", "number": number, "size": size})
			}()
		}
		return n.Reply(msg, map[string]any{"type": "echo_ok", "echo": body.Echo})
	})
	_ = n.Run()
}
