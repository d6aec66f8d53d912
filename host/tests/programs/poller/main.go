// A node for unique-ids. At its third request, n0 starts to poll n1 over TCP without a pause. It refuses clients until the
// duration in its argument has passed.
package main

import (
	"encoding/json"
	"io"
	"log"
	"math/rand"
	"net"
	"os"
	"time"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func poll(until time.Time) {
	connection := must(net.Dial("tcp", "n1:7000"))
	for buffer := []byte{0}; time.Now().Before(until); buffer[0]++ {
		must(connection.Write(buffer))
		must(connection.Read(buffer))
	}
}

func main() {
	listener := must(net.Listen("tcp", ":7000"))
	go func() {
		connection := must(listener.Accept())
		must(io.Copy(connection, connection))
	}()
	var message struct {
		Src, Dest string
		Body      struct {
			Type string
			ID   int `json:"msg_id"`
		}
	}
	var until time.Time
	for input, requests := json.NewDecoder(os.Stdin), 0; input.Decode(&message) == nil; requests++ {
		if message.Dest == "n0" && requests == 3 {
			until = time.Now().Add(must(time.ParseDuration(os.Args[1])))
			go poll(until)
		}
		body := map[string]any{"type": "generate_ok", "id": rand.Int63()}
		if message.Body.Type == "init" {
			body = map[string]any{"type": "init_ok"}
		} else if time.Now().Before(until) {
			body = map[string]any{"type": "error", "code": 11}
		}
		body["in_reply_to"] = message.Body.ID
		json.NewEncoder(os.Stdout).Encode(map[string]any{"src": message.Dest, "dest": message.Src, "body": body})
	}
}
