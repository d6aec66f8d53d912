package glomers

// This file keeps the parts of a time.Time that its JSON lacks: the monotonic reading, which decides comparisons, and the location.
// A node's monotonic clock continues through a swap, so a reading means the same to the successor.
//
// A loaded time is recognized by its value, so a conversion may move it anywhere. Paths only tell apart the times that have the same
// JSON, such as t and t.UTC().

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unsafe"
)

// wallTime is what the JSON of a time keeps.
type wallTime struct {
	// Nanoseconds since 1970, modulo 2^64.
	unixNs        int64
	offsetSeconds int
}

// timeDetail is what the JSON of a time lacks. It is zero for a time that JSON keeps whole.
type timeDetail struct {
	isMonotonic bool
	// The wall reading minus the reading of the node's monotonic clock. It hardly varies until the wall clock steps.
	leadNs int64
	// The name of the location. It is empty for UTC.
	zone        string
	isFixedZone bool
}

type savedTime struct {
	wallTime
	timeDetail
	// The end of the time's path. It is nil unless the state has the same wallTime with another detail.
	place []string
}

// timeLayout is the memory layout of a time.Time, which has no method that reads or sets the monotonic reading.
type timeLayout struct {
	// With a reading, this holds monotonicFlag, 33 bits of seconds since 1885, and 30 bits of nanoseconds.
	wall uint64
	// With a reading, this holds the nanoseconds since monotonicOrigin.
	reading  int64
	location *time.Location
}

const (
	monotonicFlag     = 1 << 63
	nanosecondBits    = 30
	secondsFrom1885   = 2682288000 // until 1970
	nameOfLocalZone   = "Local"
	placeKeySeparator = "\x00"
)

func layoutOf(t *time.Time) *timeLayout { return (*timeLayout)(unsafe.Pointer(t)) }

func isMonotonic(t *time.Time) bool { return layoutOf(t).wall&monotonicFlag != 0 }

func wallTimeOf(t *time.Time) wallTime {
	_, offset := t.Zone()
	return wallTime{t.UnixNano(), offset}
}

func detailOf(t *time.Time) (detail timeDetail) {
	if isMonotonic(t) {
		detail.isMonotonic, detail.leadNs = true, t.UnixNano()-(layoutOf(t).reading+monotonicOrigin())
	}
	switch location := t.Location(); location {
	case time.UTC:
	case time.Local:
		detail.zone = nameOfLocalZone
	default:
		abbreviation, _ := t.Zone()
		start, end := t.ZoneBounds()
		detail.zone = location.String()
		detail.isFixedZone = detail.zone != "" && detail.zone == abbreviation && start.IsZero() && end.IsZero()
	}
	return detail
}

// savedTimesOf lists the times that JSON does not keep whole, and those that could be mistaken for them, in ascending order.
func savedTimesOf(state any) (times []savedTime) {
	walkTimes(state, func(t *time.Time, _ timePath) {
		times = append(times, savedTime{wallTime: wallTimeOf(t), timeDetail: detailOf(t)})
	})
	times = sortedTimes(times)
	ambiguous := map[wallTime][]savedTime{}
	for i := 1; i < len(times); i++ {
		if times[i].wallTime == times[i-1].wallTime {
			ambiguous[times[i].wallTime] = nil
		}
	}
	times = slices.DeleteFunc(times, func(saved savedTime) bool {
		_, isAmbiguous := ambiguous[saved.wallTime]
		return isAmbiguous || saved.timeDetail == timeDetail{}
	})
	if len(ambiguous) == 0 {
		return times
	}
	walkTimes(state, func(t *time.Time, path timePath) {
		wall := wallTimeOf(t)
		if group, isAmbiguous := ambiguous[wall]; isAmbiguous {
			ambiguous[wall] = append(group, savedTime{wall, detailOf(t), path.texts()})
		}
	})
	for _, group := range ambiguous {
		shortenPlaces(group)
		times = append(times, group...)
	}
	return sortedTimes(times)
}

// sortedTimes also removes duplicates. The order does not depend on that of any map, so equal states have equal bytes.
func sortedTimes(times []savedTime) []savedTime {
	compare := func(a, b savedTime) int {
		if a.unixNs != b.unixNs {
			return cmp.Compare(a.unixNs, b.unixNs)
		}
		return cmp.Or(
			cmp.Compare(a.offsetSeconds, b.offsetSeconds), compareBools(a.isMonotonic, b.isMonotonic), cmp.Compare(a.leadNs, b.leadNs),
			cmp.Compare(a.zone, b.zone), compareBools(a.isFixedZone, b.isFixedZone), slices.Compare(a.place, b.place),
		)
	}
	slices.SortFunc(times, compare)
	return slices.CompactFunc(times, func(a, b savedTime) bool { return compare(a, b) == 0 })
}

func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// shortenPlaces keeps as few steps as tell the details apart. That is usually one field name, which all records have in common.
func shortenPlaces(group []savedTime) {
	steps := 1
	for steps <= maxWalkDepth && !areDistinct(group, steps) {
		steps++
	}
	for i := range group {
		group[i].place = lastSteps(group[i].place, steps)
	}
}

func areDistinct(group []savedTime, steps int) bool {
	details := map[string]timeDetail{}
	for _, saved := range group {
		key := keyOfPlace(lastSteps(saved.place, steps))
		if other, isTaken := details[key]; isTaken && other != saved.timeDetail {
			return false
		}
		details[key] = saved.timeDetail
	}
	return true
}

func lastSteps(path []string, steps int) []string { return path[max(0, len(path)-steps):] }

func keyOfPlace(place []string) string { return strings.Join(place, placeKeySeparator) }

