//go:build !wasip1 && glomers_harness

package glomers

// This file has the services and the disk of a unit test, in memory.

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// testServices begins with the stores, in the order of their numbers.
var testServices = []string{LinKV, SeqKV, LWWKV, "lin-tso"}

var (
	testValues    = map[string]json.RawMessage{} // by service and key
	testTimestamp int
	testDisk      = map[string][]byte{}
)

func errorBody(code int, text string) fieldTexts {
	return fieldTexts{}.with("type", "error").with("code", code).with("text", text)
}

// canonicalText is the same for equal values, whatever the order of their fields and the spelling of their floats.
func canonicalText(text json.RawMessage) string {
	var value any
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	_ = decoder.Decode(&value) // A missing value counts as null.
	var canonical strings.Builder
	encoder := json.NewEncoder(&canonical)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(withCanonicalFloats(value)) // It was decoded from JSON.
	return strings.TrimSpace(canonical.String())
}

func withCanonicalFloats(value any) any {
	switch value := value.(type) {
	case []any:
		for i, element := range value {
			value[i] = withCanonicalFloats(element)
		}
	case map[string]any:
		for name, field := range value {
			value[name] = withCanonicalFloats(field)
		}
	case json.Number:
		if float, err := value.Float64(); err == nil && strings.ContainsAny(string(value), ".eE") {
			whole, fraction, _ := strings.Cut(strconv.FormatFloat(float, 'f', -1, 64), ".")
			return json.Number(whole + "." + cmp.Or(fraction, "0"))
		}
	}
	return value
}

// serviceSupports reports whether a service knows a type of request. If not, a node gets no reply, as in Maelstrom.
func serviceSupports(service, kind string) bool {
	if service == "lin-tso" {
		return kind == "ts"
	}
	return kind == "read" || kind == "write" || kind == "cas"
}

func serveInTest(service string, request fieldTexts) fieldTexts {
	kind, key := fieldOf(request, "type", ""), service+canonicalText(request["key"])
	reply := fieldTexts{}.with("type", kind+"_ok")
	current, exists := testValues[key]
	flag := canonicalText(request["create_if_not_exists"])
	// As in Maelstrom, a cas creates no key in lww-kv.
	creates := kind == "cas" && flag != "null" && flag != "false" && service != LWWKV
	switch {
	case !slices.Contains(testServices, service):
		panic(fmt.Sprintf("%s is not a service; use one of %v", service, testServices))
	case service == "lin-tso" && kind == "ts":
		testTimestamp++
		return reply.with("ts", testTimestamp-1)
	case !serviceSupports(service, kind):
		return errorBody(NotSupported, service+" does not support "+kind)
	case kind == "write":
		testValues[key] = request["value"]
	case !exists && !creates:
		return errorBody(KeyDoesNotExist, "key does not exist")
	case kind == "read":
		return reply.with("value", current)
	case exists && canonicalText(current) != canonicalText(request["from"]):
		return errorBody(PreconditionFailed, fmt.Sprintf("current value %s is not %s", canonicalText(current), canonicalText(request["from"])))
	default:
		testValues[key] = request["to"]
	}
	return reply
}

func diskRead(key string) ([]byte, error) { return bytes.Clone(testDisk[key]), nil }

func diskScan(start, end string, limit uint32) ([]DiskEntry, error) {
	entries := []DiskEntry{}
	for _, key := range slices.Sorted(maps.Keys(testDisk)) {
		if key >= start && (end == "" || key < end) && uint32(len(entries)) < limit {
			entries = append(entries, DiskEntry{key, bytes.Clone(testDisk[key])})
		}
	}
	return entries, nil
}

func diskWrite(key string, value []byte) error {
	testDisk[key] = append([]byte{}, value...)
	return nil
}

func diskWriteAll(changes []diskChange) error {
	for _, change := range changes {
		if testDisk[change.key] = bytes.Clone(change.value); change.value == nil {
			delete(testDisk, change.key)
		}
	}
	return nil
}

func contractDiskRemove(key string) { delete(testDisk, key) }
