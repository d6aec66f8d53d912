package glomers

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"
)

type customBody struct{ Key int }

func (*customBody) MarshalJSON() ([]byte, error) { return []byte(`{ "custom": 1 }`), nil }

// UnmarshalJSON counts its calls, so that a repeated one shows.
func (b *customBody) UnmarshalJSON([]byte) error {
	b.Key++
	return nil
}

type (
	namedText string
	loudKey   string
	embedded  struct{ Term int64 }
	chain     struct {
		Next *chain
		Rest []chain
	}
)

func (k loudKey) MarshalText() ([]byte, error) { return []byte(strings.ToUpper(string(k))), nil }

func (k *loudKey) UnmarshalText(text []byte) error {
	*k = loudKey(text) + "!"
	return nil
}

var leafTypes = typesOf(
	false, 0, int8(0), int32(0), int64(0), uint(0), uint8(0), uint16(0), uintptr(0), float32(0), 0.0, "", namedText(""), loudKey(""),
	json.Number(""), json.RawMessage{}, []byte{}, time.Time{}, time.Second, big.Int{}, customBody{}, struct{}{}, chain{},
	MessageBody{}, map[string]any{}, integerSet{}, []any{}, struct{ A any }{}, struct{ A fmt.Stringer }{}, struct{ A, a int }{}, struct{ Ab, AB int }{},
	struct{ *MessageBody }{}, struct {
		sync.Mutex
		embedded
		MessageBody
		wake chan int
	}{},
	struct {
		MessageBody
		Kind string `json:"type"`
	}{},
)

func typesOf(values ...any) (types []reflect.Type) {
	for _, value := range values {
		types = append(types, reflect.TypeOf(value))
	}
	return types
}

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func randomType(random *rand.Rand, levels int) reflect.Type {
	if levels == 0 {
		return oneOf(random, leafTypes...)
	}
	inner := randomType(random, random.IntN(levels))
	switch random.IntN(6) {
	case 0:
		return reflect.PointerTo(inner)
	case 1:
		return reflect.SliceOf(inner)
	case 2:
		return reflect.ArrayOf(random.IntN(3), inner)
	case 3:
		return reflect.MapOf(oneOf(random, typesOf("", "", namedText(""), loudKey(""), 0, 0, int8(0), uint(0), netip.Addr{})...), inner)
	}
	var fields []reflect.StructField
	for _, name := range []string{"A", "Key", "S"}[:1+random.IntN(3)] {
		tag := oneOf(random, "", "", "", ",omitempty", ",omitempty", "~"+name, "key", "-", "-,", "é", "a<", ",string", ",omitzero")
		fields = append(fields, reflect.StructField{Name: name, Type: inner, Tag: reflect.StructTag(`json:"` + tag + `"`)})
		inner = randomType(random, random.IntN(levels))
	}
	return reflect.StructOf(fields)
}

func randomText(random *rand.Rand) string {
	return oneOf(random, "", "a", "ab", "ab\x00", "é€", "\u2028", "\ufffd", string([]byte{'a', byte(random.Int())}), fmt.Sprint(strings.Repeat("key-", random.IntN(2)*30+1), random.IntN(999)))
}

func fillRandomly(random *rand.Rand, v reflect.Value, levels int) {
	number := oneOf(random, 1, -1, math.MinInt64, math.MaxInt64, random.Int64()>>random.IntN(64), -random.Int64N(999))
	switch kind := v.Kind(); {
	case !v.CanSet() && kind != reflect.Struct, levels == 0, random.IntN(6) == 0:
	case v.Type() == reflect.TypeFor[json.Number](), v.Type() == reflect.TypeFor[json.RawMessage]():
		v.Set(reflect.ValueOf(oneOf(random, "1", "1.50", "1", `[ "<" ]`, "[")).Convert(v.Type()))
	case kind == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(number)
	case v.CanUint():
		v.SetUint(uint64(number))
	case v.CanFloat():
		v.SetFloat(oneOf(random, float64(number), random.Float64(), math.Copysign(0, -1), 1e21, 9e20, 1e-6, 9e-7, math.NaN()))
	case kind == reflect.String:
		v.SetString(randomText(random))
	case kind == reflect.Chan:
	case kind == reflect.Pointer:
		v.Set(randomValue(random, v.Type().Elem(), levels-1).Addr())
	case kind == reflect.Interface && v.NumMethod() == 0:
		v.Set(randomValue(random, oneOf(random, randomType(random, random.IntN(2)), reflect.TypeFor[string]()), levels-1))
	case kind == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range oneOf(random, 0, 1, 3, 3, 40) {
			v.SetMapIndex(randomValue(random, v.Type().Key(), 1), randomValue(random, v.Type().Elem(), levels/2))
		}
	case kind == reflect.Slice, kind == reflect.Array:
		if kind == reflect.Slice {
			v.Set(reflect.MakeSlice(v.Type(), random.IntN(4), 3))
		}
		for i := range v.Len() {
			fillRandomly(random, v.Index(i), levels-1)
		}
	case kind == reflect.Struct:
		for i := range v.NumField() {
			fillRandomly(random, v.Field(i), levels-1)
		}
	}
}

