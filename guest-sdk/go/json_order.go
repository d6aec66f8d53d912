package glomers

// This file sorts the entries of a map by their keys, as encoding/json does, so that equal states have equal JSON. It sorts
// numbers that hold a few bytes of each key, which is several times faster here than comparing the keys.

import (
	"bytes"
	"math/bits"
	"slices"
	"strings"
)

// writtenEntry is a key, and the place of its entry in a text.
type writtenEntry struct {
	name       string
	start, end uint32
}

// sortText reorders the entries with which a text ends.
func sortText(text []byte, entries []writtenEntry) {
	isSorted := true
	for i := 1; i < len(entries) && isSorted; i++ {
		isSorted = entries[i-1].name < entries[i].name
	}
	if isSorted {
		return
	}
	order := make([]uint64, len(entries))
	for i := range order {
		order[i] = uint64(i)
	}
	sortByName(entries, order, 0)
	first := entries[0].start
	unsorted, rest := bytes.Clone(text[first:]), text[first:]
	for _, index := range order {
		rest = rest[copy(rest, unsorted[entries[index].start-first:entries[index].end-first]):]
	}
}

// sortByName sorts the indices of entries whose names are distinct, but agree before the position at.
func sortByName(entries []writtenEntry, order []uint64, at int) {
	// This bounds the recursion.
	const maxPrefix = 100
	if at > maxPrefix {
		slices.SortFunc(order, func(one, other uint64) int { return strings.Compare(entries[one].name, entries[other].name) })
		return
	}
	// A letter has one more value, for a name that has ended.
	const letterBits = 9
	indexBits := bits.Len(uint(len(entries)))
	end := at + (64-indexBits)/letterBits
	for i, index := range order {
		name, rank := entries[index].name, uint64(0)
		for j := at; j < end; j++ {
			if rank <<= letterBits; j < len(name) {
				rank += uint64(name[j]) + 1
			}
		}
		order[i] = rank<<indexBits | index
	}
	slices.Sort(order)
	for len(order) > 0 {
		rank, count := order[0]>>indexBits, 0
		for ; count < len(order) && order[count]>>indexBits == rank; count++ {
			order[count] &= 1<<indexBits - 1
		}
		if count > 1 {
			sortByName(entries, order[:count], end)
		}
		order = order[count:]
	}
}
