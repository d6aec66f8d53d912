// An echo node for two nodes, in which n1 has a connection to n0. DESIGN selects what it does besides replying.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

var design = os.Getenv("DESIGN")

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// receive reads frames of one size. The design "one-read" takes each read for a frame.
func receive(connection net.Conn, size int) {
	for buffer := make([]byte, 4*size); ; {
		var length int
		var err error
		if design == "one-read" {
			length, err = connection.Read(buffer)
		} else {
			length, err = io.ReadFull(connection, buffer[:size])
		}
		if err != nil {
			return
		}
		if length < size {
			log.Fatal("a read was short")
		} else if length > size {
			log.Fatal("frames shared a read")
		}
	}
}

// watch logs how the connection ends, and how the next dial does.
func watch(connection net.Conn) {
	start := time.Now()
	_, err := connection.Read(make([]byte, 1))
	log.Printf("after %v: %v", time.Since(start).Round(time.Second), err.(*net.OpError).Err)
	start = time.Now()
	if _, err = net.Dial("tcp", "n0:7000"); err != nil {
		log.Printf("after %v: %v", time.Since(start).Round(time.Second), err)
	}
}

func dial() net.Conn {
	var dialer net.Dialer
	switch design {
	case "quick-keepalive":
		dialer.KeepAliveConfig = net.KeepAliveConfig{Enable: true, Idle: 2 * time.Second, Interval: time.Second, Count: 3}
	case "no-keepalive":
		dialer.KeepAlive = -1
	}
	time.Sleep(100 * time.Millisecond)
	return must(dialer.Dial("tcp", "n0:7000"))
}

func timeSync(occasion any) {
	file, start := must(os.Create("/data")), time.Now()
	defer file.Close()
	must(0, file.Sync())
	log.Printf("%v: synced in %v", occasion, time.Since(start).Truncate(10*time.Millisecond))
}

// useStub meets the error of a package that has a stub for WASI.
func useStub() {
	switch design {
	case "fatal-stub":
		log.Fatal("cannot open the store: ", syscall.ENOSYS)
	case "silent-stub":
		_ = fmt.Errorf("cannot open the store: %w", syscall.ENOTSUP)
		os.Exit(1)
	case "mapping-stub":
		log.Print("while mmapping: ", syscall.ENOSYS)
	case "harmless-stub":
		log.Print("cannot raise the file limit: ", syscall.ENOSYS)
	default:
		return
	}
	time.AfterFunc(2*time.Second, func() { log.Fatal("a bug") })
}

func main() {
	useStub()
	size, _ := strconv.Atoi(os.Getenv("SIZE"))
	var connection net.Conn
	if must(os.Hostname()) == "n1" {
		connection = dial()
		go watch(connection)
	} else {
		listener := must(net.Listen("tcp", ":7000"))
		go func() {
			for {
				go receive(must(listener.Accept()), max(size, 1))
			}
		}()
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var message struct {
			Src, Dest string
			Body      map[string]any
		}
		must(0, json.Unmarshal(lines.Bytes(), &message))
		kind := message.Body["type"]
		if design == "sync" {
			timeSync(kind)
		}
		if connection != nil && size > 0 {
			frame := fmt.Sprint(message.Body["msg_id"], strings.Repeat(" ", size))
			must(io.WriteString(connection, frame[:size]))
		}
		message.Body["type"], message.Body["in_reply_to"] = fmt.Sprint(kind, "_ok"), message.Body["msg_id"]
		must(0, json.NewEncoder(os.Stdout).Encode(map[string]any{"src": message.Dest, "dest": message.Src, "body": message.Body}))
	}
}
