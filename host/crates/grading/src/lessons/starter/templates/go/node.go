// Maelstrom's protocol: one JSON message per line on standard input and output.
// You do not need to change this file.

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"
)

// DefaultTimeout is how long SyncRPC waits if its context has no deadline.
const DefaultTimeout = time.Second

// Maelstrom's error codes. After Timeout or Crash, the request may or may not have taken effect.
const (
	Timeout                = 0
	NotSupported           = 10
	TemporarilyUnavailable = 11
	MalformedRequest       = 12
	Crash                  = 13
	KeyDoesNotExist        = 20
	PreconditionFailed     = 22
	TxnConflict            = 30
)

// RPCError is an error reply. Return one from a handler to choose the code.
type RPCError struct {
	Code int
	Text string
}

func (e *RPCError) Error() string { return fmt.Sprintf("error %d: %s", e.Code, e.Text) }

// ErrorCode returns the code of an RPCError, and -1 for nil or any other error.
func ErrorCode(err error) int {
	var rpcError *RPCError
	if errors.As(err, &rpcError) {
		return rpcError.Code
	}
	return -1
}

// Message is a request or a reply.
type Message struct {
	Src  string          `json:"src"`
	Dest string          `json:"dest"`
	Body json.RawMessage `json:"body"`

	header header
}

// header has the fields that any body can have.
type header struct {
	Type      string `json:"type"`
	MsgID     *int   `json:"msg_id"`
	InReplyTo *int   `json:"in_reply_to"`
}

// Decode parses the message's body into the value that v points to.
func (m Message) Decode(v any) error { return json.Unmarshal(m.Body, v) }

// HandlerFunc handles one message. An error that it returns is logged and sent as the reply.
type HandlerFunc func(msg Message) error

// Node is this process's member of the cluster. Handlers may call its methods concurrently.
type Node struct {
	id       string
	nodeIDs  []string
	started  chan struct{} // closed once id and nodeIDs are set
	handlers map[string]HandlerFunc

	mu      sync.Mutex // guards standard output and the fields below
	lastID  int
	pending map[int]chan Message
}

// NewNode returns a node without handlers.
func NewNode() *Node {
	return &Node{
		started:  make(chan struct{}),
		handlers: map[string]HandlerFunc{},
		pending:  map[int]chan Message{},
	}
}

// Handle sets the handler for a message type. Call it before Run.
func (n *Node) Handle(typ string, handler HandlerFunc) { n.handlers[typ] = handler }

// ID returns this node's name. It is known in handlers and in Background functions, but not in main.
func (n *Node) ID() string { return n.id }

// NodeIDs returns the names of all nodes, in the same order on every node.
func (n *Node) NodeIDs() []string { return append([]string(nil), n.nodeIDs...) }

// Peers returns the names of all other nodes.
func (n *Node) Peers() []string {
	var peers []string
	for _, id := range n.nodeIDs {
		if id != n.id {
			peers = append(peers, id)
		}
	}
	return peers
}

// Background runs a function in a goroutine, as soon as the node knows its name.
func (n *Node) Background(fn func()) {
	go func() {
		<-n.started
		fn()
	}()
}

// Send sends a message that gets no reply. The body is a map or a struct with a "type".
// A nil error does not mean that the message has arrived.
func (n *Node) Send(dest string, body any) error { return n.write(dest, body, "", 0) }

// Reply replies to a request. It does nothing if the sender used Send.
func (n *Node) Reply(request Message, body any) error {
	if request.header.MsgID == nil {
		return nil
	}
	return n.write(request.Src, body, "in_reply_to", *request.header.MsgID)
}

