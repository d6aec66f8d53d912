// The calls to the server. main.go lists the errors that they can return.

package main

import (
	"context"
	"log"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	// TODO: import the server's generated package as pb.
)

// TODO: the server's port for clients.
const port = "8080"

// connect waits for the connection, so that a failure here proves that no request was sent.
func connect(ctx context.Context, node string) (*grpc.ClientConn, error) {
	ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	plain := grpc.WithTransportCredentials(insecure.NewCredentials())
	return grpc.DialContext(ctx, node+":"+port, plain, grpc.WithBlock(), grpc.WithDisableRetry())
}

func read(ctx context.Context, server *grpc.ClientConn, key string) (string, error) {
	// TODO: for example,
	//   reply, err := pb.NewKVClient(server).Get(ctx, &pb.GetRequest{Key: key})
	//   if err == nil && !reply.Found {
	//   	return "", errMissing
	//   }
	//   return reply.GetValue(), err
	log.Fatal("fill in `read` in calls.go")
	return "", nil
}

func write(ctx context.Context, server *grpc.ClientConn, key, value string) error {
	// TODO: return nil only for a success, and errRefused only if the server cannot have proposed the command. For example,
	//   reply, err := pb.NewKVClient(server).Put(ctx, &pb.PutRequest{Key: key, Value: value})
	//   if err == nil && !reply.Success {
	//   	return errors.New(reply.Error)
	//   }
	//   return err
	log.Fatal("fill in `write` in calls.go")
	return nil
}

// TODO: if the server has compare-and-set, return nil, errMismatch or errMissing.
func cas(ctx context.Context, server *grpc.ClientConn, key, from, to string) error {
	return errNotSupported
}
