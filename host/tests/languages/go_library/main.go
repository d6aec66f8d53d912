// Idioms of Maelstrom's Go library. The first node runs each one once, and reports what it observes to the second.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"sync"
	"time"

	maelstrom "glomers"
)

type object = map[string]any

var (
	n  = maelstrom.NewNode()
	kv = maelstrom.NewLinKV(n)

	isInitialized bool
)

func peer() string { return n.NodeIDs()[1] }

func report(idiom string, values ...any) error {
	return n.Send(peer(), object{"type": "report", "idiom": idiom, "saw": fmt.Sprint(any(values))})
}

func initialize(maelstrom.Message) error {
	ctx, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
	defer cancel()
	if err := kv.Write(ctx, n.ID(), "up"); err != nil {
		return err
	}
	// This fails if any node has served a request.
	err := kv.CompareAndSwap(ctx, "counter", 0, 0, true)
	time.Sleep(300 * time.Millisecond)
	isInitialized = true
	return err
}

func useStore(ctx context.Context) {
	report("write", kv.Write(ctx, "counter", 1), kv.Write(ctx, "list", []int{1, 2}))
	value, err := kv.Read(ctx, "counter")
	report("read", value.(int), err)
	var list []int
	err = kv.ReadInto(ctx, "list", &list)
	report("read into", list, err)
	number, err := kv.ReadInt(ctx, "missing")
	report("missing key", number, maelstrom.ErrorCodeText(err.(*maelstrom.RPCError).Code))
	report("failed cas", maelstrom.ErrorCode(kv.CompareAndSwap(ctx, "counter", 5, 6, false)))
}

func usePeer(ctx context.Context) {
	for _, kind := range []string{"ping", "refuse", "break"} {
		body := maelstrom.MessageBody{Type: kind}
		n.Send(peer(), body)
		n.RPC(peer(), body, nil)
		n.RPC(peer(), body, func(reply maelstrom.Message) error {
			return report("RPC", kind, reply.Src, reply.Dest, reply.Type(), reply.RPCError())
		})
		reply, err := n.SyncRPC(ctx, peer(), body)
		report("SyncRPC", kind, reply.Src, reply.Type(), err)
	}
}

func useContexts(parent context.Context) {
	ctx, cancel := context.WithTimeout(parent, 50*time.Millisecond)
	defer cancel()
	_, err := n.SyncRPC(ctx, peer(), object{"type": "ignore"})
	report("deadline", errors.Is(err, context.DeadlineExceeded), ctx.Err())

	ctx, cancel = context.WithCancel(parent)
	time.AfterFunc(50*time.Millisecond, cancel)
	_, err = n.SyncRPC(ctx, peer(), object{"type": "ignore"})
	report("cancel", err == context.Canceled)
}

func main() {
	idioms := sync.OnceFunc(func() {
		other := maelstrom.NewNode()
		other.Init("a", []string{"a", "b"})
		report("init", isInitialized, other.ID(), other.NodeIDs(), other.Stdin != nil, other.Stdout != nil)
		useStore(context.Background())
		usePeer(context.Background())
		useContexts(context.Background())
	})
	n.Handle("init", initialize)
	n.Handle("echo", func(msg maelstrom.Message) error {
		if n.ID() != peer() {
			idioms()
		}
		var body object
		if err := json.Unmarshal(msg.Body, &body); err != nil {
			return err
		}
		body["type"] = "echo_ok"
		return n.Reply(msg, body)
	})
	n.Handle("ping", func(msg maelstrom.Message) error { return n.Reply(msg, object{"type": "pong"}) })
	n.Handle("refuse", func(maelstrom.Message) error { return maelstrom.NewRPCError(maelstrom.Abort, "refused") })
	n.Handle("break", func(maelstrom.Message) error { return errors.New("broken") })
	for _, kind := range []string{"pong", "error"} {
		n.Handle(kind, func(msg maelstrom.Message) error { return report("Send", msg.Src, msg.Type(), msg.RPCError()) })
	}
	for _, kind := range []string{"report", "ignore"} {
		n.Handle(kind, func(maelstrom.Message) error { return nil })
	}
	if err := n.Run(); err != nil {
		log.Fatal(err)
	}
}
