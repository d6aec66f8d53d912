// See waiting_swaps.rs. Each request starts a job, and a goroutine outside that job panics.
package main

import (
	"log"
	"time"

	"glomers"
)

const BUG = false

func main() {
	n := glomers.NewNode()
	n.Migrate(1, &struct{}{})
	released := make(chan struct{}, 1)
	report := func(kind string) { n.Send("n2", map[string]any{"type": kind}) }
	protect := func(wait func()) {
		n.Uninterrupted(func() {
			report("begin")
			wait()
			report("end")
		})
	}
	beat := func() {
		report(map[bool]string{true: "new", false: "old"}[BUG])
		n.Sleep(100 * time.Millisecond)
		if BUG {
			panic("a bug")
		}
	}
	handle := func(kind string, action func()) {
		n.Handle(kind, func(message glomers.Message) error {
			action()
			return n.Reply(message, map[string]any{"type": kind + "_ok"})
		})
	}
	handle("release", func() { released <- struct{}{} })
	handle("sibling", func() {
		go protect(func() { <-released })
		go beat()
	})
	handle("spawn", func() {
		go protect(func() { n.Sleep(9 * time.Second) })
		beat()
	})
	if err := n.Run(); err != nil {
		log.Fatal(err)
	}
}
