package faultlog

import "time"

// Outage measures how long a server that is polled periodically has not responded. The zero value describes a server
// that has not been polled yet. It is not safe for concurrent use.
type Outage struct {
	since   time.Time // the last response or the start of a long wait, by the monotonic clock; zero: neither yet
	ongoing bool
	slow    bool // the last wait was long
}

// LongWait is the wait for a trivial statement that counts as an outage.
const LongWait = 500 * time.Millisecond

// Waited records how long a trivial statement has just taken. A network that drops packets causes a late response
// rather than an error, so a long wait counts as an outage until the next [Outage.Record]. The outage may have begun
// right after the last response. If the previous wait was also long, only this wait counts, because a server that is
// always slow is not always down.
func (o *Outage) Waited(d time.Duration) {
	wasSlow := o.slow
	if o.slow = d >= LongWait; !o.slow || o.ongoing {
		return
	}
	o.ongoing = true
	if wasSlow || o.since.IsZero() {
		o.since = time.Now().Add(-d)
	}
}

// Record records whether the server responded.
func (o *Outage) Record(responded bool) {
	if o.ongoing = !responded; responded {
		o.since = time.Now()
	}
}

// Duration returns how long the outage may have lasted, or 0 if there is none. If the server never responded, it
// returns centuries.
func (o *Outage) Duration() time.Duration {
	if !o.ongoing {
		return 0
	}
	return time.Since(o.since)
}
