package workconfig

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/input"
)

// UnlimitedGrace is the grace "none". It is the longest duration, so a timer accepts it, but a sum overflows.
const UnlimitedGrace time.Duration = math.MaxInt64

// Grace reads the time that running jobs get at a shutdown: "none", or a duration in the syntax of parse.
func Grace(text string, parse func(string) (time.Duration, error)) (time.Duration, error) {
	if strings.EqualFold(strings.TrimSpace(text), "none") {
		return UnlimitedGrace, nil
	}
	d, err := parse(text)
	if err == nil && (d < 0 || d > MaxGrace) {
		err = fmt.Errorf("%v is outside 0s to %v", d, MaxGrace)
	}
	if err != nil {
		return 0, fmt.Errorf(`%w; for no limit, use "none"`, err)
	}
	return d, nil
}

// GraceText is the inverse of [Grace].
func GraceText(grace time.Duration) string {
	if grace == UnlimitedGrace {
		return "none"
	}
	return grace.String()
}

func fileGrace(text string) (*time.Duration, error) {
	d, err := Grace(text, input.DurationOrSeconds)
	return &d, err
}
