package input

import "time"

// Lifetime parses the time until something expires: a positive [Duration], or "never", for which it returns zero.
func Lifetime(text string) (time.Duration, error) {
	if Canonical(text) == "never" {
		return 0, nil
	}
	d, err := Duration(text)
	if err == nil && d <= 0 {
		return 0, invalid("duration", text, `expected more than 0, or "never"`)
	}
	return d, err
}
