//go:build !wasip1

package glomers

// quietly calls fn. Only in the host must that leave no trace in the scheduler and the random numbers.
func quietly(fn func()) { fn() }
