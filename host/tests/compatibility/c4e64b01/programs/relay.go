// A unique-ids node that asks its neighbour for each ID. An ID has an argument, a count kept on disk and the time.
//
// The simulator may delay a program at each lock, and the locks in fmt and encoding/json differ between Go versions.
// This program therefore uses neither.
package main

import (
	"bufio"
	"os"
	"strconv"
	"strings"
	"time"
)

// field returns the string or number under a key, at any depth.
func field(line, key string) string {
	_, rest, _ := strings.Cut(line, `"`+key+`":`)
	return strings.Trim(rest[:strings.IndexAny(rest, ",}")], `" `)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	counter := must(os.OpenFile("/home/count", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600))
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		line := lines.Text()
		node, src := field(line, "dest"), field(line, "src")
		send := func(dest, body string) {
			must(os.Stdout.WriteString(`{"src":"` + node + `","dest":"` + dest + `","body":{` + body + "}}\n"))
		}
		switch field(line, "type") {
		case "init":
			send(src, `"type":"init_ok","in_reply_to":`+field(line, "msg_id"))
		case "generate":
			neighbour := "n" + strconv.Itoa((int(node[1]-'0')+1)%3)
			send(neighbour, `"type":"take","client":"`+src+`","request":`+field(line, "msg_id"))
		case "take":
			must(counter.WriteString("x"))
			must(0, counter.Sync())
			count := strconv.FormatInt(must(counter.Stat()).Size(), 10)
			id := os.Args[1] + "-" + node + "-" + count + "-" + strconv.FormatInt(time.Now().UnixMilli(), 10)
			send(src, `"type":"taken","client":"`+field(line, "client")+`","request":`+field(line, "request")+`,"id":"`+id+`"`)
		default:
			send(field(line, "client"), `"type":"generate_ok","in_reply_to":`+field(line, "request")+`,"id":"`+field(line, "id")+`"`)
		}
	}
}
