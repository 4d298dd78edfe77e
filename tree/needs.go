package tree

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/offset"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/validate"
)

// MaxNeeds is how many needs one step can have. They do not count toward [MaxMetaBytes].
const MaxNeeds = 1_000

// Need names work of another run that a step waits for. It covers all periods of a schedule that overlap the period of the
// step's own run, or else the latest earlier one.
type Need struct {
	// Schedule is the name of a schedule or a pipeline.
	Schedule string
	// Step is the key of a child of that schedule's root, or its kind if it has no key. Empty means the whole run.
	Step string
	// Previous names this step in the period before, instead of Schedule, Step, From and To. The first period does not wait.
	Previous bool
	// From and To move the start and the end of the run's period by a number of s, m, h, d, w or mo. For the run of a day,
	// a From of "-6d" covers seven days.
	From, To string
	// Timeout is how long the step waits for this need before it becomes a dead letter. Zero means indefinitely.
	Timeout time.Duration
	// Latest needs the period of the schedule's last tick at or before this run's tick, instead of the periods that overlap. A report
	// on yesterday that runs at 04:00 then waits for the sync of 02:00 that night. It cannot be combined with From and To.
	Latest bool
}

// String describes the need without its timeout, such as "orders:load from -6d".
func (n Need) String() string {
	if n.Previous {
		return "previous"
	}
	text := n.Schedule
	if n.Step != "" {
		text += ":" + n.Step
	}
	if n.Latest {
		text += " (latest)"
	}
	if n.From != "" {
		text += " from " + n.From
	}
	if n.To != "" {
		text += " to " + n.To
	}
	return text
}

// Needs blocks a step and its descendants until work of other runs has completed. A step is a child of the root of a schedule's
// tree. It holds no slot and uses no attempt while it waits, and it gets no results from its needs. Several calls accumulate.
// To wait for a step of the same run, use [After].
func Needs(needs ...Need) Option {
	needs = slices.Clone(needs)
	return func(s *Spec) { s.needs = append(slices.Clip(s.needs), needs...) }
}

// Needs returns the step's needs in the order of their declaration, without duplicates.
func (s *Spec) Needs() []Need { return slices.Clone(s.needs) }

func (n Need) check() error {
	switch {
	case n.Timeout < 0 || n.Timeout > MaxDuration:
		return fmt.Errorf("the timeout %v is outside 0 to %v", n.Timeout, MaxDuration)
	case n.Previous && n != (Need{Previous: true, Timeout: n.Timeout}):
		return errors.New("previous cannot be used with a schedule, a step, latest, from or to")
	case n.Latest && n.From+n.To != "":
		return errors.New("latest cannot be used with from or to")
	case n.Previous:
		return nil
	}
	if err := validate.Key(n.Schedule); err != nil {
		return fmt.Errorf("the schedule %w", err)
	}
	if err := validate.Key(n.Step); err != nil && n.Step != "" {
		return fmt.Errorf("the step %w", err)
	}
	for _, text := range []string{n.From, n.To} {
		if _, err := offset.Parse(text); err != nil {
			return fmt.Errorf("invalid offset %q: %w", clip.String(text, 40), err)
		}
	}
	return nil
}

// checkNeeds validates the needs, and stores them in the metadata. It drops those of copied metadata.
func (s *Spec) checkNeeds() error {
	switch {
	case len(s.needs) == 0:
		if _, copied := s.Meta[reserved.Needs]; copied {
			s.Meta = maps.Clone(s.Meta)
			delete(s.Meta, reserved.Needs)
		}
		return nil
	case !s.isStep:
		return fieldErrorf("needs", "applies only to a step of a schedule; make this job a child that the root is inserted with")
	case len(s.needs) > MaxNeeds:
		return fieldErrorf("needs", "%d needs are more than %d", len(s.needs), MaxNeeds)
	}
	var distinct []Need
	var stored []storedNeed
	seen := map[Need]bool{}
	for _, n := range s.needs {
		if err := n.check(); err != nil {
			return fieldErrorf("needs", "%v", err)
		}
		if !seen[n] {
			seen[n] = true
			distinct = append(distinct, n)
			stored = append(stored, storedNeed{
				Schedule: n.Schedule, Step: n.Step, Previous: n.Previous, Latest: n.Latest, From: n.From, To: n.To,
				TimeoutMillis: (n.Timeout + time.Millisecond - 1).Milliseconds(),
			})
		}
	}
	text, _ := json.Marshal(stored) // strings and numbers always encode
	Meta(reserved.Needs, string(text))(s)
	s.needs = distinct
	s.blocked = true
	return nil
}

// storedNeed is an element of the JSON list in the metadata.
type storedNeed struct {
	Schedule      string `json:"schedule,omitempty"`
	Step          string `json:"step,omitempty"`
	Previous      bool   `json:"previous,omitempty"`
	Latest        bool   `json:"latest,omitempty"`
	From          string `json:"from,omitempty"`
	To            string `json:"to,omitempty"`
	TimeoutMillis int64  `json:"timeout_ms,omitempty"`
}
