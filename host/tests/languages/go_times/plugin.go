// Keeps times in each kind of place, and reports how they compare and print. See go_times.rs.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"time"

	"glomers"
)

// The test edits these.
const version, crashes = 1, false

type Lease struct{ End time.Time }

type grant struct {
	Lease
	Began, BeganUTC time.Time
}

type state struct {
	Lease
	Pointer *time.Time
	List    []time.Time
	Grants  map[int]grant
	Counts  map[time.Time]int
	Plain   struct{ Zero, UTC, Parsed, Zoned, Unix time.Time }
}

// Convert decodes into other variables, as a conversion that renames fields does.
func (s *state) Convert(from int, saved []byte) error {
	if from != 1 {
		return glomers.ErrUnknownVersion
	}
	var old state
	err := json.Unmarshal(saved, &old)
	*s = old
	return err
}

func (s *state) acquire() error {
	now := time.Now()
	end := now.Add(2 * time.Second)
	s.End, s.Pointer, s.List = end, new(end), append(s.List, now)
	s.Grants[len(s.Grants)] = grant{Lease{end}, now, now.UTC()}
	s.Counts[s.List[0]]++
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		return err
	}
	s.Plain.UTC, s.Plain.Zoned, s.Plain.Unix = end.UTC(), end.In(berlin), time.Unix(end.Unix(), 0)
	s.Plain.Parsed, err = time.Parse(time.RFC3339, "2023-11-15T00:13:21+02:00")
	return err
}

func (s *state) report() (lines []string) {
	times := append([]time.Time{s.End, *s.Pointer, s.Plain.Zero, s.Plain.UTC, s.Plain.Parsed, s.Plain.Zoned, s.Plain.Unix}, s.List...)
	for i := range len(s.Grants) {
		times = append(times, s.Grants[i].End, s.Grants[i].Began, s.Grants[i].BeganUTC)
	}
	for _, t := range times {
		lines = append(lines, fmt.Sprintln(time.Now().Before(t), time.Since(t), time.Until(t), t.Sub(s.List[0]), t.Compare(s.End),
			t == s.End, s.Counts[t], t.IsZero(), t.Unix(), t.Format(time.RFC3339Nano+" MST")))
	}
	return lines
}

func main() {
	n := glomers.NewNode()
	s := &state{Grants: map[int]grant{}, Counts: map[time.Time]int{}}
	n.Migrate(version, s)
	n.Handle("acquire", func(msg glomers.Message) error {
		if err := s.acquire(); err != nil {
			return err
		}
		return n.Reply(msg, map[string]any{"type": "acquire_ok"})
	})
	n.Handle("report", func(msg glomers.Message) error {
		if crashes {
			panic("this version cannot report")
		}
		return n.Reply(msg, map[string]any{"type": "report_ok", "held": time.Now().Before(s.End), "times": s.report()})
	})
	log.Fatal(n.Run())
}
