// The unique-ids client of the server beside it. It follows redirects. CLIENT selects a way to go wrong.
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"strings"
	"time"
)

type body = map[string]any

var design = os.Getenv("CLIENT")

func next(server string) (string, error) {
	if design == "localhost" {
		server = "localhost"
	}
	connection, err := net.DialTimeout("tcp", server+":7000", time.Second)
	if err != nil {
		return "", err
	}
	defer connection.Close()
	connection.SetDeadline(time.Now().Add(time.Second))
	fmt.Fprintln(connection, "NEXT")
	line, err := bufio.NewReader(connection).ReadString('\n')
	if leader, isMoved := strings.CutPrefix(line, "MOVED "); isMoved {
		return next(strings.TrimSpace(leader))
	} else if err == nil && !strings.HasPrefix(line, "ID ") {
		err = errors.New("unexpected reply")
	}
	return line, err
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var message struct {
			Src, Dest string
			Body      body
		}
		json.Unmarshal(lines.Bytes(), &message)
		isInit := message.Body["type"] == "init"
		id, err := next(message.Dest)
		for ; err != nil && isInit && design != "eager"; _, err = next(message.Dest) {
			log.Print(err)
			time.Sleep(5 * time.Second)
		}
		reply := body{"type": fmt.Sprint(message.Body["type"], "_ok"), "id": id}
		if err != nil && !isInit {
			reply = body{"type": "error", "code": 13, "text": err.Error()}
		}
		if design != "no-in-reply-to" {
			reply["in_reply_to"] = message.Body["msg_id"]
		}
		json.NewEncoder(os.Stdout).Encode(body{"src": message.Dest, "dest": message.Src, "body": reply})
	}
}
