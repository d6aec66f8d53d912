package glomers

// This file follows Maelstrom's Go library where the host's interface does not, and warns about the differences that remain.

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
)

// Init sets the names of this node and of all nodes. It is for unit tests: the host sets both when the node starts.
func (n *Node) Init(id string, nodeIDs []string) { n.id, n.nodeIDs = id, nodeIDs }

// replyToSend passes the reply to a peer's Send to that peer's handler for the reply's type.
//
// The library always sends it, and the peer exits if it has no such handler. Plugins may rely on such a reply being dropped,
// and likewise on a reply of the request's own type, which the two nodes would exchange for ever.
func (n *Node) replyToSend(req Message, body string) {
	if !slices.Contains(n.nodeIDs, req.Src) {
		return
	}
	switch typ, _ := typeOf([]byte(body)); {
	case typ == req.Type():
		warnOnce(fmt.Sprintf("dropped the reply %q to a Send of the same type; to deliver it, use Send", typ))
	case n.handlers[typ] == nil:
		warnOnce(fmt.Sprintf("dropped the reply %q to a Send; to receive it, add a handler for that type, or use RPC", typ))
	default:
		contractSend(req.Src, body)
	}
}

// checkSentBody warns about a reply that is built by hand.
func checkSentBody(body string) {
	if !strings.Contains(body, `"in_reply_to":`) {
		return
	}
	var fields MessageBody
	if json.Unmarshal([]byte(body), &fields) == nil && fields.InReplyTo != 0 {
		warnOnce(fmt.Sprintf("the host removes in_reply_to from the %q that was given to Send; use Reply", fields.Type))
	}
}

// warnings holds those that have been logged. Their texts can depend on messages, so their number is limited.
var warnings []string

const maxWarnings = 32

func warnOnce(text string) {
	if len(warnings) < maxWarnings && !slices.Contains(warnings, text) {
		warnings = append(warnings, text)
		slog.Warn(text)
	}
}
