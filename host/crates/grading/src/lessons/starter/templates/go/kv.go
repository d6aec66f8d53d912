// A client for Maelstrom's key-value services. You do not need to change this file.

package main

import (
	"context"
	"encoding/json"
)

// KV calls one key-value service. Use ErrorCode to tell its errors apart.
type KV struct {
	node    *Node
	service string
}

// NewSeqKV returns a client for seq-kv, whose reads can be stale.
func NewSeqKV(node *Node) *KV { return &KV{node, "seq-kv"} }

// NewLinKV returns a client for lin-kv, which is linearizable.
func NewLinKV(node *Node) *KV { return &KV{node, "lin-kv"} }

// ReadInto parses a key's value into the value that v points to. A missing key is KeyDoesNotExist.
func (kv *KV) ReadInto(ctx context.Context, key string, v any) error {
	reply, err := kv.node.SyncRPC(ctx, kv.service, map[string]any{"type": "read", "key": key})
	if err != nil {
		return err
	}
	var body struct{ Value json.RawMessage }
	if err := reply.Decode(&body); err != nil {
		return err
	}
	return json.Unmarshal(body.Value, v)
}

// ReadInt is ReadInto for an integer. With an error, it returns 0.
func (kv *KV) ReadInt(ctx context.Context, key string) (int, error) {
	var value int
	err := kv.ReadInto(ctx, key, &value)
	return value, err
}

// Write sets a key.
func (kv *KV) Write(ctx context.Context, key string, value any) error {
	_, err := kv.node.SyncRPC(ctx, kv.service, map[string]any{"type": "write", "key": key, "value": value})
	return err
}

// CompareAndSwap sets a key to `to` if its value is `from`. Any other value is PreconditionFailed.
// A missing key is created if `create` is true, and is KeyDoesNotExist otherwise.
func (kv *KV) CompareAndSwap(ctx context.Context, key string, from, to any, create bool) error {
	body := map[string]any{"type": "cas", "key": key, "from": from, "to": to, "create_if_not_exists": create}
	_, err := kv.node.SyncRPC(ctx, kv.service, body)
	return err
}
