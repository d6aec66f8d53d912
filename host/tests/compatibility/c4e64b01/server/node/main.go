// A unique-ids server or, without arguments, its client. One package has both roles, so that it is compiled once.
//
// The server issues IDs over TCP, and announces each one to its peers over UDP. An ID has the server's configuration,
// a count kept on disk, and the number of announcements received.
package main

import (
	"bufio"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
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

func server() {
	peers := os.Getenv("PEERS")
	configuration := string(must(os.ReadFile("/etc/name"))) + " " + strings.Join(os.Args[1:], " ") + " " + peers
	counter := must(os.OpenFile("/count", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600))
	announcements := must(net.ListenPacket("udp", ":7001"))
	var received atomic.Int64
	go func() {
		for {
			_, _, err := announcements.ReadFrom(make([]byte, 8))
			received.Add(must(int64(1), err))
		}
	}()
	for listener := must(net.Listen("tcp", ":7000")); ; {
		connection := must(listener.Accept())
		go func() {
			defer connection.Close()
			for lines := bufio.NewScanner(connection); lines.Scan(); {
				must(counter.WriteString("x"))
				count := strconv.FormatInt(must(counter.Stat()).Size(), 10)
				must(0, counter.Sync())
				for _, peer := range strings.Split(peers, ",") {
					must(announcements.WriteTo([]byte("ISSUED\n"), must(net.ResolveUDPAddr("udp", peer))))
				}
				connection.Write([]byte(configuration + " " + count + " " + strconv.FormatInt(received.Load(), 10) + "\n"))
			}
		}()
	}
}

func client() {
	const timeout = 200 * time.Millisecond
	var connection net.Conn
	next := func(node string) (id string, err error) {
		if connection == nil {
			if connection, err = net.DialTimeout("tcp", node+":7000", timeout); err != nil {
				return "", err
			}
		}
		connection.SetDeadline(time.Now().Add(timeout))
		connection.Write([]byte("NEXT\n"))
		if id, err = bufio.NewReader(connection).ReadString('\n'); err != nil {
			connection.Close()
			connection = nil
		}
		return strings.TrimSpace(id), err
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		line := lines.Text()
		node, body := field(line, "dest"), `"type":"error","code":13`
		if field(line, "type") == "init" {
			body = `"type":"init_ok"`
		} else if id, err := next(node); err == nil {
			body = `"type":"generate_ok","id":"` + id + `"`
		}
		body += `,"in_reply_to":` + field(line, "msg_id")
		must(os.Stdout.WriteString(`{"src":"` + node + `","dest":"` + field(line, "src") + `","body":{` + body + "}}\n"))
	}
}

func main() {
	if len(os.Args) > 1 {
		server()
	} else {
		client()
	}
}
