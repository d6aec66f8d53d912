// A key-value server whose primary is n0, and its lin-kv client. They are one program, so that tests compile it only once.
//
// The environment selects the design:
//
//	LACKS      an operation that is answered with error 10
//	FOLLOWERS  "refuse" all requests, or "refuse-writes"; otherwise they forward them
//	CACHE      how long a follower keeps the result of a read
//	FORGETS    the primary loses its data once, after ten writes
//	LAGS       the primary applies a write only when the next one arrives
//	STOPS      a node that refuses everything after it has served ten requests
package main

import (
	"bufio"
	"encoding/json"
	"log"
	"net"
	"os"
	"sync"
	"time"
)

type body = map[string]any

func failure(code float64, text string) body {
	return body{"type": "error", "code": code, "text": text}
}

func call(node string, request body) (reply body) {
	connection, err := net.DialTimeout("tcp", node+":7000", 400*time.Millisecond)
	if err != nil {
		return failure(11, err.Error())
	}
	defer connection.Close()
	connection.SetDeadline(time.Now().Add(400 * time.Millisecond))
	json.NewEncoder(connection).Encode(request)
	if err := json.NewDecoder(connection).Decode(&reply); err != nil {
		return failure(13, err.Error())
	}
	return reply
}

type cached struct {
	reply   body
	expires time.Time
}

type server struct {
	sync.Mutex
	node             string
	values           map[any]any
	cache            map[any]cached
	pending          body
	requests, writes int
}

func (s *server) handle(request body) body {
	s.Lock()
	defer s.Unlock()
	followers := os.Getenv("FOLLOWERS")
	switch {
	case request["type"] == "init":
		return body{"type": "init_ok"}
	case request["type"] == os.Getenv("LACKS"):
		return failure(10, "no such operation")
	case s.node != "n0" && (followers == "refuse" || followers == "refuse-writes" && request["type"] != "read"):
		return failure(11, "ask n0")
	}
	switch s.requests++; {
	case s.node == os.Getenv("STOPS") && s.requests > 10:
		return failure(11, "stopped")
	case s.node == "n0":
		return s.apply(request)
	case request["type"] != "read":
		return call("n0", request)
	}
	key := request["key"]
	if !time.Now().Before(s.cache[key].expires) {
		lifetime, _ := time.ParseDuration(os.Getenv("CACHE"))
		s.cache[key] = cached{call("n0", request), time.Now().Add(lifetime)}
	}
	return s.cache[key].reply
}

func (s *server) apply(request body) body {
	key := request["key"]
	old, exists := s.values[key]
	switch {
	case request["type"] == "write" && os.Getenv("LAGS") != "":
		if s.pending != nil {
			s.values[s.pending["key"]] = s.pending["value"]
		}
		s.pending = request
		return body{"type": "write_ok"}
	case request["type"] == "write":
		s.values[key] = request["value"]
		if s.writes++; s.writes == 10 && os.Getenv("FORGETS") != "" {
			clear(s.values)
		}
		return body{"type": "write_ok"}
	case !exists:
		return failure(20, "no such key")
	case request["type"] == "read":
		return body{"type": "read_ok", "value": old}
	case old != request["from"]:
		return failure(22, "another value")
	}
	s.values[key] = request["to"]
	return body{"type": "cas_ok"}
}

func serve(node string) {
	s := server{node: node, values: map[any]any{}, cache: map[any]cached{}}
	listener, err := net.Listen("tcp", ":7000")
	for err == nil {
		var connection net.Conn
		if connection, err = listener.Accept(); err == nil {
			go func() {
				defer connection.Close()
				var request body
				if json.NewDecoder(connection).Decode(&request) == nil {
					json.NewEncoder(connection).Encode(s.handle(request))
				}
			}()
		}
	}
	log.Fatal(err)
}

func main() {
	if len(os.Args) > 1 {
		serve(os.Args[1])
	}
	var output sync.Mutex
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var message struct {
			Src, Dest string
			Body      body
		}
		json.Unmarshal(lines.Bytes(), &message)
		go func() {
			reply := call(message.Dest, message.Body)
			for message.Body["type"] == "init" && reply["type"] == "error" {
				time.Sleep(100 * time.Millisecond)
				reply = call(message.Dest, message.Body)
			}
			reply["in_reply_to"] = message.Body["msg_id"]
			output.Lock()
			defer output.Unlock()
			json.NewEncoder(os.Stdout).Encode(body{"src": message.Dest, "dest": message.Src, "body": reply})
		}()
	}
}
