// Package log is a second package of the program.
package log

// Log counts entries.
type Log struct{ length int }

// Append is small enough to be inlined.
func (l *Log) Append() int {
	l.length++ // runs
	return l.length
}

// InstallSnapshot has no caller, so the linker removes it.
func InstallSnapshot[T any](l *Log, _ T) {
	// not counted
	l.length = 0 // never runs
}
