// g-counter in Go: the counter is one key of seq-kv, which every node changes by compare-and-set.
//
// A cas that finds a value other than expected reads and tries again. One that times out may have happened, so it is not
// repeated: its client gets the timeout. A read of seq-kv may be stale; writing a value that is
// new to the store brings this node up to date first.
//
// It can be swapped while it runs, between two requests, also for the one in C or Zig. The counter itself is in the store.
package main

import (
	"context"
	"log"
	"math/rand/v2"
	"sync/atomic"

	"glomers"
)

const counter = "counter"

var contended = glomers.Reachable("another node was faster")

type server struct {
	*glomers.Node
	kv *glomers.KV

	// What the counter was when this node last heard of it.
	lastKnown int64
}

func main() {
	n := glomers.NewNode()
	s := &server{Node: n, kv: glomers.NewSeqKV(n)}
	s.Handle("add", s.add)
	s.Handle("read", s.read)
	s.Migrate(1, &s.lastKnown)
	s.Inspect(func() any { return map[string]any{"last_known": s.lastKnown} })
	if err := s.Run(); err != nil {
		log.Fatal(err)
	}
}

func (s *server) add(msg glomers.Message) error {
	var body struct{ Delta *int64 }
	if err := msg.Decode(&body); err != nil {
		return err
	}
	if body.Delta == nil || *body.Delta < 0 {
		return glomers.NewRPCError(glomers.MalformedRequest, "`delta` must be a non-negative number")
	}
	for {
		err := s.tryToAdd(*body.Delta)
		if err == nil {
			return s.Reply(msg, glomers.MessageBody{Type: "add_ok"})
		}
		if glomers.ErrorCode(err) != glomers.PreconditionFailed {
			return err
		}
		contended.Reached()
		value, err := s.value()
		if err != nil {
			return err
		}
		atomic.StoreInt64(&s.lastKnown, value)
	}
}

// value reads the counter. What the store says may be old, but not older than what it has said to this node before.
func (s *server) value() (int64, error) {
	known := atomic.LoadInt64(&s.lastKnown)
	value, err := s.kv.ReadInt(context.Background(), counter)
	if err != nil && glomers.ErrorCode(err) != glomers.KeyDoesNotExist {
		return 0, err
	}
	glomers.Always(int64(value) >= known, "the counter never shrinks", "known", known, "value", value)
	return int64(value), nil
}

func (s *server) tryToAdd(delta int64) error {
	from := atomic.LoadInt64(&s.lastKnown)
	if from+delta < from {
		return glomers.NewRPCError(glomers.Abort, "the counter would overflow")
	}
	err := s.kv.CompareAndSwap(context.Background(), counter, from, from+delta, true)
	if err == nil {
		atomic.StoreInt64(&s.lastKnown, from+delta)
	}
	return err
}

func (s *server) read(msg glomers.Message) error {
	if err := s.kv.Write(context.Background(), "barrier", rand.Int64()); err != nil {
		return err
	}
	value, err := s.value()
	if err != nil {
		return err
	}
	return s.Reply(msg, map[string]any{"type": "read_ok", "value": value})
}
