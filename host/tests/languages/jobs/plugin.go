// See jobs.rs.
package main

import (
	"context"
	"log"
	"time"

	"glomers"
)

var n = glomers.NewNode()

func body(kind string) map[string]string { return map[string]string{"type": kind} }

func runJob() {
	defer func() { _ = recover() }()
	n.Uninterrupted(func() {
		_ = n.Send("n2", body("begin"))
		defer n.Send("n2", body("end"))
		time.Sleep(300 * time.Millisecond)
		failure := make(chan error)
		go n.Uninterrupted(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 1500*time.Millisecond)
			defer cancel()
			_, err := n.SyncRPC(ctx, "n2", body("ask"))
			failure <- err
		})
		panic(<-failure)
	})
}

func main() {
	n.Migrate(1, &struct{ Unused int }{})
	for _, delay := range []time.Duration{100, 700, 1200} {
		n.OnStart(func() {
			go func() {
				time.Sleep(delay * time.Millisecond)
				for {
					runJob()
				}
			}()
		})
	}
	n.Handle("work", func(msg glomers.Message) (err error) {
		time.Sleep(20 * time.Millisecond)
		n.Uninterrupted(func() { err = n.Reply(msg, body("work_ok")) })
		return err
	})
	n.Handle("stick", func(msg glomers.Message) error {
		go n.Uninterrupted(func() { time.Sleep(time.Hour) }) // stays open
		return n.Reply(msg, body("stick_ok"))
	})
	log.Fatal(n.Run())
}
