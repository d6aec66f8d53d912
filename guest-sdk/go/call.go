package glomers

import (
	"context"
	"encoding/json"
	"log/slog"
	"math"
	"sync"
	"time"
)

// DefaultTimeout is how long a call waits for its answer if its context has no deadline.
const DefaultTimeout = time.Second

// rpcPatience is how long RPC listens for an answer. A bound, because the host keeps a record of each open call.
const rpcPatience = 5 * time.Minute

// SyncRPC sends a request and waits for its answer, until the context's deadline or for [DefaultTimeout]. An error that
// comes back is an *[RPCError], and so is a timeout, with the code [Timeout].
func (n *Node) SyncRPC(ctx context.Context, dest string, body any) (Message, error) {
	text, err := encode(body)
	if err != nil {
		return Message{}, err
	}
	reply, err := await(ctx, func(timeoutMs uint32) uint64 { return contractCall(valid(dest), text, timeoutMs) })
	if ErrorCode(err) > Timeout {
		return n.answerFrom(dest, outcome{err: err}.body()), err
	}
	if err != nil {
		return Message{}, err
	}
	return n.answerFrom(dest, reply), nil
}

// RPC sends a request and returns. The handler is called, in a goroutine of its own, when an answer has come, which may
// be an error: see [Message.RPCError]. If none comes within five minutes, it is not called. It may be nil.
func (n *Node) RPC(dest string, body any, handler HandlerFunc) error {
	text, err := encode(body)
	if err != nil {
		return err
	}
	callback := expectCallback(rpcActivity, handler)
	calls.expect(contractCall(valid(dest), text, milliseconds(rpcPatience)), func(result outcome) {
		callback.end()
		if ErrorCode(result.err) == Timeout || handler == nil {
			return
		}
		goFrom(callback.origin, func() {
			if err := handler(n.answerFrom(dest, result.body())); err != nil {
				slog.Error("callback failed", "dest", dest, "error", err)
			}
		})
	})
	return nil
}

func (n *Node) answerFrom(dest, body string) Message {
	return Message{Src: dest, Dest: n.id, Body: json.RawMessage(body)}
}

// Timestamp returns the next timestamp of lin-tso, greater than all before.
func (n *Node) Timestamp(ctx context.Context) (int, error) {
	value, err := await(ctx, contractTimestamp)
	if err != nil {
		return 0, err
	}
	return decodeValue[int](value)
}

// outcome is what became of a call.
type outcome struct {
	value string
	err   error
}

// body is the outcome as an answer's body.
func (o outcome) body() string {
	if o.err == nil {
		return o.value
	}
	text, _ := failureOf(o.err).MarshalJSON() // numbers and strings have a form in JSON
	return asString(text)
}

// await starts a call and waits for its outcome, or for the context to be cancelled. The host watches the deadline.
func await(ctx context.Context, start func(timeoutMs uint32) uint64) (string, error) {
	timeout, err := timeoutOf(ctx)
	if err != nil {
		return "", err
	}
	call, result := start(milliseconds(timeout)), newWait[outcome]()
	calls.expect(call, result.end)
	if ctx.Done() != nil {
		stop := context.AfterFunc(ctx, func() {
			// A deadline that has passed is left to the host, which always answers.
			if ctx.Err() == context.Canceled && calls.take(call) != nil {
				result.end(outcome{err: context.Cause(ctx)})
			}
		})
		defer stop()
	}
	deadline, hasDeadline := ctx.Deadline()
	var counted *timeoutSlot
	if hasDeadline {
		counted = countCallTimeout(timeout)
	}
	came := result.begin()
	counted.release()
	switch isTimeout := came.err != nil && ErrorCode(came.err) == Timeout; {
	case isTimeout && !hasDeadline:
		warnOnce("a call without a deadline timed out; it waits for 1 s here, and for ever in Maelstrom's library; " +
			"use context.WithTimeout")
	case isTimeout && ctx.Done() != nil && !time.Now().Before(deadline):
		<-ctx.Done() // The caller may look at ctx.Err.
	case !isTimeout && hasDeadline:
		recordFirstCall(deadline, timeout)
	}
	return came.value, came.err
}

func timeoutOf(ctx context.Context) (time.Duration, error) {
	deadline, hasDeadline := ctx.Deadline()
	deadline = extendedDeadline(deadline)
	isExtended := initializing.isActive && ctx.Err() == context.DeadlineExceeded && time.Now().Before(deadline)
	if ctx.Err() != nil && !isExtended {
		return 0, context.Cause(ctx)
	}
	if hasDeadline {
		return time.Until(deadline), nil
	}
	return DefaultTimeout, nil
}

// maxHostDelay is the longest timer or timeout that the host can count, about 50 days.
const maxHostDelay = math.MaxUint32 * time.Millisecond

// milliseconds rounds up, to at most maxHostDelay.
func milliseconds(d time.Duration) uint32 {
	return uint32((min(max(d, 0), maxHostDelay) + time.Millisecond - 1) / time.Millisecond)
}

// table holds what to do when an event comes that was asked for, by the id that the host gave.
type table[T any] struct {
	mu   sync.Mutex
	then map[uint64]func(T)
}

var (
	calls  = table[outcome]{then: make(map[uint64]func(outcome))}
	timers = table[struct{}]{then: make(map[uint64]func(struct{}))}
)

// expect notes what to do. It must not block: an event is delivered by calling it.
func (t *table[T]) expect(id uint64, then func(T)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.then[id] = then
}

// take returns what is to be done, once; then nil.
func (t *table[T]) take(id uint64) func(T) {
	t.mu.Lock()
	defer t.mu.Unlock()
	then := t.then[id]
	delete(t.then, id)
	return then
}

func (t *table[T]) deliver(id uint64, result T) {
	if then := t.take(id); then != nil {
		then(result)
	}
}
