package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
)

func routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /json", func(w http.ResponseWriter, r *http.Request) {
		var c command
		if r.Header.Get("Content-Type") != "application/json" || json.NewDecoder(r.Body).Decode(&c) != nil {
			http.Error(w, "not JSON", http.StatusBadRequest)
			return
		}
		text, _ := json.MarshalIndent(execute(c), "", "  ")
		// The flush makes the reply chunked.
		w.Write(text[:9])
		w.(http.Flusher).Flush()
		w.Write(text[9:])
	})
	mux.HandleFunc("POST /admit", func(w http.ResponseWriter, r *http.Request) {
		if isPrimary {
			client.Post("http://"+r.FormValue("node")+":8080/admit", "", nil)
		}
		isAdmitted = true
	})
	mux.HandleFunc("GET /kv/{key}", func(w http.ResponseWriter, r *http.Request) {
		answerHTTP(w, execute(command{Op: "get", Key: r.PathValue("key")}))
	})
	mux.HandleFunc("PUT /kv/{key}", func(w http.ResponseWriter, r *http.Request) {
		value, _ := io.ReadAll(r.Body)
		if design == "accepts" && len(r.PathValue("key")) < 5 && string(value) == "1" {
			w.WriteHeader(http.StatusAccepted)
			return
		}
		status := execute(command{Op: "set", ID: r.FormValue("id"), Key: r.PathValue("key"), Value: string(value)}).Status
		switch {
		case design == "redirects-late" && !isPrimary:
			http.Redirect(w, r, "http://"+members[0]+r.RequestURI, http.StatusTemporaryRedirect)
		case design == "hangs-up" && !isPrimary:
			panic(http.ErrAbortHandler)
		default:
			answerHTTP(w, result{Status: status})
		}
	})
	return mux
}

func answerHTTP(w http.ResponseWriter, r result) {
	switch {
	case r.Status == "ok":
		io.WriteString(w, r.Value)
	case design == "one-error" || r.Status == "unknown":
		http.Error(w, "internal error", http.StatusInternalServerError)
	case r.Status == "missing":
		http.Error(w, "no such key", http.StatusNotFound)
	default:
		http.Error(w, "not the leader", http.StatusServiceUnavailable)
	}
}

func serveLines(address string, answer func(io.Writer, *bufio.Reader)) {
	listener, _ := net.Listen("tcp", address)
	for {
		connection, _ := listener.Accept()
		go func() {
			defer connection.Close()
			input := bufio.NewReader(connection)
			answer(connection, input)
			io.Copy(io.Discard, input)
		}()
	}
}

func answerRESP(output io.Writer, input *bufio.Reader) {
	var count, length int
	fmt.Fscanf(input, "*%d\r\n", &count)
	words := make([]string, 4)
	for place := range count {
		fmt.Fscanf(input, "$%d\r\n", &length)
		word := make([]byte, length+2)
		io.ReadFull(input, word)
		words[place] = string(word[:length])
	}
	if count == 0 {
		return
	}
	c := command{Op: strings.ToLower(words[0]), Key: words[1], From: words[2], Value: words[count-1]}
	switch r := execute(c); {
	case r.Status == "refused":
		fmt.Fprintf(output, "-MOVED 0 %s\r\n", members[0])
	case r.Status == "unknown":
		io.WriteString(output, "-ERR timeout\r\n")
	case r.Status == "missing":
		io.WriteString(output, "$-1\r\n")
	case r.Status == "mismatch":
		io.WriteString(output, ":0\r\n")
	case c.Op == "cas":
		io.WriteString(output, ":1\r\n")
	case c.Op == "get":
		fmt.Fprintf(output, "$%d\r\n%s\r\n", len(r.Value), r.Value)
	default:
		io.WriteString(output, "+OK\r\n")
	}
}

// answerText speaks a protocol like memcached's, after a greeting.
func answerText(output io.Writer, input *bufio.Reader) {
	io.WriteString(output, "OK store 1.0\r\n")
	var c command
	var length int
	line, err := input.ReadString('\n')
	if err != nil {
		return
	}
	fmt.Sscan(line, &c.Op, &c.Key, &length)
	if c.Op == "set" {
		value := make([]byte, length)
		io.ReadFull(input, value)
		c.Value = string(value)
	}
	switch r := execute(c); {
	case r.Status == "missing":
		io.WriteString(output, "END\r\n")
	case r.Status != "ok":
		fmt.Fprintf(output, "ERROR %s\r\n", r.Status)
	case c.Op == "get":
		fmt.Fprintf(output, "VALUE %s %d\r\n", c.Key, len(r.Value))
		fmt.Fprintf(output, "%s\r\nEND\r\n", r.Value)
	default:
		io.WriteString(output, "STORED\r\n")
	}
}