// timeGroup holds the saved times that have the same JSON, but different details.
type timeGroup struct {
	all     []savedTime
	byPlace map[string][]savedTime
	// The length of the longest place.
	steps int
	// The places at which the loaded state has this time too.
	isKept map[string]bool
}

func newTimeGroup(all []savedTime) *timeGroup {
	group := &timeGroup{all: all, byPlace: map[string][]savedTime{}, isKept: map[string]bool{}}
	for _, saved := range all {
		key := keyOfPlace(saved.place)
		group.byPlace[key], group.steps = append(group.byPlace[key], saved), max(group.steps, len(saved.place))
	}
	return group
}

func (g *timeGroup) keyOf(path []string) string { return keyOfPlace(lastSteps(path, g.steps)) }

// originsOf returns the saved times from which the time at this path can have come. If a conversion has moved it, those are the
// ones that have left their places, and whose places are most like its path.
func (g *timeGroup) originsOf(path []string) (origins []savedTime) {
	if atPlace := g.byPlace[g.keyOf(path)]; atPlace != nil {
		return atPlace
	}
	best := 0
	for _, saved := range g.all {
		if g.isKept[keyOfPlace(saved.place)] {
			continue
		}
		if likeness := equalSteps(saved.place, path); likeness > best {
			origins, best = []savedTime{saved}, likeness
		} else if likeness == best {
			origins = append(origins, saved)
		}
	}
	if origins == nil {
		return g.all
	}
	return origins
}

// equalSteps aligns the ends of two paths.
func equalSteps(one, other []string) (count int) {
	for i := 1; i <= min(len(one), len(other)); i++ {
		if one[len(one)-i] == other[len(other)-i] {
			count++
		}
	}
	return count
}

// timeRestorer gives loaded times their details.
type timeRestorer struct {
	details   map[wallTime]timeDetail
	groups    map[wallTime]*timeGroup
	locations map[string]*time.Location
}

func newTimeRestorer(times []savedTime) *timeRestorer {
	r := &timeRestorer{make(map[wallTime]timeDetail, len(times)), map[wallTime]*timeGroup{}, map[string]*time.Location{}}
	for start, end := 0, 0; start < len(times); start = end {
		first := times[start]
		for end < len(times) && times[end].wallTime == first.wallTime {
			end++
		}
		if end-start == 1 {
			r.details[first.wallTime] = first.timeDetail
		} else {
			r.groups[first.wallTime] = newTimeGroup(times[start:end])
		}
	}
	return r
}

// restoreTimes completes the times of a loaded state. It leaves alone those that have a reading, because they were not loaded.
// If it cannot tell which detail a time had, it describes that loss.
func restoreTimes(state any, times []savedTime) (loss string) {
	r := newTimeRestorer(times)
	walkTimes(state, func(t *time.Time, path timePath) {
		wall := wallTimeOf(t)
		if detail, isSaved := r.details[wall]; isSaved && !isMonotonic(t) {
			r.apply(t, detail)
		} else if group := r.groups[wall]; group != nil {
			group.isKept[group.keyOf(path.texts())] = true
		}
	})
	if len(r.groups) == 0 {
		return ""
	}
	walkTimes(state, func(t *time.Time, path timePath) {
		group := r.groups[wallTimeOf(t)]
		if group == nil || isMonotonic(t) {
			return
		}
		origins := group.originsOf(path.texts())
		rival := slices.IndexFunc(origins, func(saved savedTime) bool { return saved.timeDetail != origins[0].timeDetail })
		if rival < 0 {
			r.apply(t, origins[0].timeDetail)
			return
		}
		// The greatest text is the same in any order of the walk.
		loss = max(loss, describeAmbiguity(path.texts(), origins[0].place, origins[rival].place))
	})
	return loss
}

func describeAmbiguity(path, one, other []string) string {
	if slices.Equal(one, other) && slices.Contains(path, keyStep) {
		return strings.Join(path, ".") + " stands for several keys with the same JSON, whose entries would merge: use UTC times as keys"
	}
	return fmt.Sprintf("%s would lose its monotonic clock reading or its location, because it can have come from `%s` or `%s`, "+
		"which hold the same instant: move only one of those fields in each swap",
		strings.Join(path, "."), strings.Join(one, "."), strings.Join(other, "."))
}

func (r *timeRestorer) apply(t *time.Time, detail timeDetail) {
	wall := wallTimeOf(t)
	// The successor may define the zone differently, which must not change the time's text.
	if location := r.locationOf(detail, wall.offsetSeconds); location != nil {
		if moved := t.In(location); wallTimeOf(&moved) == wall {
			*t = moved
		}
	}
	if detail.isMonotonic {
		layout := layoutOf(t)
		layout.wall = monotonicFlag | uint64(t.Unix()+secondsFrom1885)<<nanosecondBits | uint64(t.Nanosecond())
		layout.reading = wall.unixNs - detail.leadNs - monotonicOrigin()
	}
}

// locationOf returns nil if the time should keep the location that decoding gave it.
func (r *timeRestorer) locationOf(detail timeDetail, offsetSeconds int) *time.Location {
	switch {
	case detail.isFixedZone:
		return time.FixedZone(detail.zone, offsetSeconds)
	case detail.zone == "":
		return nil
	case detail.zone == nameOfLocalZone:
		return time.Local
	}
	if _, isKnown := r.locations[detail.zone]; !isKnown {
		// Only a zone that the plugin has built from its own data is missing. Its times keep their offsets.
		r.locations[detail.zone], _ = time.LoadLocation(detail.zone)
	}
	return r.locations[detail.zone]
}
