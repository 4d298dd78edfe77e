package input

import (
	"encoding/json"
	"math"
	"time"
)

// DurationOrSeconds parses a length of time in a JSON document: a number of seconds, as responses have it, or a [Duration].
func DurationOrSeconds(text string) (time.Duration, error) {
	var seconds *float64
	if json.Unmarshal([]byte(text), &seconds) != nil || seconds == nil {
		return Duration(text)
	}
	nanos := math.Round(*seconds * float64(time.Second))
	if math.Abs(nanos) >= math.MaxInt64 {
		return 0, invalid("duration", text, "out of range")
	}
	return time.Duration(nanos), nil
}
