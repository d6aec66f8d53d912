package glomers

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
)

type plainBody struct {
	MessageBody
	Key   *int
	Spare *int  `json:"spare,omitempty"`
	Done  bool  `json:",omitempty"`
	List  []int `json:"list"`
	More  []int `json:"more,omitempty"`
}

type customBody struct{ Key int }

func (*customBody) MarshalJSON() ([]byte, error) { return []byte(`{ "custom": 1 }`), nil }

func (b *customBody) UnmarshalJSON([]byte) error {
	b.Key = -7
	return nil
}

// sampleBodies returns plain structs, and structs for which encoding/json has special rules.
func sampleBodies() []any {
	return []any{
		&plainBody{}, &plainBody{Key: new(5)}, (*plainBody)(nil), plainBody{}, nil, &customBody{}, customBody{},
		&struct{ Key, KEY int }{}, &struct{ Code, key int }{}, &struct{ *MessageBody }{}, &struct{ Type json.Number }{},
		&struct {
			MessageBody
			Kind string `json:"type"`
		}{},
		&struct {
			Key int `json:"key,string"`
		}{},
		&struct {
			Key int `json:"-"`
		}{},
	}
}

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func TestMarshalAgreesWithEncodingJSON(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	text := func() string {
		return oneOf(random, "", "type", "{", "é\u2028", string([]byte{'a', byte(random.Int())}))
	}
	number := func() int { return oneOf(random, 0, -1, math.MinInt, math.MaxInt, random.Int()>>random.IntN(64)) }
	list := func() []int { return oneOf(random, nil, []int{}, []int{number(), number()}) }
	pointer := func() *int { return oneOf(random, nil, new(number())) }
	for range 5000 {
		plain := plainBody{MessageBody{Type: text(), Code: number()}, pointer(), pointer(), number() > 0, list(), list()}
		sample, object := oneOf(random, sampleBodies()...), map[string]any{}
		for range random.IntN(12) {
			rare := oneOf[any](random, 1e21, math.NaN(), json.RawMessage(`[ "<" ]`), json.RawMessage(`[`), func() {}, true)
			object[text()] = oneOf[any](random, text(), number(), list(), plain, sample, rare)
		}
		for _, body := range []any{plain, &plain, sample, object, map[string]any(nil)} {
			got, err := marshal(body)
			want, wantErr := json.Marshal(body)
			if fmt.Sprint(err) != fmt.Sprint(wantErr) || err == nil && string(got) != string(want) {
				t.Fatalf("got %s, %v; want %s, %v", got, err, want, wantErr)
			}
		}
	}
}

func TestDecodePlainAgreesWithEncodingJSONOrChangesNothing(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	keys := strings.Fields(`type Type key KEY \u212aey msg_id msgid code spare done list other -`)
	values := strings.Fields(`0 7 42 999999999 1000000000 01 -1 1.0 1e2 "" "a" "12" "\n" "é" null true [1] {}`)
	accepted := 0
	for range 20000 {
		members := make([]string, random.IntN(oneOf(random, 3, 11)))
		for i := range members {
			members[i] = fmt.Sprintf(`"%s":%s`, oneOf(random, keys...), oneOf(random, values...))
		}
		text := []byte("{" + strings.Join(members, ",") + oneOf(random, "}", "}", "}", "", ",}", "}}"))
		if random.IntN(4) == 0 {
			text[random.IntN(len(text))] = byte(random.Int())
		}
		got, want := sampleBodies(), sampleBodies()
		for i := range got {
			var err error
			if decodePlain(text, got[i]) {
				accepted++
				err = json.Unmarshal(text, want[i])
			}
			if err != nil || !reflect.DeepEqual(got[i], want[i]) {
				t.Fatalf("%s: got %+v; want %+v, %v", text, got[i], want[i], err)
			}
		}
	}
	if accepted < 500 {
		t.Errorf("the fast path took only %d texts", accepted)
	}
}
