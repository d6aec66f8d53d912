// A broadcast that forwards each new value to the next node, and waits for the reply. The argument selects a mistake.
package main

import (
	"bufio"
	"encoding/json"
	"os"
	"slices"
	"sync"
	"time"
)

type object = map[string]any

type message struct {
	Src, Dest string
	Body      struct {
		Type    string
		ID      int      `json:"msg_id"`
		ReplyTo int      `json:"in_reply_to"`
		Nodes   []string `json:"node_ids"`
		Message int
	}
}

var (
	mode    = os.Args[1]
	state   sync.Mutex
	values  = []int{}
	next    string
	replies sync.Map
)

func send(from, to string, body object) {
	json.NewEncoder(os.Stdout).Encode(object{"src": from, "dest": to, "body": body})
}

func forward(m message) {
	reply, id := make(chan bool), m.Body.Message+1
	replies.Store(id, reply)
	send(m.Dest, next, object{"type": "broadcast", "message": m.Body.Message, "msg_id": id})
	<-reply // the call
}

func snapshot() []int {
	state.Lock() // the inner lock
	defer state.Unlock()
	return slices.Clone(values)
}

func add(m message) bool {
	state.Lock() // the outer lock
	defer state.Unlock()
	if slices.Contains(values, m.Body.Message) {
		return false
	}
	values = append(values, m.Body.Message)
	switch mode {
	case "holds-lock":
		forward(m)
	case "locks-twice":
		snapshot() // the nested call
	case "sleeps":
		// These timers expire less than a microsecond apart.
		for i := 0; i < 8; i++ {
			go time.Sleep(10 * time.Millisecond)
		}
	}
	return true
}

func handle(m message) {
	answer := object{"type": m.Body.Type + "_ok", "in_reply_to": m.Body.ID}
	switch m.Body.Type {
	case "init":
		next = m.Body.Nodes[(slices.Index(m.Body.Nodes, m.Dest)+1)%len(m.Body.Nodes)]
	case "topology":
		if mode == "never-starts" {
			<-make(chan bool)
		}
	case "read":
		answer["messages"] = snapshot()
	case "broadcast":
		if add(m) && mode == "correct" {
			forward(m)
		}
	case "broadcast_ok":
		reply, _ := replies.Load(m.Body.ReplyTo)
		close(reply.(chan bool))
		return
	}
	send(m.Dest, m.Src, answer)
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var m message
		json.Unmarshal(lines.Bytes(), &m)
		go handle(m)
	}
}
