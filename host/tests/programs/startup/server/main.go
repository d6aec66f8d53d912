// A server that hands out IDs over a text protocol. Only n0 does so, and the others redirect to it. MISTAKE selects a way to fail.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"log"
	"net"
	"os"
	"sync/atomic"
	"time"
)

var (
	mistake = os.Getenv("MISTAKE")
	number  = os.Getenv("NUMBER")
	count   atomic.Int64
)

func answer() string {
	switch {
	case mistake == "deaf", mistake == "half-deaf" && count.Add(1)%2 == 0, mistake == "deaf-at-first" && count.Add(1) <= 2:
		time.Sleep(time.Hour)
	case mistake == "polls":
		for {
			time.Sleep(20 * time.Microsecond)
		}
	case mistake == "refuses", mistake == "half-deaf", mistake == "deaf-at-first":
		return "ERR no leader \x1b[2J"
	case number != "1":
		return "MOVED n0"
	case mistake == "repeats":
		for line := 0; line < 20; line++ {
			log.Println("filler", line)
		}
		return "ID 1"
	}
	prefix, _ := os.ReadFile("/prefix")
	return fmt.Sprint(string(prefix), " ", count.Add(1))
}

func main() {
	flag.String("data", "", "the data directory")
	flag.Parse()
	log.Println("starting")
	address := ":7000"
	switch mistake {
	case "loopback":
		address = "127.0.0.1:7000"
	case "port":
		address = ":8080"
	case "idle":
		time.Sleep(time.Hour)
	case "slow":
		time.Sleep(20 * time.Second)
	case "sleeps":
		began := time.Now()
		for nap := 0; nap < 10; nap++ {
			time.Sleep(100 * time.Millisecond)
		}
		log.Println("slept for", time.Since(began).Round(100*time.Millisecond))
	case "peers":
		if number == "1" {
			peers, _ := net.Listen("tcp", "127.0.0.1:7001")
			go peers.Accept()
		} else if _, err := net.Dial("tcp", "n0:7001"); err != nil {
			log.Fatal(err)
		}
	case "localhost":
		address = "localhost:700" + number
		time.AfterFunc(time.Second, func() { net.Dial("tcp", "localhost:7002") })
	}
	listener, err := net.Listen("tcp", address)
	for err == nil {
		var connection net.Conn
		connection, err = listener.Accept()
		go func() {
			defer connection.Close()
			if bufio.NewScanner(connection).Scan() && mistake != "hangs-up" {
				fmt.Fprintln(connection, answer())
			}
		}()
	}
	log.Fatal(err)
}
