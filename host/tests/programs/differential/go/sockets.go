// Prints how sockets behave over loopback: their errors, deadlines and addresses.
package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"time"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// kind returns the text of an error without its addresses.
func kind(err error) string {
	for _, known := range []error{
		syscall.ECONNREFUSED, syscall.ECONNRESET, syscall.EPIPE, syscall.EADDRINUSE, syscall.EMSGSIZE, os.ErrDeadlineExceeded, net.ErrClosed,
	} {
		if errors.Is(err, known) {
			return known.Error()
		}
	}
	return fmt.Sprint(err)
}

func pair(listener net.Listener) (client, server net.Conn) {
	client = must(net.Dial(listener.Addr().Network(), listener.Addr().String()))
	return client, must(listener.Accept())
}

func read(label string, connection net.Conn) {
	buffer := make([]byte, 5)
	length, err := connection.Read(buffer)
	fmt.Printf("%s: %q %s\n", label, buffer[:length], kind(err))
}

func streams() {
	listener := must(net.Listen("tcp", "localhost:0"))
	_, err := net.Listen("tcp", listener.Addr().String())
	fmt.Println("second listener:", kind(err))

	client, server := pair(listener)
	fmt.Println("addresses:", client.LocalAddr().String() == server.RemoteAddr().String(), client.RemoteAddr().(*net.TCPAddr).IP)
	server.SetReadDeadline(time.Now().Add(time.Millisecond))
	read("deadline", server)
	server.SetReadDeadline(time.Time{})
	must(client.Write([]byte("one two")))
	client.(*net.TCPConn).CloseWrite()
	_, err = client.Write([]byte("x"))
	fmt.Println("write after shutdown:", kind(err))
	fmt.Printf("half closed: %q\n", must(io.ReadAll(server)))
	must(server.Write([]byte("reply")))
	server.Close()
	read("reply", client)
	read("end", client)
	read("own close", server)
	for err = nil; err == nil; {
		_, err = client.Write([]byte("x"))
	}
	fmt.Println("write to a closed peer:", kind(err))

	client, server = pair(listener)
	must(client.Write([]byte("more than five")))
	read("a part", server)
	server.Close()
	read("close with unread data", client)
	_, err = client.Write([]byte("x"))
	fmt.Println("write after a reset:", kind(err))

	client, server = pair(listener)
	server.(*net.TCPConn).SetLinger(0)
	server.Close()
	read("no linger", client)

	client, server = pair(listener)
	client.SetWriteDeadline(time.Now().Add(20 * time.Millisecond))
	_, err = client.Write(make([]byte, 64<<20))
	fmt.Println("backpressure:", kind(err))
	server.Close()

	time.AfterFunc(time.Millisecond, func() { listener.Close() })
	_, err = listener.Accept()
	fmt.Println("accept:", kind(err))
	_, err = net.Dial("tcp", listener.Addr().String())
	fmt.Println("dial:", kind(err))

	client, server = pair(must(net.Listen("unix", "socket")))
	must(client.Write([]byte("unix")))
	read(server.LocalAddr().String(), server)
}

func datagrams() {
	server := must(net.ListenPacket("udp", "127.0.0.1:0"))
	client := must(net.Dial("udp", server.LocalAddr().String()))
	must(client.Write([]byte("too long for the buffer")))
	must(client.Write(nil))
	read("cut", server.(net.Conn))
	length, sender, _ := server.ReadFrom(make([]byte, 5))
	fmt.Println("empty:", length, sender.String() == client.LocalAddr().String())
	must(server.WriteTo([]byte("back"), sender))
	read("connected", client)
	_, err := client.Write(make([]byte, 65508))
	fmt.Println("large:", kind(err))
}

func main() {
	streams()
	datagrams()
}
