package glomers

// This file writes and reads the line of whitespace behind a state's JSON that holds the details of its times. A JSON parser
// skips that line. wit/state.md specifies it.

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
)

const timesTag = "go-times"

// numbersPerTime counts a time's wall reading, its lead and its form.
const numbersPerTime = 3

var errDamagedTimes = errors.New("the details of its times are damaged")

// timeForm is the part of a savedTime that many have in common.
type timeForm struct {
	IsMonotonic   bool     `json:"monotonic,omitempty"`
	OffsetSeconds int      `json:"offset,omitempty"`
	Zone          string   `json:"zone,omitempty"`
	IsFixedZone   bool     `json:"fixed,omitempty"`
	Place         []string `json:"place,omitempty"`
}

// appendTimes adds no line if there are no times. It writes the differences between neighbours, which are short.
func appendTimes(text []byte, times []savedTime) []byte {
	if len(times) == 0 {
		return text
	}
	type formKey struct {
		timeDetail
		offsetSeconds int
		place         string
	}
	var (
		forms          []timeForm
		indices        = map[formKey]int{}
		numbers        []byte
		unixNs, leadNs int64
	)
	for _, saved := range times {
		key := formKey{saved.timeDetail, saved.offsetSeconds, keyOfPlace(saved.place)}
		key.leadNs = 0
		if _, isKnown := indices[key]; !isKnown {
			indices[key] = len(forms)
			forms = append(forms, timeForm{saved.isMonotonic, saved.offsetSeconds, saved.zone, saved.isFixedZone, saved.place})
		}
		if !saved.isMonotonic {
			saved.leadNs = leadNs
		}
		for _, number := range [numbersPerTime]int64{saved.unixNs - unixNs, saved.leadNs - leadNs, int64(indices[key])} {
			numbers = append(strconv.AppendInt(numbers, number, 10), ',')
		}
		unixNs, leadNs = saved.unixNs, saved.leadNs
	}
	formsText, _ := json.Marshal(forms) // Strings and numbers cannot fail.
	return appendLine(text, slices.Concat([]byte(`["`+timesTag+`",`), formsText, []byte(",["), numbers[:len(numbers)-1], []byte("]]")))
}

// cutTimes splits a saved state into its JSON and its times. A state from another SDK or an older one has none.
func cutTimes(saved []byte) (text []byte, times []savedTime, err error) {
	end := len(saved)
	for end > 0 && (saved[end-1] == ' ' || saved[end-1] == '\t') {
		end--
	}
	tag := appendLine(nil, []byte(`["`+timesTag+`",`))
	if end == 0 || !bytes.HasPrefix(saved[end-1:], tag) {
		return saved, nil, nil
	}
	var forms []timeForm
	var numbers []int64
	line := []any{new(string), &forms, &numbers}
	if json.Unmarshal(readLine(saved[end:]), &line) != nil || len(numbers)%numbersPerTime != 0 {
		return nil, nil, errDamagedTimes
	}
	times = make([]savedTime, 0, len(numbers)/numbersPerTime)
	var unixNs, leadNs int64
	for entry := range slices.Chunk(numbers, numbersPerTime) {
		if entry[2] < 0 || entry[2] >= int64(len(forms)) {
			return nil, nil, errDamagedTimes
		}
		unixNs, leadNs = unixNs+entry[0], leadNs+entry[1]
		form := forms[entry[2]]
		detail := timeDetail{isMonotonic: form.IsMonotonic, zone: form.Zone, isFixedZone: form.IsFixedZone}
		if form.IsMonotonic {
			detail.leadNs = leadNs
		}
		times = append(times, savedTime{wallTime{unixNs, form.OffsetSeconds}, detail, form.Place})
	}
	return saved[:end-1], times, nil
}

// appendLine spells each bit of the content as a space or a tab.
func appendLine(text, content []byte) []byte {
	text = append(slices.Grow(text, 1+8*len(content)), '\n')
	for _, b := range content {
		for bit := 7; bit >= 0; bit-- {
			text = append(text, " \t"[b>>bit&1])
		}
	}
	return text
}

func readLine(blanks []byte) []byte {
	content := make([]byte, len(blanks)/8)
	for i, blank := range blanks[:8*len(content)] {
		// A tab's code is odd, and a space's is even.
		content[i/8] = content[i/8]<<1 | blank&1
	}
	return content
}
