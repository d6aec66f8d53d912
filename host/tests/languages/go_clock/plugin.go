// Writes for as long as a lease of 800 ms lasts. Two heartbeats keep calls open at all times, and count their rounds.
package main

import (
	"context"
	"log"
	"time"

	"glomers"
)

const lease = 800 * time.Millisecond

var (
	n     = glomers.NewNode()
	state struct{ Calls int }
)

func call(kind string) {
	state.Calls++
	_, _ = n.SyncRPC(context.Background(), "n2", map[string]any{"type": kind, "number": state.Calls})
}

func everyTick(beat func()) {
	for range time.Tick(20 * time.Millisecond) {
		beat()
	}
}

func writeWhile(msg glomers.Message, isHeld func() bool) error {
	err := n.Reply(msg, map[string]any{"type": "ok"})
	for isHeld() {
		call("write")
	}
	return err
}

func main() {
	n.Migrate(1, &state)
	n.OnStart(func() {
		go everyTick(func() { go call("overlapping") })
		// Its next tick is always due already.
		go everyTick(func() { call("behind") })
	})
	n.Handle("since", func(msg glomers.Message) error {
		began := time.Now()
		return writeWhile(msg, func() bool { return time.Since(began) < lease })
	})
	n.Handle("context", func(msg glomers.Message) error {
		ctx, cancel := context.WithTimeout(context.Background(), lease)
		defer cancel()
		return writeWhile(msg, func() bool { return ctx.Err() == nil })
	})
	log.Fatal(n.Run())
}