func randomValue(random *rand.Rand, t reflect.Type, levels int) reflect.Value {
	value := reflect.New(t).Elem()
	fillRandomly(random, value, levels)
	return value
}

func TestMarshalAgreesWithEncodingJSON(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 4000 {
		variable := randomValue(random, randomType(random, random.IntN(4)), 6)
		for _, value := range []any{variable.Interface(), variable.Addr().Interface(), nil} {
			got := writeJSON(value)
			want, err := json.Marshal(value)
			if (got.err == nil) != (err == nil) || (err == nil && string(got.text) != string(want)) {
				t.Fatalf("%T: got %s, %v; want %s, %v", value, got.text, got.err, want, err)
			}
			if err != nil || value == nil || got.hasDoubt {
				continue
			}
			if problems := newValueCheck(nil).checkValue(reflect.ValueOf(value), false); problems != nil {
				t.Fatalf("%T: the writer has no doubt, although %v", value, problems)
			}
		}
	}
}

// varied returns a text in which a token may be replaced, or a byte damaged.
func varied(random *rand.Rand, text []byte) []byte {
	tokens := strings.Fields(`null 0 -0 01 -1 128 1.0 1e2 1e999 0x1 Inf 1_0 "1" "+1" "\u0041" "\u212aEY" "a" "\ud800" true [] {} [1,2,3] {"a":1} ,`)
	start := random.IntN(len(text))
	switch c := (cursor{text: text, at: start}); random.IntN(5) {
	case 0:
		text[start] = byte(random.Int())
	case 1:
		return []byte(strings.NewReplacer(`,"`, " ,\n\"", `":`, `" : `, "[", "[ ").Replace(string(text)))
	case 2, 3:
		for ; c.at > 0 && !strings.Contains("[{,:", string(text[c.at-1])); c.at-- {
		}
		before := string(text[:c.at])
		c.value()
		return []byte(before + oneOf(random, tokens...) + string(text[c.at:]))
	}
	return text
}

func TestUnmarshalAgreesWithEncodingJSON(t *testing.T) {
	defer func() { useNumber = false }()
	random, accepted := rand.New(rand.NewPCG(3, 4)), 0
	for round := range 3000 {
		useNumber = round%4 == 0
		typ := randomType(random, random.IntN(4))
		for range 6 {
			text, err := json.Marshal(randomValue(random, typ, 6).Addr().Interface())
			if err != nil {
				continue
			}
			text = varied(random, text)
			// Decoding merges into the values that the target has.
			seed, levels := random.Uint64(), oneOf(random, 0, 6)
			target := func() any { return randomValue(rand.New(rand.NewPCG(seed, 0)), typ, levels).Addr().Interface() }
			got, want := target(), target()
			hasNaN := !reflect.DeepEqual(got, want)
			gotErr, wantErr := unmarshal(text, got), unmarshalGenerally(text, want)
			if fmt.Sprint(gotErr) != fmt.Sprint(wantErr) || (wantErr == nil && !hasNaN && !reflect.DeepEqual(got, want)) {
				t.Fatalf("%v, %s: got %+v, %v; want %+v, %v", typ, text, got, gotErr, want, wantErr)
			}
			if wantErr == nil {
				accepted++
			}
		}
	}
	if accepted < 5000 {
		t.Errorf("only %d texts were valid", accepted)
	}
}

func TestDeepValuesAreConvertedAndCyclesRefused(t *testing.T) {
	first := &chain{}
	last := first
	for range 3 * maxPlanDepth {
		last.Next = &chain{}
		last = last.Next
	}
	var read chain
	if text, err := marshal(first); err != nil || unmarshal(text, &read) != nil || !reflect.DeepEqual(first, &read) {
		t.Errorf("a long chain has changed: %v", err)
	}
	last.Next = first
	object := map[string]any{}
	object["self"] = object
	for _, value := range []any{first, object} {
		if _, err := marshal(value); err == nil || !strings.Contains(err.Error(), "cycle") {
			t.Errorf("a cycle gives %v", err)
		}
	}
}
