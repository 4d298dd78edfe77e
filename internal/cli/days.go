package cli

import (
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/tree"
)

// days is a flag for a retention. The command checks its range.
type days struct {
	time.Duration // the longest retention that can be stored, if forever is set

	forever bool
}

// String returns what Set takes.
func (d *days) String() string {
	switch {
	case d.forever:
		return "forever"
	case d.Duration == 0:
		return ""
	}
	return d.Duration.String()
}

// Type names the type in the help.
func (*days) Type() string { return "retention" }

// Set parses a retention.
func (d *days) Set(text string) (err error) {
	if d.Duration, d.forever, err = input.Retention(text); d.forever {
		d.Duration = tree.MaxDuration
	}
	return err
}

// daysOrNone is a flag for a retention that may also be "none".
type daysOrNone struct {
	*days

	none *bool
}

// Set parses a retention or "none".
func (d *daysOrNone) Set(text string) error {
	if *d.none = strings.EqualFold(strings.TrimSpace(text), "none"); *d.none {
		*d.days = days{}
		return nil
	}
	return d.days.Set(text)
}
