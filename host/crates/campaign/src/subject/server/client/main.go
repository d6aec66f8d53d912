// The built-in client: a Maelstrom node that serves lin-kv by calling a key-value server over HTTP, RESP or a line protocol.
// The host embeds these sources, and passes the [server.client] table as arguments of the form name=value.
//
// Stored schedules depend on the segments that it sends, so a release must not change them for an existing table. It avoids
// net/http, which repeats requests by itself and would triple the time to compile it.
//
// The times of those segments depend on every clock reading, and Go reads the clock when its heap grows. A change
// must therefore add no reading and no allocation to existing runs.
package main

import (
	"bufio"
	"encoding/json"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
)

// Maelstrom's error codes. All but the last two say that the operation did not happen.
const (
	notSupported       = 10
	unavailable        = 11
	keyDoesNotExist    = 20
	preconditionFailed = 22
	indefinite         = 13
	// The liveness check counts a code of the application as a reply from a working cluster.
	unreadable = 1000
)

type body = map[string]any

type request struct {
	Type                 string
	ID                   int `json:"msg_id"`
	Key, Value, From, To json.RawMessage
}

// settings has the values of each name in the table, with the host's defaults.
type settings map[string][]string

var table = settings{}

func (s settings) text(name string) string {
	return strings.Join(s[name], "")
}

func (s settings) number(name string) int {
	number, _ := strconv.Atoi(s.text(name))
	return number
}

func failure(code int, text string) body {
	return body{"type": "error", "code": code, "text": text}
}

func (c *cluster) handle(r request) body {
	if r.Type == "init" {
		if c.awaitService() {
			return body{"type": "init_ok", "timeout_ms": (c.timeout + margin).Milliseconds(), "share_timeout": true}
		}
		if c.timeout != usualTimeout() {
			return body{"type": "init_ok", "timeout_ms": (c.timeout + margin).Milliseconds()}
		}
		return body{"type": "init_ok"}
	}
	if r.Type == "set_timeout" {
		return c.adoptTimeout(string(r.Value))
	}
	isKnown := r.Type == "read" || r.Type == "write" || r.Type == "cas"
	if !isKnown || table[r.Type] == nil || r.Key == nil {
		return failure(notSupported, "[server.client] has no `"+r.Type+"`")
	}
	op := operation{kind: r.Type, key: encode(r.Key), value: encode(r.Value), from: encode(r.From)}
	if r.Type == "cas" {
		op.value = encode(r.To)
	}
	result := c.perform(op, c.timeout)
	switch {
	case result.outcome == done && r.Type == "read" && result.value == fillValue && table["missing"] == nil:
		return failure(keyDoesNotExist, "the key has the value that it got before the load")
	case result.outcome == done && r.Type == "read":
		return body{"type": "read_ok", "value": decode(result.value)}
	case result.outcome == damaged:
		// The checker finds that nobody wrote this, and quotes it.
		return body{"type": "read_ok", "value": "a damaged value: " + result.text}
	case result.outcome == done:
		return body{"type": r.Type + "_ok"}
	case result.outcome == missing:
		return failure(keyDoesNotExist, result.text)
	case result.outcome == mismatch:
		return failure(preconditionFailed, result.text)
	case result.outcome == perhapsMissing:
		return failure(unreadable, result.text)
	case result.hadNoEffect():
		return failure(unavailable, result.text)
	}
	return failure(indefinite, result.text)
}

func main() {
	log.SetFlags(0)
	for _, argument := range os.Args[1:] {
		name, value, _ := strings.Cut(argument, "=")
		table[name] = append(table[name], value)
	}
	cluster := newCluster()
	var output sync.Mutex
	for input := json.NewDecoder(bufio.NewReader(os.Stdin)); input.More(); {
		var message struct {
			Src, Dest string
			Body      request
		}
		if err := input.Decode(&message); err != nil {
			log.Fatal(err)
		}
		go func() {
			reply := cluster.handle(message.Body)
			reply["in_reply_to"] = message.Body.ID
			output.Lock()
			defer output.Unlock()
			json.NewEncoder(os.Stdout).Encode(body{"src": message.Dest, "dest": message.Src, "body": reply})
		}()
	}
}
