// The calls to the server. main.go lists the errors that they can return.

package main

import (
	"context"
	"net"
	"net/rpc"
	"time"
)

// TODO: the server's port for clients.
const port = "8080"

func connect(ctx context.Context, node string) (*rpc.Client, error) {
	connection, err := net.DialTimeout("tcp", node+":"+port, 100*time.Millisecond)
	if err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	connection.SetDeadline(deadline)
	// TODO: if the server calls rpc.HandleHTTP, add the handshake:
	//   io.WriteString(connection, "CONNECT "+rpc.DefaultRPCPath+" HTTP/1.0\n\n")
	//   http.ReadResponse(bufio.NewReader(connection), &http.Request{Method: "CONNECT"})
	return rpc.NewClient(connection), nil
}

// TODO: use the server's names for the method and the fields. The types need not be the server's own.
func read(_ context.Context, server *rpc.Client, key string) (string, error) {
	var reply struct{ Value, Err string }
	if err := server.Call("KV.Get", struct{ Key string }{key}, &reply); err != nil {
		return "", err
	}
	return reply.Value, errorOf(reply.Err)
}

// TODO: the same for a write. If the server detects duplicates, give each call a new client ID, such as rand.Int63().
func write(_ context.Context, server *rpc.Client, key, value string) error {
	var reply struct{ Err string }
	if err := server.Call("KV.Put", struct{ Key, Value string }{key, value}, &reply); err != nil {
		return err
	}
	return errorOf(reply.Err)
}

// TODO: if the server has compare-and-set, return nil, errMismatch or errMissing.
func cas(_ context.Context, server *rpc.Client, key, from, to string) error {
	return errNotSupported
}

// TODO: use the server's texts. Return errRefused only if the server cannot have proposed the command.
func errorOf(text string) error {
	switch text {
	case "OK":
		return nil
	case "ErrNoKey":
		return errMissing
	}
	return rpc.ServerError("the server replied with the status \"" + text + "\"")
}
