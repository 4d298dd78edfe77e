package validate

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/coppicehq/coppice/internal/clip"
)

// Kind returns an error if kind is invalid.
func Kind(kind string) error { return Name(kind, MaxKindBytes) }

// Queue returns an error if a queue's name is invalid.
func Queue(name string) error { return Name(name, MaxQueueBytes) }

// Key returns an error if a dedup key, child key, group key or limit key is invalid.
func Key(key string) error { return Name(key, MaxKeyBytes) }

// Step returns an error if the name of a once-only effect is invalid. It must not contain [StepSeparator].
func Step(name string) error {
	if strings.Contains(name, StepSeparator) {
		return fmt.Errorf("%q has %q in it, which separates step names: name one step at a time", clip.String(name, 40), StepSeparator)
	}
	return Key(name)
}

// StepSeparator separates the names of a job's once-only effects when several are in flight.
const StepSeparator = ", "

// Tags returns an error if a job's tags are invalid.
func Tags(tags []string) error {
	if len(tags) > MaxTags {
		return fmt.Errorf("%d are more than %d", len(tags), MaxTags)
	}
	for _, t := range tags {
		if err := Name(t, MaxTagBytes); err != nil {
			return err
		}
	}
	return nil
}

// Name validates a name that people type, compare and see in lists.
func Name(s string, limit int) error {
	switch {
	case s == "":
		return fmt.Errorf("is empty")
	case len(s) > limit:
		return fmt.Errorf("%q has %d bytes, more than %d", clip.String(s, 40), len(s), limit)
	}
	if err := Text(s); err != nil {
		return fmt.Errorf("%q %w", clip.String(s, 40), err)
	}
	if strings.TrimSpace(s) == "" {
		return fmt.Errorf("%q is blank", clip.String(s, 40))
	}
	return nil
}

// Text rejects what PostgreSQL's text type cannot hold.
func Text(s string) error {
	if !utf8.ValidString(s) {
		return fmt.Errorf("is not valid UTF-8")
	}
	if strings.IndexByte(s, 0) >= 0 {
		return fmt.Errorf("holds a NUL character, which PostgreSQL cannot store")
	}
	return nil
}
