// `go test` runs this file. A handler that calls the host needs `host converse` or `host test` instead.
package main

import (
	"encoding/json"
	"testing"

	"glomers"
)

func TestEchoReturnsTheValueAndRefusesARequestWithoutOne(t *testing.T) {
	reply, err := echo(glomers.Message{Body: []byte(`{"echo":"hello"}`)})
	if text, _ := json.Marshal(reply); err != nil || string(text) != `{"echo":"hello","type":"echo_ok"}` {
		t.Errorf("the reply is %s, with error %v", text, err)
	}
	if _, err := echo(glomers.Message{Body: []byte(`{}`)}); glomers.ErrorCode(err) != glomers.MalformedRequest {
		t.Errorf("a request without a value gave error %v", err)
	}
}
