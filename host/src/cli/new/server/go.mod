// Not copied: a client belongs to its server's module. grpc.go and rpc.go are alternatives for its calls.go.
module skeleton

go 1.22

require google.golang.org/grpc v1.64.0
