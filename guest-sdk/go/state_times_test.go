package glomers

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

// afterStep returns what time.Now would have returned instead of t, if the wall clock had stepped by whole seconds.
func afterStep(t time.Time, step time.Duration) time.Time {
	layoutOf(&t).wall += uint64(step/time.Second) << nanosecondBits
	return t
}

type Lease struct{ End time.Time }

type embeddedTime struct{ time.Time }

// privateTime saves a field that encoding/json cannot see.
type privateTime struct{ at time.Time }

func (p privateTime) MarshalJSON() ([]byte, error)     { return json.Marshal(p.at) }
func (p *privateTime) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &p.at) }

type timeChain struct {
	At   time.Time
	Next *timeChain
}

type everyPlace struct {
	Lease
	Pointer  *time.Time
	Nil      *time.Time
	List     []time.Time
	Array    [1]Lease
	Records  map[string]Lease
	Pointers map[int]*Lease
	Keys     map[time.Time]time.Time
	Embedded embeddedTime
	Private  privateTime
	Chain    *timeChain
}

func newEveryPlace(next func() time.Time) *everyPlace {
	state := &everyPlace{
		Lease: Lease{next()}, Pointer: new(next()), List: []time.Time{next(), next(), {}}, Array: [1]Lease{{next()}},
		Records: map[string]Lease{"a": {next()}, "b": {next()}}, Pointers: map[int]*Lease{1: {next()}},
		Keys: map[time.Time]time.Time{next(): next()}, Embedded: embeddedTime{next()}, Private: privateTime{next()},
	}
	for range maxWalkDepth + keptSteps {
		state.Chain = &timeChain{Next: state.Chain}
		if state.Chain.Next == nil {
			state.Chain.At = next()
		}
	}
	return state
}

func mustSave(t *testing.T, state any) []byte {
	t.Helper()
	saved, err := saveState(state, defaults{})
	if err != nil {
		t.Fatal(err)
	}
	return saved
}

// swapTimes loads the state `from` into `to`, and returns the loss. Without convert, it decodes the JSON as it is.
func swapTimes(t *testing.T, from, to any, convert func(text []byte) error) string {
	t.Helper()
	if convert == nil {
		convert = func(text []byte) error { return json.Unmarshal(text, to) }
	}
	loss, err := loadState(to, mustSave(t, from), convert)
	if err != nil {
		t.Fatal(err)
	}
	return loss
}

func TestATimeComesBackIdenticalAtAnyPlace(t *testing.T) {
	now := time.Now()
	for name, timeAt := range map[string]func(count time.Duration) time.Time{
		"different instants": func(count time.Duration) time.Time { return now.Add(count * time.Second) },
		"one reading":        func(count time.Duration) time.Time { return afterStep(now, -count*time.Minute) },
		"one instant":        func(count time.Duration) time.Time { return afterStep(now.Add(count*time.Minute), -count*time.Minute) },
		"some readings":      func(count time.Duration) time.Time { return []time.Time{now, now.Round(0)}[count%2] },
	} {
		var count time.Duration
		before, after := newEveryPlace(func() time.Time { count++; return timeAt(count) }), &everyPlace{}
		if loss := swapTimes(t, before, after, nil); loss != "" || !reflect.DeepEqual(before, after) {
			t.Errorf("%s: %q\nbefore: %v\nafter:  %v", name, loss, before, after)
		}
		if !bytes.Equal(mustSave(t, before), mustSave(t, after)) {
			t.Errorf("%s: the state is saved differently after loading", name)
		}
	}
}

func TestATimeKeepsItsLocation(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	winter := time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
	before := []time.Time{winter, winter.In(berlin), winter.In(time.FixedZone("CET", 3600)), winter.Local(), time.Date(9000, 1, 1, 0, 0, 0, 0, berlin)}
	var after []time.Time
	swapTimes(t, &before, &after, nil)
	for i := range before {
		if want, got := before[i].AddDate(0, 6, 0).String(), after[i].AddDate(0, 6, 0).String(); got != want {
			t.Errorf("expected %s, got %s", want, got)
		}
	}
}

func TestAConversionMayMoveTimes(t *testing.T) {
	now := time.Now()
	// All three have the same instant.
	stepped, bare := afterStep(now.Add(time.Minute), -time.Minute), now.Round(0)
	type record struct{ End, Created time.Time }
	type renamed struct{ Until, Created time.Time }
	before := struct{ Leases map[string]record }{map[string]record{"a": {now, bare}, "b": {stepped, bare}}}
	after := struct{ Grants map[string]renamed }{map[string]renamed{}}
	loss := swapTimes(t, &before, &after, func(text []byte) error {
		var old struct{ Leases map[string]record }
		err := json.Unmarshal(text, &old)
		for name, lease := range old.Leases {
			after.Grants[name] = renamed{lease.End, lease.Created}
		}
		return err
	})
	if loss != "" || after.Grants["a"] != (renamed{now, bare}) || after.Grants["b"] != (renamed{stepped, bare}) {
		t.Errorf("%q: %v", loss, after)
	}
}

func TestATimeOfUnknownOriginIsALoss(t *testing.T) {
	now := time.Now()
	before := struct{ A, B time.Time }{now, now.Round(0)}
	var after struct{ X, Y time.Time }
	loss := swapTimes(t, &before, &after, func(text []byte) error {
		var old struct{ A, B time.Time }
		err := json.Unmarshal(text, &old)
		after.X, after.Y = old.A, old.B
		return err
	})
	if !strings.HasPrefix(loss, "state.Y would lose") || isMonotonic(&after.X) || !after.X.Equal(now) {
		t.Errorf("%q: %v", loss, after)
	}
}

func TestKeysThatWouldMergeAreALoss(t *testing.T) {
	now := time.Now()
	before, after := map[time.Time]int{now: 1, now.Round(0): 2}, map[time.Time]int{}
	if loss := swapTimes(t, &before, &after, nil); !strings.Contains(loss, "would merge") {
		t.Errorf("%q: %v", loss, after)
	}
}

func TestTheSavedTimesAreOrdinaryJSON(t *testing.T) {
	state := Lease{time.Now()}
	plain, _ := json.Marshal(state)
	if saved := mustSave(t, &state); !json.Valid(saved) || !bytes.Equal(bytes.TrimSpace(saved), plain) {
		t.Errorf("got %q", saved)
	}
	if saved := mustSave(t, &[]time.Time{{}, state.End.UTC()}); bytes.Contains(saved, []byte("\n")) {
		t.Errorf("times that JSON keeps need no trailer: %q", saved)
	}
	for _, saved := range [][]byte{plain, appendLine(bytes.Clone(plain), []byte(`["js",[],[]]`)), append(bytes.Clone(plain), " \n"...)} {
		var loaded Lease
		_, err := loadState(&loaded, saved, func(text []byte) error { return json.Unmarshal(text, &loaded) })
		if err != nil || !loaded.End.Equal(state.End) {
			t.Errorf("%q: %v, %v", saved, loaded, err)
		}
	}
}

func TestDamagedTimesAreAnError(t *testing.T) {
	for _, rest := range []string{``, `[],[1,2,0]]`, `[{}],[1,2]]`, `[{}],[1,2,-1]]`, `7,8]`} {
		if _, _, err := cutTimes(appendLine([]byte("{}"), []byte(`["go-times",`+rest))); err == nil {
			t.Errorf("%s was accepted", rest)
		}
	}
}
