package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"glomers"
)

type object = map[string]any

var state struct{ Added int }
var lock sync.Mutex

func main() {
	n, ctx := glomers.NewNode(), context.Background()
	kv := glomers.NewLinKV(n)
	n.Migrate(1, &state)
	n.OnStart(func() {
		for range time.Tick(3 * time.Second) {
			n.Send("n2", object{"type": "tick"})
		}
	})
	n.Handle("relay", func(msg glomers.Message) error {
		began := time.Now()
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err := n.SyncRPC(ctx, "n2", object{"type": "ask"})
		return n.Reply(msg, object{"type": "relay_ok", "code": glomers.ErrorCode(err), "ms": time.Since(began).Milliseconds()})
	})
	n.Handle("add", func(msg glomers.Message) error {
		lock.Lock()
		defer lock.Unlock()
		sum, err := kv.ReadInt(ctx, "sum")
		if err != nil {
			return err
		}
		state.Added++
		return errors.Join(kv.CompareAndSwap(ctx, "sum", sum, sum+1, true), n.Reply(msg, object{"type": "add_ok"}))
	})
	n.Handle("nap", func(msg glomers.Message) error {
		var body struct{ Ms time.Duration }
		msg.Decode(&body)
		n.Uninterrupted(func() { n.Sleep(body.Ms * time.Millisecond) })
		return n.Reply(msg, object{"type": "nap_ok"})
	})
	n.Handle("store", func(msg glomers.Message) error {
		var body struct{ Key string }
		msg.Decode(&body)
		n.Disk().Write(body.Key, "é")
		n.Disk().Sync()
		entries, _ := n.Disk().Scan("")
		var keys []string
		for _, entry := range entries {
			keys = append(keys, entry.Key)
		}
		return n.Reply(msg, object{"type": "store_ok", "keys": keys})
	})
	n.Run()
}
