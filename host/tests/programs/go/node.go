package main

import (
	"bufio"
	"context"
	"encoding/json"
	"log"
	"os"
	"sync"
)

// body holds the fields of every message that these programs use.
type body struct {
	Type      string          `json:"type"`
	MsgID     int             `json:"msg_id,omitempty"`
	InReplyTo int             `json:"in_reply_to,omitempty"`
	NodeID    string          `json:"node_id,omitempty"`
	NodeIDs   []string        `json:"node_ids,omitempty"`
	Echo      json.RawMessage `json:"echo,omitempty"`
	ID        any             `json:"id,omitempty"`
	Message   *int            `json:"message,omitempty"`
	Messages  *[]int          `json:"messages,omitempty"`
	Delta     int             `json:"delta,omitempty"`
	Value     *int            `json:"value,omitempty"`
}

type message struct {
	Src  string `json:"src"`
	Dest string `json:"dest"`
	Body body   `json:"body"`
}

// node is shaped like the libraries that Maelstrom solutions use: it logs each message and handles it in a goroutine.
type node struct {
	mutex    sync.Mutex
	id       string
	peers    []string
	lastID   int
	waiting  map[int]chan body
	handlers map[string]func(message) body
}

func newNode() *node {
	return &node{waiting: map[int]chan body{}, handlers: map[string]func(message) body{}}
}

func (n *node) send(dest string, content body) {
	line, err := json.Marshal(message{n.id, dest, content})
	if err != nil {
		log.Fatal(err)
	}
	n.mutex.Lock()
	defer n.mutex.Unlock()
	log.Printf("sent %s", line)
	os.Stdout.Write(line)
	os.Stdout.Write([]byte{'\n'})
}

// call sends a request and waits for the reply.
func (n *node) call(ctx context.Context, dest string, request body) error {
	reply := make(chan body, 1)
	n.mutex.Lock()
	n.lastID++
	request.MsgID = n.lastID
	n.waiting[request.MsgID] = reply
	n.mutex.Unlock()
	n.send(dest, request)
	select {
	case <-reply:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (n *node) run() {
	var handlers sync.WaitGroup
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var received message
		if err := json.Unmarshal(lines.Bytes(), &received); err != nil {
			log.Fatal(err)
		}
		log.Printf("received %s", lines.Bytes())
		if received.Body.Type == "init" {
			n.init(received.Body)
		}
		handlers.Add(1)
		go func() {
			defer handlers.Done()
			n.dispatch(received)
		}()
	}
	handlers.Wait()
}

func (n *node) init(request body) {
	n.id = request.NodeID
	for _, id := range request.NodeIDs {
		if id != n.id {
			n.peers = append(n.peers, id)
		}
	}
}

func (n *node) dispatch(received message) {
	if id := received.Body.InReplyTo; id != 0 {
		n.mutex.Lock()
		defer n.mutex.Unlock()
		if reply := n.waiting[id]; reply != nil {
			delete(n.waiting, id)
			reply <- received.Body
		}
		return
	}
	var reply body
	if handler := n.handlers[received.Body.Type]; handler != nil {
		reply = handler(received)
	}
	reply.Type, reply.InReplyTo = received.Body.Type+"_ok", received.Body.MsgID
	n.send(received.Src, reply)
}
