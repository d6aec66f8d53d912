// Runs nettest.TestConn on the first node: over loopback, with TLS, and through a relay on the second node. An echo gets a reply
// only after all of them have passed.
package main

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"golang.org/x/net/nettest"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func relay(listener net.Listener) {
	forward := func(to, from net.Conn) {
		io.Copy(to, from)
		to.Close()
	}
	for {
		one, other := must(listener.Accept()), must(net.Dial("tcp", "n0:7000"))
		go forward(one, other)
		go forward(other, one)
	}
}

func testConnections(t *testing.T, listener net.Listener) {
	for _, address := range []string{"localhost:7000", "[::1]:7000", "n1:7000"} {
		t.Run(address, func(t *testing.T) {
			nettest.TestConn(t, func() (net.Conn, net.Conn, func(), error) {
				one, other := must(net.Dial("tcp", address)), must(listener.Accept())
				return one, other, func() { one.Close(); other.Close() }, nil
			})
		})
	}
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Listener, server.EnableHTTP2 = listener, true
	server.StartTLS()
	transport := server.Client().Transport.(*http.Transport)
	transport.TLSClientConfig.ServerName, transport.TLSClientConfig.MinVersion = "example.com", tls.VersionTLS13
	if response := must(server.Client().Get("https://n1:7000/")); response.StatusCode != 404 || response.ProtoMajor != 2 {
		t.Error(response)
	}
}

func main() {
	output := json.NewEncoder(os.Stdout)
	os.Stdout = os.Stderr
	listener := must(net.Listen("tcp", ":7000"))
	test := func(t *testing.T) {
		isTested := must(os.Hostname()) != "n0"
		if isTested {
			go relay(listener)
		}
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			var message struct {
				Src, Dest string
				Body      map[string]any
			}
			json.Unmarshal(lines.Bytes(), &message)
			if message.Body["type"] == "echo" && !isTested {
				if isTested = t.Run("connections", func(t *testing.T) { testConnections(t, listener) }); !isTested {
					return
				}
				log.Print("all connections passed")
			}
			message.Body["type"], message.Body["in_reply_to"] = message.Body["type"].(string)+"_ok", message.Body["msg_id"]
			output.Encode(map[string]any{"src": message.Dest, "dest": message.Src, "body": message.Body})
		}
	}
	matches := func(string, string) (bool, error) { return true, nil }
	testing.Main(matches, []testing.InternalTest{{Name: "Sockets", F: test}}, nil, nil)
}
