package treedoc

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/util/bounded"
	"github.com/coppicehq/coppice/tree"
)

// Need is a [tree.Need].
type Need struct {
	Schedule string   `json:"schedule,omitempty" doc:"The name of a schedule or a pipeline."`
	Step     string   `json:"step,omitempty" doc:"One of its steps; by default, the whole run."`
	Previous bool     `json:"previous,omitempty" doc:"Instead of a schedule: this step in the period before."`
	Latest   bool     `json:"latest,omitempty" doc:"Instead of the periods that overlap: that of the last tick at or before this run's."`
	From     string   `json:"from,omitempty" doc:"Moves the start of this run's period, such as -6d."`
	To       string   `json:"to,omitempty" doc:"Moves its end."`
	Timeout  Duration `json:"timeout,omitempty" doc:"How long the step waits before it becomes a dead letter; by default, indefinitely."`
}

// Parse converts the need. It checks only the form of the timeout; planning checks the rest.
func (n Need) Parse() (need tree.Need, err error) {
	need = tree.Need{Schedule: n.Schedule, Step: n.Step, Previous: n.Previous, Latest: n.Latest, From: n.From, To: n.To}
	if n.Timeout != "" && n.Timeout != "none" {
		need.Timeout, err = input.DurationOrSeconds(string(n.Timeout))
	}
	return need, err
}

// needList is the needs of a job while they are decoded.
type needList []Need

// UnmarshalJSON counts the values before it decodes them.
func (l *needList) UnmarshalJSON(data []byte) error {
	if bounded.Check(data, bounded.Limits{Values: 20 * tree.MaxNeeds}) != nil {
		return fmt.Errorf("too many items: a step has at most %d needs", tree.MaxNeeds)
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	err := decoder.Decode((*[]Need)(l))
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		if _, wrong.Field, _ = strings.Cut(wrong.Field, "."); wrong.Field == "" { // it begins with the need's index
			return errors.New(`expected a list of objects, such as [{"schedule": "orders", "step": "load"}, {"previous": true}]`)
		}
	}
	return err
}

func (j *Job) appendNeeds(options []tree.Option, path position) ([]tree.Option, error) {
	if len(j.Needs) == 0 {
		return options, nil
	}
	needs := make([]tree.Need, len(j.Needs))
	for i, n := range j.Needs {
		var err error
		if needs[i], err = n.Parse(); err != nil {
			return nil, path.errorf(fmt.Sprintf("needs[%d].timeout", i), "%v", err)
		}
	}
	return append(options, tree.Needs(needs...)), nil
}

// setNeeds writes the needs of a planned job as a field, instead of its metadata.
func (j *Job) setNeeds(needs []tree.Need) {
	for _, n := range needs {
		j.Needs = append(j.Needs, Need{
			Schedule: n.Schedule, Step: n.Step, Previous: n.Previous, Latest: n.Latest, From: n.From, To: n.To, Timeout: durationOf(n.Timeout),
		})
	}
	if len(needs) > 0 {
		j.Meta = maps.Clone(j.Meta)
		delete(j.Meta, reserved.Needs)
	}
}
