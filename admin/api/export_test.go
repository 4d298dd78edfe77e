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
