// The unique-ids client of the counter. It keeps one connection, and dials again after an error.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"os"
	"time"
)

type body = map[string]any

var connection net.Conn

func next(server string) (id string, err error) {
	if connection == nil {
		if connection, err = net.DialTimeout("tcp", server+":7000", time.Second); err != nil {
			return "", err
		}
	}
	connection.SetDeadline(time.Now().Add(time.Second))
	fmt.Fprintln(connection, "NEXT")
	if id, err = bufio.NewReader(connection).ReadString('\n'); err != nil {
		connection.Close()
		connection = nil
	}
	return id, err
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var message struct {
			Src, Dest string
			Body      body
		}
		json.Unmarshal(lines.Bytes(), &message)
		id, err := next(message.Dest)
		for ; err != nil && message.Body["type"] == "init"; _, err = next(message.Dest) {
			time.Sleep(time.Second)
		}
		reply := body{"type": fmt.Sprint(message.Body["type"], "_ok"), "id": id}
		if err != nil && os.Getenv("DESIGN") == "fragile-client" {
			log.Fatal(err)
		} else if err != nil {
			log.Print(err)
			reply = body{"type": "error", "code": 13, "text": err.Error()}
		}
		reply["in_reply_to"] = message.Body["msg_id"]
		json.NewEncoder(os.Stdout).Encode(body{"src": message.Dest, "dest": message.Src, "body": reply})
	}
}