// SyncRPC sends a request and waits for its reply, until the context's deadline or for DefaultTimeout.
// An error reply is returned as an *RPCError, and so is a timeout.
func (n *Node) SyncRPC(ctx context.Context, dest string, body any) (Message, error) {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, DefaultTimeout)
		defer cancel()
	}
	replies := make(chan Message, 1)
	n.mu.Lock()
	n.lastID++
	id := n.lastID
	n.pending[id] = replies
	n.mu.Unlock()
	defer n.takePending(id)

	if err := n.write(dest, body, "msg_id", id); err != nil {
		return Message{}, err
	}
	select {
	case <-ctx.Done():
		return Message{}, &RPCError{Timeout, "no reply from " + dest}
	case reply := <-replies:
		if reply.header.Type != "error" {
			return reply, nil
		}
		failure := &RPCError{}
		if err := reply.Decode(failure); err != nil {
			return reply, err
		}
		return reply, failure
	}
}

// Run handles messages, each in its own goroutine, until standard input ends and the handlers have returned.
func (n *Node) Run() error {
	var running sync.WaitGroup
	input := json.NewDecoder(os.Stdin)
	for {
		var msg Message
		if err := input.Decode(&msg); err == io.EOF {
			running.Wait()
			return nil
		} else if err != nil {
			return err
		}
		if err := msg.Decode(&msg.header); err != nil {
			return err
		}
		switch {
		case msg.header.InReplyTo != nil:
			// A reply that comes after its timeout is dropped.
			if replies := n.takePending(*msg.header.InReplyTo); replies != nil {
				replies <- msg
			}
		case msg.header.Type == "init":
			if err := n.start(msg); err != nil {
				return err
			}
		default:
			running.Add(1)
			go func() {
				defer running.Done()
				n.dispatch(msg)
			}()
		}
	}
}

func (n *Node) start(msg Message) error {
	var body struct {
		NodeID  string   `json:"node_id"`
		NodeIDs []string `json:"node_ids"`
	}
	if err := msg.Decode(&body); err != nil {
		return err
	}
	n.id, n.nodeIDs = body.NodeID, body.NodeIDs
	if handler := n.handlers["init"]; handler != nil {
		if err := handler(msg); err != nil {
			return err
		}
	}
	defer close(n.started)
	return n.Reply(msg, map[string]any{"type": "init_ok"})
}

func (n *Node) dispatch(msg Message) {
	var err error
	if handler := n.handlers[msg.header.Type]; handler != nil {
		err = handler(msg)
	} else {
		err = &RPCError{NotSupported, "no handler for " + msg.header.Type}
	}
	if err == nil {
		return
	}
	log.Printf("%s from %s failed: %v", msg.header.Type, msg.Src, err)
	failure := &RPCError{Crash, err.Error()}
	errors.As(err, &failure)
	if err := n.Reply(msg, map[string]any{"type": "error", "code": failure.Code, "text": failure.Text}); err != nil {
		log.Print(err)
	}
}

func (n *Node) takePending(id int) chan Message {
	n.mu.Lock()
	defer n.mu.Unlock()
	replies := n.pending[id]
	delete(n.pending, id)
	return replies
}

// write prints one message. Unless idName is empty, it sets that field of the body to id.
func (n *Node) write(dest string, body any, idName string, id int) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	if text[0] != '{' || !bytes.Contains(text, []byte(`"type":`)) {
		return fmt.Errorf(`a body must be an object with a "type", but got %s`, text)
	}
	if idName != "" {
		text = withID(text, idName, id)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	_, err = os.Stdout.Write(slices.Concat([]byte(`{"src":`+strconv.Quote(n.id)+`,"dest":`+strconv.Quote(dest)+`,"body":`), text, []byte("}\n")))
	return err
}

// withID sets a field of a JSON object. It parses the object only if that may have the field, as a forwarded body does.
func withID(object []byte, name string, id int) []byte {
	key, value := `"`+name+`":`, strconv.Itoa(id)
	var fields map[string]json.RawMessage
	if !bytes.Contains(object, []byte(key)) || json.Unmarshal(object, &fields) != nil {
		return append(object[:len(object)-1], ","+key+value+"}"...)
	}
	fields[name] = json.RawMessage(value)
	object, _ = json.Marshal(fields) // It has just been parsed.
	return object
}
