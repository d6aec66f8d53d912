package glomers

// This file logs the one-way messages that reach no handler: the first for each reason, and every thousandth of all.

import (
	"fmt"
	"log/slog"
	"slices"
)

const (
	maxDropReasons  = 32
	dropLogInterval = 1000
)

var drops struct {
	reasons []string
	count   int
}

// logDropped ignores a request, whose sender gets an error. It bypasses slog, which the plugin may have silenced.
func logDropped(msg Message, reason string) {
	if msg.wantsAnswer {
		return
	}
	isNew := len(drops.reasons) < maxDropReasons && !slices.Contains(drops.reasons, reason)
	if isNew {
		drops.reasons = append(drops.reasons, reason)
	}
	drops.count++
	if isNew || drops.count%dropLogInterval == 0 {
		contractLog(levelOf(slog.LevelWarn), fmt.Sprintf("message from %s dropped: %s", msg.Src, reason))
	}
}
