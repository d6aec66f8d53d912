// A node for unique-ids that refuses requests until it knows of each peer whether it is up. A peer that is cut off takes 12 s to
// give up on. A crashed one refuses the connection at once, but with the argument "lease" the node waits 12 s for it too.
package main

import (
	"encoding/json"
	"log"
	"math/rand"
	"net"
	"os"
	"slices"
	"sync"
	"time"
)

const timeout = 12 * time.Second

// For each peer that does not answer, when that began.
var silentSince sync.Map

func isSettled(peer string) bool {
	connection, err := net.DialTimeout("tcp", peer+":7000", 300*time.Millisecond)
	if err == nil {
		connection.Close()
		silentSince.Delete(peer)
		return true
	}
	since, _ := silentSince.LoadOrStore(peer, time.Now())
	return time.Since(since.(time.Time)) > timeout || !os.IsTimeout(err) && !slices.Contains(os.Args, "lease")
}

func main() {
	listener, err := net.Listen("tcp", ":7000")
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		for connection, err := listener.Accept(); err == nil; connection, err = listener.Accept() {
			connection.Close()
		}
	}()
	var message struct {
		Src, Dest string
		Body      struct {
			Type  string
			ID    int      `json:"msg_id"`
			Nodes []string `json:"node_ids"`
		}
	}
	// Later messages leave the nodes of init in place.
	for input := json.NewDecoder(os.Stdin); input.Decode(&message) == nil; {
		body := map[string]any{"type": "init_ok"}
		if message.Body.Type != "init" {
			body = map[string]any{"type": "generate_ok", "id": rand.Int63()}
			if slices.ContainsFunc(message.Body.Nodes, func(peer string) bool { return !isSettled(peer) }) {
				body = map[string]any{"type": "error", "code": 11}
			}
		}
		body["in_reply_to"] = message.Body.ID
		json.NewEncoder(os.Stdout).Encode(map[string]any{"src": message.Dest, "dest": message.Src, "body": body})
	}
}
