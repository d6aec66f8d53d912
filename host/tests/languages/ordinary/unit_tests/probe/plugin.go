// A plugin that commits, and tries to hide, the mistake that a request names.
package main

import (
	"context"
	"encoding/json"
	"math"
	"math/rand"
	randv2 "math/rand/v2"
	"runtime"
	"time"

	"glomers"
)

type request struct {
	Dest, Text, How string
	Holds           bool
}

var state struct {
	Extras []float64 `json:"extras"`
}

func main() {
	n, ctx := glomers.NewNode(), context.Background()
	kv := glomers.NewLinKV(n)
	n.Migrate(1, &state)
	handle := func(kind string, work func(request)) {
		n.Handle(kind, func(msg glomers.Message) error {
			defer n.Reply(msg, map[string]any{"type": "ok", "v1": rand.Int31(), "v2": randv2.Int32()})
			defer func() { _ = recover() }()
			var body request
			msg.Decode(&body)
			work(body)
			return nil
		})
	}
	n.Handle("forward", func(msg glomers.Message) error {
		var body request
		msg.Decode(&body)
		reply, err := n.SyncRPC(ctx, body.Dest, json.RawMessage(body.Text))
		if err != nil {
			return err
		}
		return n.Reply(msg, reply.Body)
	})
	handle("increment", func(request) {
		sum, _ := kv.ReadInt(ctx, "sum")
		kv.Write(ctx, "sum", sum+1)
	})
	handle("assert", func(body request) { glomers.Always(body.Holds, "order") })
	handle("spawn", func(request) { time.AfterFunc(time.Second, func() { panic("dead") }) })
	handle("spin", func(body request) {
		for {
			if body.How == "yielding" {
				runtime.Gosched()
			}
		}
	})
	handle("spoil", func(request) { state.Extras = []float64{math.NaN()} })
	n.Run()
}
