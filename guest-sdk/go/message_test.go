package glomers

import (
	"encoding/json"
	"reflect"
	"testing"
)

func FuzzTypeOf(f *testing.F) {
	for _, body := range []string{
		`{"type":"echo","echo":1}`,
		`{ "a" : [{"type":"no"}, "type"] , "b":"type", "c":"\"type\":\"no\"", "type" : "yes\u0021" }`,
		`{"a\\":"\\","type":"x"}`,
		`{"type":7}`, `{"Type":"yes"}`, `{}`, `{"a":"type"}`,
		`{"t\u0079pe":"yes","a":{"t\u0079pe":"no"}}`, `{"a":"t\u0079pe"}`,
		`{"type":"no","a":1,"type":"yes"}`, `{"type":"no","type":7}`, `{"t\u0079pe":"no","type":"yes"}`,
		`{"TYPE":"no","tYpe":"yes"}`, `{"type":"yes","Type":"no"}`, `{"Type":7}`, `{"a":{"Type":"no"}}`, `{"T\u0079pe":"yes"}`,
	} {
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body string) {
		var fields map[string]json.RawMessage
		if json.Unmarshal([]byte(body), &fields) != nil || fields == nil {
			return // The host lets nothing but objects through.
		}
		var want string
		wantOk := json.Unmarshal(fields["type"], &want) == nil && string(fields["type"]) != "null"
		if fields["type"] == nil {
			var library struct {
				Type any `json:"type"`
			}
			_ = json.Unmarshal([]byte(body), &library)
			want, wantOk = library.Type.(string)
		}
		if got, ok := typeOf([]byte(body)); got != want || ok != wantOk {
			t.Errorf("typeOf(%s) = %q, %v; want %q, %v", body, got, ok, want, wantOk)
		}
	})
}

func TestAMessageKeepsWhoWaitsForItsAnswer(t *testing.T) {
	body := json.RawMessage(`{"type":"echo"}`)
	messages := []Message{{"c1", "n1", body, 0, true}, {"c1", "n1", body, 7, true}, {"n2", "n1", body, 0, false}}
	text, err := json.Marshal(messages)
	if err != nil {
		t.Fatal(err)
	}
	var read []Message
	if err := json.Unmarshal(text, &read); err != nil || !reflect.DeepEqual(read, messages) {
		t.Errorf("%s was read as %v (%v)", text, read, err)
	}
}
