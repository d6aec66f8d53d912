package glomers

// This file summarizes the plugin's top-level variables, so that the host can name those that a swap resets (`variables` in
// wit/node.wit). A summary ignores the order of members, and handles such as locks, loggers and timers.

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
)

// summaryBudget is about how many values of a variable are read. A container with more members is summarized by their number.
const summaryBudget = 400

type watchedVariable struct {
	Name     string  `json:"name"`
	File     string  `json:"file"`
	Line     int     `json:"line"`
	Prepared *string `json:"prepared"`
	Restored *string `json:"restored"`
	Started  *string `json:"started"`
	Now      *string `json:"now"`
	Warning  string  `json:"warning,omitempty"`
	pointer  any
}

var watchedVariables = []*watchedVariable{}

// WatchVariable is for the code that `host build` generates. A plugin need not call it.
func WatchVariable(name, file string, line int, pointer any) {
	watchedVariables = append(watchedVariables, &watchedVariable{Name: name, File: file, Line: line, pointer: pointer})
}

// libraryData lists the structs of the standard library and the SDK that hold a plugin's data, by the start of their names.
var libraryData = []string{"atomic.", "list.", "ring.", "big.", "bytes.Buffer", "strings.Builder", "time.Time", "glomers.Message"}

// handlePackages are those whose other structs are handles.
var handlePackages = []string{
	"bufio", "context", "encoding/json", "glomers", "log", "log/slog", "math/rand", "math/rand/v2", "os", "regexp", "strings", "sync", "time",
}

// isHandleValue reports whether a value is a lock, a logger or the like, or is the saved state.
func isHandleValue(value reflect.Value) bool {
	if state := reflect.ValueOf(running.state); value.CanAddr() && value.Addr().Type() == state.Type() {
		if value.Addr().UnsafePointer() == state.UnsafePointer() {
			return true
		}
	}
	name, path := value.Type().String(), value.Type().PkgPath()
	if value.Kind() != reflect.Struct || slices.ContainsFunc(libraryData, func(it string) bool { return strings.HasPrefix(name, it) }) {
		return false
	}
	return slices.Contains(handlePackages, path) || strings.HasPrefix(path, "golang.org/x/") || strings.HasSuffix(name, "Logger")
}

// stateContainers holds the maps and pointers in the fields of the state. A swap refills them, so a variable that refers to one
// is summarized by that fact, and not by the contents.
var stateContainers = map[reference]bool{}

// listContainers adds those of a part of the state to stateContainers.
func listContainers(value reflect.Value) {
	switch value.Kind() {
	case reflect.Struct:
		for i := range value.NumField() {
			if field := value.Type().Field(i); (field.IsExported() || field.Anonymous) && field.Tag.Get("json") != "-" {
				listContainers(value.Field(i))
			}
		}
	case reflect.Map, reflect.Pointer:
		if value.IsNil() || stateContainers[reference{value.Type(), value.UnsafePointer()}] {
			return
		}
		stateContainers[reference{value.Type(), value.UnsafePointer()}] = true
		if value.Kind() == reflect.Pointer && len(stateContainers) < summaryBudget {
			listContainers(value.Elem())
		}
	}
}

// summarize returns an empty string if the value holds no data.
func summarize(value reflect.Value, budget int) string {
	if !value.IsValid() || budget < 0 {
		return ""
	}
	if value.Type() == reflect.TypeFor[sync.Map]() && value.CanAddr() {
		entries := map[any]any{}
		for key, member := range (*sync.Map)(value.Addr().UnsafePointer()).Range {
			if entries[key] = member; len(entries) > budget {
				break
			}
		}
		return summarize(reflect.ValueOf(entries), budget)
	}
	if isHandleValue(value) {
		return ""
	}
	if kind := value.Kind(); (kind == reflect.Map || kind == reflect.Pointer) && stateContainers[reference{value.Type(), value.UnsafePointer()}] {
		return "@state"
	}
	switch value.Kind() {
	case reflect.Pointer, reflect.Interface:
		return summarize(value.Elem(), budget-1)
	case reflect.Struct, reflect.Map, reflect.Slice, reflect.Array:
		return summarizeMembers(value, budget)
	case reflect.String:
		text := value.String()
		return fmt.Sprintf("%d%q", len(text), text[:min(20, len(text))]+text[max(20, len(text))-20:])
	case reflect.Bool:
		return fmt.Sprint(value.Bool())
	}
	// Formatting the value itself would call the plugin's String method.
	switch {
	case value.CanInt():
		return fmt.Sprint(value.Int())
	case value.CanUint():
		return fmt.Sprint(value.Uint())
	case value.CanFloat():
		return fmt.Sprint(value.Float())
	}
	return ""
}

func summarizeMembers(value reflect.Value, budget int) string {
	var parts []string
	if value.Kind() == reflect.Struct {
		if value.NumField() == 0 {
			return "{}" // It marks the elements of a set.
		}
		for i := range value.NumField() {
			if text := summarize(value.Field(i), budget/value.NumField()); text != "" {
				parts = append(parts, value.Type().Field(i).Name+":"+text)
			}
		}
	} else {
		share := budget/(value.Len()+1) - 1
		for key, member := range value.Seq2() {
			if share < 2 {
				if member.Kind() != reflect.Slice && member.Kind() != reflect.Map && summarize(member, min(budget-1, 8)) == "" {
					return ""
				}
				return fmt.Sprint("#", value.Len())
			}
			if text := summarize(member, share); text != "" && value.Kind() == reflect.Map {
				parts = append(parts, summarize(key, share)+":"+text)
			} else if text != "" {
				parts = append(parts, text)
			}
		}
	}
	if slices.Sort(parts); len(parts) == 0 {
		return ""
	}
	return "[" + strings.Join(parts, ",") + "]"
}
