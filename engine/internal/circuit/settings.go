package circuit

import (
	"cmp"
	"fmt"
	"time"
)

// Default values for [Settings].
const (
	DefaultFailures = 5
	DefaultWithin   = time.Minute
	DefaultShare    = 0.5
	DefaultCooldown = 30 * time.Second
)

// Settings has the fields of engine.CircuitConfig, which documents them.
type Settings struct {
	Failures int
	Within   time.Duration
	Share    float64
	Cooldown time.Duration
	Probes   int
	Counts   func(err error) bool
}

// WithDefaults replaces zero fields with their defaults and returns all validation errors.
func (c Settings) WithDefaults() (Settings, []error) {
	c.Failures = cmp.Or(c.Failures, DefaultFailures)
	c.Within = cmp.Or(c.Within, DefaultWithin)
	c.Share = cmp.Or(c.Share, DefaultShare)
	c.Cooldown = cmp.Or(c.Cooldown, DefaultCooldown)
	c.Probes = cmp.Or(c.Probes, 1)
	var errs []error
	for _, n := range []struct {
		name string
		n    int
	}{{"Failures", c.Failures}, {"Probes", c.Probes}} {
		if n.n < 1 || n.n > 10_000 {
			errs = append(errs, fmt.Errorf("circuit: %s: %d is outside 1 to 10000", n.name, n.n))
		}
	}
	for _, d := range []struct {
		name string
		d    time.Duration
	}{{"Within", c.Within}, {"Cooldown", c.Cooldown}} {
		if d.d < 10*time.Millisecond || d.d > 24*time.Hour {
			errs = append(errs, fmt.Errorf("circuit: %s: %v is outside 10ms to 24h", d.name, d.d))
		}
	}
	if !(c.Share <= 1) { // written so that NaN fails
		errs = append(errs, fmt.Errorf("circuit: Share: %v is more than 1", c.Share))
	}
	return c, errs
}
