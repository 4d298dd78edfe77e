//go:build !linux

package pglocal_test

// tmpfsOr returns the folder given.
func tmpfsOr(fallback string) string { return fallback }
