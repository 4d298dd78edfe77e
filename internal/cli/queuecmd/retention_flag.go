package queuecmd

import (
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/tree"
)

// retentionValue is a flag value for a retention period. The command checks its range.
type retentionValue struct {
	time.Duration // the longest retention that can be stored, if forever is set

	forever bool
}

// String returns the value in a form that Set accepts.
func (d *retentionValue) String() string {
	switch {
	case d.forever:
		return "forever"
	case d.Duration == 0:
		return ""
	}
	return d.Duration.String()
}

// Type names the type in the help.
func (*retentionValue) Type() string { return "retention" }

// Set parses a retention.
func (d *retentionValue) Set(text string) (err error) {
	if d.Duration, d.forever, err = input.Retention(text); d.forever {
		d.Duration = tree.MaxDuration
	}
	return err
}

// retentionOrNone is a [retentionValue] that also accepts "none".
type retentionOrNone struct {
	*retentionValue

	none *bool
}

// Set parses a retention or "none".
func (d *retentionOrNone) Set(text string) error {
	if *d.none = strings.EqualFold(strings.TrimSpace(text), "none"); *d.none {
		*d.retentionValue = retentionValue{}
		return nil
	}
	return d.retentionValue.Set(text)
}
