//go:build !linux

package delay

import "time"

// newSleeper returns a function that sleeps.
func newSleeper() (sleep func(time.Duration), release func()) { return coarseSleep, func() {} }
