// A client for the lin-kv workload. It finds a node that serves each request. The calls to the server are in calls.go.
package main

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// The errors that calls.go can return. Any other means that the operation may or may not have happened.
var (
	// The operation certainly had no effect, so it goes to the next node. A wrong refusal causes a false violation.
	errRefused      = errors.New("refused")
	errMissing      = errors.New("the key does not exist")
	errMismatch     = errors.New("the key has another value")
	errNotSupported = errors.New("the server lacks this operation")
)

// A little less than the workload waits.
const timeout = 900 * time.Millisecond

type body = map[string]any

type request struct {
	Type                 string
	ID                   int      `json:"msg_id"`
	Node                 string   `json:"node_id"`
	Nodes                []string `json:"node_ids"`
	Key, Value, From, To json.RawMessage
}

var (
	nodes []string
	lock  sync.Mutex
	// The node that gets the next request.
	next int
)

// encode keeps a number. Other values become hexadecimal, so that any server can store them.
func encode(value json.RawMessage) string {
	if len(value) <= 15 && strings.Trim(string(value), "0123456789") == "" {
		return string(value)
	}
	return "x" + hex.EncodeToString(value)
}

func decode(text string) any {
	value := []byte(text)
	if digits, isEncoded := strings.CutPrefix(text, "x"); isEncoded {
		value, _ = hex.DecodeString(digits)
	}
	if !json.Valid(value) {
		// No client wrote this, and the checker will say so.
		return body{"unknown": text}
	}
	return json.RawMessage(value)
}

func call(ctx context.Context, node string, r request) (body, error) {
	server, err := connect(ctx, node)
	if err != nil {
		return nil, errors.Join(errRefused, err)
	}
	defer server.Close()
	switch r.Type {
	case "read":
		value, err := read(ctx, server, encode(r.Key))
		return body{"type": "read_ok", "value": decode(value)}, err
	case "write":
		return body{"type": "write_ok"}, write(ctx, server, encode(r.Key), encode(r.Value))
	case "cas":
		return body{"type": "cas_ok"}, cas(ctx, server, encode(r.Key), encode(r.From), encode(r.To))
	}
	return nil, errNotSupported
}

// perform never repeats a write that may have happened. After one, the next request begins at another node.
func perform(r request) body {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	lock.Lock()
	first := next
	lock.Unlock()
	var code int
	var text string
	for step := 0; step < len(nodes) && ctx.Err() == nil; step++ {
		node := (first + step) % len(nodes)
		reply, err := call(ctx, nodes[node], r)
		if err == nil {
			return reply
		}
		if code, text = codeOf(err), nodes[node]+": "+err.Error(); code != 11 && code != 13 {
			break
		}
		if code == 13 {
			lock.Lock()
			next = (node + 1) % len(nodes)
			lock.Unlock()
		}
		if code == 13 && r.Type != "read" {
			break
		}
	}
	return body{"type": "error", "code": code, "text": text}
}

func codeOf(err error) int {
	switch {
	case errors.Is(err, errNotSupported):
		return 10
	case errors.Is(err, errRefused):
		return 11
	case errors.Is(err, errMissing):
		return 20
	case errors.Is(err, errMismatch):
		return 22
	}
	return 13
}

func handle(r request) body {
	if r.Type != "init" {
		return perform(r)
	}
	nodes, next = r.Nodes, slices.Index(r.Nodes, r.Node)
	// The load begins after the reply, so wait until the cluster serves a write to a key that the load does not use.
	probe := request{Type: "write", Key: []byte("7654321"), Value: []byte("1")}
	logged := map[any]bool{}
	for reply := perform(probe); reply["type"] == "error"; reply = perform(probe) {
		if !logged[reply["text"]] {
			logged[reply["text"]] = true
			log.Print(reply["text"])
		}
		time.Sleep(200 * time.Millisecond)
	}
	return body{"type": "init_ok"}
}

func main() {
	log.SetFlags(0)
	var output sync.Mutex
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var message struct {
			Src, Dest string
			Body      request
		}
		if err := input.Decode(&message); err != nil {
			log.Fatal(err)
		}
		go func() {
			reply := handle(message.Body)
			reply["in_reply_to"] = message.Body.ID
			output.Lock()
			defer output.Unlock()
			json.NewEncoder(os.Stdout).Encode(body{"src": message.Dest, "dest": message.Src, "body": reply})
		}()
	}
}
