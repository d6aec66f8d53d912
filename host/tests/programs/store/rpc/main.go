// A store with the names that the skeleton for net/rpc assumes. Only n0 serves. Usage: rpc -id NODE ...
package main

import (
	"errors"
	"log"
	"net"
	"net/rpc"
	"os"
	"sync"
)

type Args struct{ Key, Value string }
type Reply struct{ Value, Err string }
type KV struct{ values sync.Map }

func (kv *KV) Get(args Args, reply *Reply) error {
	if os.Args[2] != "n0" {
		return errors.New("not the leader")
	}
	reply.Err = "ErrNoKey"
	if value, exists := kv.values.Load(args.Key); exists {
		*reply = Reply{value.(string), "OK"}
	}
	return nil
}

func (kv *KV) Put(args Args, reply *Reply) error {
	if os.Args[2] != "n0" {
		return errors.New("not the leader")
	}
	kv.values.Store(args.Key, args.Value)
	reply.Err = "OK"
	return nil
}

func main() {
	if os.Getenv("DESIGN") == "localhost" {
		if _, err := net.Dial("tcp", "localhost:8081"); err != nil {
			log.Fatal(err)
		}
	}
	rpc.Register(&KV{})
	listener, _ := net.Listen("tcp", ":8080")
	rpc.Accept(listener)
}
