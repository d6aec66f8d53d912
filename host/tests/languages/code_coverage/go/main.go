// An echo node for coverage tests. A comment at the end of a line says what must be reported for it.
package main

import (
	"encoding/json"
	"os"

	"covered/log"
)

type message struct {
	Src  string         `json:"src"` // not counted
	Dest string         `json:"dest"`
	Body map[string]any `json:"body"`
}

func main() {
	var entries log.Log
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var request message
		if input.Decode(&request) != nil { // runs
			return // never runs
		} // not counted
		body := map[string]any{"in_reply_to": request.Body["msg_id"]}
		switch request.Body["type"] {
		case "init":
			body["type"] = "init_ok" // runs
		case "echo":
			body["type"], body["echo"] = "echo_ok", request.Body["echo"] // runs
		default:
			continue // never runs
		}
		if entries.Append() > 1 && os.Getenv("CRASH") != "" {
			panic("crash") // runs in a crash
		}
		_ = output.Encode(message{request.Dest, request.Src, body})
	}
}
