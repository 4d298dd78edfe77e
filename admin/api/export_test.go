package api

import (
	"net/http"
	"time"
)

// SetEventTicks makes a handler look for changes whenever ticks delivers, instead of every second.
func SetEventTicks(handler http.Handler, ticks <-chan time.Time) {
	handler.(*server).events.ticks = ticks
}

// Listeners returns the number of a handler's event streams.
func Listeners(handler http.Handler) int {
	return handler.(*server).events.count()
}

// SetPollInterval sets how often a handler's waiting claims look for jobs without a wake-up.
func SetPollInterval(handler http.Handler, d time.Duration) {
	handler.(*server).work.PollInterval = d
}

// SleepingClaims returns how many claims wait for a job.
func SleepingClaims(handler http.Handler) int { return handler.(*server).work.Sleeping() }

// UploadsFillMemory reports whether large uploads have reserved all that they may.
func UploadsFillMemory(handler http.Handler) bool {
	large := handler.(*server).memory.received.large.bytes
	if !large.TryAcquire(1) {
		return true
	}
	large.Release(1)
	return false
}

// TakeLargeMemory leaves no memory for handling large requests.
func TakeLargeMemory(handler http.Handler) (release func()) {
	large, taken := handler.(*server).memory.decoded.large.bytes, int64(0)
	for large.TryAcquire(1 << 20) {
		taken += 1 << 20
	}
	return func() { large.Release(taken) }
}
