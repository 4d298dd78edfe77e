package testdb

import "time"

// Paced wraps a polled condition so that it is evaluated less often the longer the wait lasts: after each evaluation
// it reports false for a quarter of the time waited so far, and for 50 ms at most. At a fixed short interval, the
// queries of a waiting test cost more than the work that it waits for. The result is not safe for concurrent use.
func Paced(holds func() bool) func() bool {
	start := time.Now()
	next := start
	return func() bool {
		if time.Now().Before(next) {
			return false
		}
		held := holds()
		next = time.Now().Add(min(time.Since(start)/4, 50*time.Millisecond))
		return held
	}
}
