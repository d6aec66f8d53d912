package glomers

import (
	"encoding/json"
	"reflect"
	"slices"
	"unsafe"
)

// recordVariables passes a summary of each variable to store.
func recordVariables(store func(*watchedVariable, *string)) {
	if running == nil || running.state == nil || len(watchedVariables) == 0 {
		return
	}
	quietly(func() {
		clear(stateContainers)
		listContainers(reflect.Indirect(reflect.ValueOf(running.state)))
		for _, variable := range watchedVariables {
			store(variable, new(variable.summary()))
		}
	})
}

func (variable *watchedVariable) summary() string {
	defer func() { _ = recover() }() // An unusual value must not prevent a swap.
	return summarize(reflect.ValueOf(variable.pointer), summaryBudget)
}

func asPrepared(variable *watchedVariable, summary *string) { variable.Prepared = summary }
func asRestored(variable *watchedVariable, summary *string) { variable.Restored = summary }
func asStarted(variable *watchedVariable, summary *string)  { variable.Started = summary }
func asNow(variable *watchedVariable, summary *string)      { variable.Now = summary }

//go:wasmexport glomers:node/variables@0.1.1#report
func onReportVariables() unsafe.Pointer {
	picture = "[]"
	recordVariables(asNow)
	entries := slices.Clip(watchedVariables)
	for _, warning := range running.sharingWarnings() {
		entries = append(entries, &watchedVariable{Started: new(""), Now: new(""), Warning: warning})
	}
	if len(entries) > 0 {
		text, _ := unnoticed(func() ([]byte, error) { return json.Marshal(entries) }) // Strings and numbers cannot fail.
		picture = asString(text)
	}
	picked.text, picked.length = addressOf(picture), uint32(len(picture))
	return unsafe.Pointer(&picked)
}
