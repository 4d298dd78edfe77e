package faultlog

import "time"

// Outage measures for how long a server that is asked now and then has not answered. The zero value is of one that
// was not asked yet. It is not safe for concurrent use.
type Outage struct {
	since   time.Time // the last answer, or the start of a long wait; with its monotonic reading; zero: there was neither
	ongoing bool
	slow    bool // the newest wait was long
}

// Stopwatch returns a function that tells the time since this call, by the monotonic clock.
func Stopwatch() (elapsed func() time.Duration) {
	began := time.Now()
	return func() time.Duration { return time.Since(began) }
}

// longWait is the wait for a trivial statement that counts as an outage.
const longWait = 500 * time.Millisecond

// Waited notes how long a trivial statement has just taken. A network that drops packets causes no error, only a late answer, so a
// long wait is an outage until the next [Outage.Record]. It may have begun right after the last answer. But if the wait before was long too,
// only the wait itself counts: a server that is always slow is not always away.
func (o *Outage) Waited(d time.Duration) {
	wasSlow := o.slow
	if o.slow = d >= longWait; !o.slow || o.ongoing {
		return
	}
	o.ongoing = true
	if wasSlow || o.since.IsZero() {
		o.since = time.Now().Add(-d)
	}
}

// Record notes whether the server answered.
func (o *Outage) Record(answered bool) {
	if o.ongoing = !answered; answered {
		o.since = time.Now()
	}
}

// Duration is how long the outage may have lasted, centuries if the server never answered; 0 if there is none.
func (o *Outage) Duration() time.Duration {
	if !o.ongoing {
		return 0
	}
	return time.Since(o.since)
}
