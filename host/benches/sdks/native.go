// A plain echo node in Go, with structs and one goroutine.
package main

import (
	"encoding/json"
	"os"
)

type message struct {
	Src  string `json:"src"`
	Dest string `json:"dest"`
	Body struct {
		Type      string          `json:"type"`
		MsgID     int             `json:"msg_id,omitempty"`
		InReplyTo int             `json:"in_reply_to,omitempty"`
		Echo      json.RawMessage `json:"echo,omitempty"`
	} `json:"body"`
}

func main() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var m message
		if input.Decode(&m) != nil {
			return
		}
		m.Src, m.Dest = m.Dest, m.Src
		m.Body.Type, m.Body.InReplyTo, m.Body.MsgID = m.Body.Type+"_ok", m.Body.MsgID, 0
		if output.Encode(m) != nil {
			return
		}
	}
}
