// A server that hands out IDs over a text protocol, and keeps its counter in a file. DESIGN selects how.
package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"os"
	"strings"
	"sync"
	"time"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	design := os.Getenv("DESIGN")
	greeting, err := os.ReadFile("/etc/counter/greeting")
	check(err)
	name, _ := os.Hostname()
	fmt.Println(name, os.Args[1:], strings.TrimSpace(string(greeting)))
	log.Print("greeted")
	if design == "needs-internet" {
		_, err := net.LookupHost("license.invalid")
		check(err)
	}

	// The file holds the count twice, so that damage shows.
	var count, second int
	stored, err := os.ReadFile("/count")
	if os.IsNotExist(err) {
		// Maelstrom allows a node only 10 s.
		time.Sleep(25 * time.Second)
	} else if _, err := fmt.Sscanf(string(stored), "%09d %09d.", &count, &second); design == "checks" && (err != nil || count != second) {
		log.Fatal("the file is damaged")
	}
	file, err := os.OpenFile("/count", os.O_RDWR|os.O_CREATE, 0o644)
	check(err)
	var mutex sync.Mutex
	next := func() int {
		mutex.Lock()
		defer mutex.Unlock()
		count++
		_, err := file.WriteAt(fmt.Appendf(nil, "%09d %09d.", count, count), 0)
		check(err)
		if design != "no-sync" || count == 1 {
			check(file.Sync())
		}
		return count
	}
	next()

	listener, err := net.Listen("tcp", ":7000")
	check(err)
	for {
		connection, err := listener.Accept()
		check(err)
		go func() {
			defer connection.Close()
			for lines := bufio.NewScanner(connection); lines.Scan(); {
				fmt.Fprintf(connection, "ID %s-%d\n", name, next())
			}
		}()
	}
}
