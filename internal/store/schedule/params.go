package schedule

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

// Params become args, so they are encrypted like args: each default in schedules.params, and the values of a trigger in
// schedule_runs.params. Names and date offsets stay readable, so that a program without the keys can check a trigger.

// DefaultField is the field of a param's encrypted default. The default's text is then the envelope.
func DefaultField(param string) payload.Field {
	return standing.DefaultField(param)
}

// GivenField is the field of the values that a trigger was given.
func GivenField() payload.Field { return payload.Field{Type: "params of a trigger"} }

// errParamsUnfit means that a run cannot have the params that the definition declares.
var errParamsUnfit = errors.New("the params do not fit the definition")

func hasEncryptedDefault(p scheduletype.Param) bool {
	return p.Default != nil && payload.IsEncrypted([]byte(*p.Default))
}

// prepareParams checks the params of a definition whose root has the given args. It returns them as they are stored, and the id of
// the key that encrypts their defaults, if any does.
func prepareParams(t *timing, rootArgs []byte, cipher payload.Cipher) (stored []scheduletype.Param, keyID string, err error) {
	if len(t.def.Params) == 0 {
		return nil, "", nil
	}
	if err := params.Check(HideDefaults(t.def.Params, false)); err != nil {
		return nil, "", invalidf("%w", err)
	}
	if !payload.IsEncrypted(rootArgs) {
		if _, err := withParams(rootArgs, nil); err != nil {
			return nil, "", invalidf("%w", err)
		}
	}
	stored = slices.Clone(t.def.Params)
	for i, p := range stored {
		switch {
		case p.Required() && !t.cron.IsManual():
			return nil, "", invalidf("the param %q is required, but a tick has no value for it; give it a default, "+
				"or use the expression @manual for a schedule that is only triggered", p.Name)
		case p.Default == nil:
		case *p.Default == jobsql.Hidden:
			return nil, "", errPlaceholder(p.Name)
		case cipher.Encrypts():
			plain, err := cipher.Decrypt(DefaultField(p.Name), []byte(*p.Default))
			if err != nil || len(plain) == 0 { // as with args, what another key has encrypted is kept
				continue
			}
			fresh, err := cipher.Encrypt(DefaultField(p.Name), plain)
			if err != nil {
				return nil, "", err
			}
			if id := payload.KeyID(fresh); id != payload.KeyID([]byte(*p.Default)) {
				stored[i].Default = new(string(fresh))
			}
			keyID = max(keyID, payload.KeyID(fresh))
		}
	}
	return stored, keyID, nil
}

// keepPeriodParam returns a new definition in which the param that names the recorded periods still comes first. If another date took
// its place, each record would stand for another day's work. Periods of another kind have records of their own.
func (s *locked) keepPeriodParam(p *Prepared) *Prepared {
	was, _ := params.Period(s.Params)
	declared := p.def.Params
	first := slices.IndexFunc(declared, scheduletype.Param.FromClock)
	i := slices.IndexFunc(declared, func(d scheduletype.Param) bool { return d.Name == was.Name && d.FromClock() })
	kind := period.KindOf(s.Params)
	if i <= first || period.KindOf(declared) != kind || period.KindOf(declared[i:]) != kind {
		return p
	}
	kept := *p
	kept.def.Params = slices.Concat(declared[:first], declared[i:i+1], declared[first:i], declared[i+1:])
	return &kept
}

func errPlaceholder(name string) error {
	return invalidf("invalid param %q: %s is the placeholder for a value that is not shown", name, jobsql.Hidden)
}

// HideDefaults returns params with a placeholder for the defaults that are encrypted, or for all defaults.
func HideDefaults(declared []scheduletype.Param, all bool) []scheduletype.Param {
	shown := slices.Clone(declared)
	for i, p := range shown {
		if hasEncryptedDefault(p) || all && p.Default != nil {
			shown[i].Default = new(jobsql.Hidden)
		}
	}
	return shown
}

// CheckGiven checks the values for a trigger. It needs no keys. Errors: [ErrInvalid].
func CheckGiven(declared []scheduletype.Param, given map[string]string) error {
	if _, err := params.Resolve(declared, given, time.Time{}); err != nil {
		return invalidf("%w", err)
	}
	for _, p := range declared {
		if given[p.Name] == jobsql.Hidden {
			return errPlaceholder(p.Name)
		}
	}
	return nil
}

// givenTo returns the params that a trigger was given, and the tick of its run. That is the time of the request, unless they name
// another period. Errors: [payload.ErrDecrypt].
func (s *locked) givenTo(r *run) (given map[string]string, tick time.Time, _ error) {
	switch {
	case r.given == nil:
		return nil, r.ScheduledAt, nil
	case s.timing == nil:
		return nil, tick, s.timingErr
	}
	err := s.db.Cipher().Decode(GivenField(), r.given, &given)
	return given, s.calendar().TimeOf(given, r.ScheduledAt), err
}

// setParams resolves the params of a run into the args of its root. Dates count from its tick in the schedule's zone, however late it
// starts. Errors: errParamsUnfit, [payload.ErrDecrypt].
func (s *step) setParams(root *treedoc.Job, r *run, given map[string]string, tick time.Time) error {
	if len(s.Params) == 0 && r.given == nil {
		return nil
	}
	if s.timing == nil {
		return s.timingErr
	}
	cipher := s.db.Cipher()
	values, err := params.Resolve(s.Params, given, tick.In(s.timing.cron.Location()))
	if err != nil {
		return errParamsUnfit
	}
	if p, ok := params.Period(s.Params); ok && r.period != nil { // its tick may have another value by now
		values[p.Name] = s.calendar().ValueOf(*r.period)
	}
	for _, p := range s.Params {
		if _, isGiven := given[p.Name]; !isGiven && hasEncryptedDefault(p) {
			plain, err := cipher.Decrypt(DefaultField(p.Name), []byte(*p.Default))
			if err != nil {
				return err
			}
			values[p.Name] = string(plain)
		}
	}
	args, err := cipher.Decrypt(payload.Args(root.Kind), root.Args)
	if err != nil {
		return err
	}
	if root.Args, err = withParams(args, values); len(root.Args) > tree.MaxArgsBytes && given != nil {
		return errParamsUnfit // an error would be tried again forever, and hold up the ticks
	}
	// A key that was made from the definition's args would make runs with different params duplicates of each other.
	if err == nil && root.DedupKey != nil && *root.DedupKey == treedoc.KeyByArgs(root.Kind, args) {
		root.DedupKey = new(treedoc.KeyByArgs(root.Kind, root.Args))
	}
	return err
}

// withParams adds values to args, in place of any fields with their names.
func withParams(args []byte, values map[string]string) (json.RawMessage, error) {
	var fields map[string]json.RawMessage
	if len(args) > 0 && json.Unmarshal(args, &fields) != nil {
		return nil, errors.New("params become fields of the root's args, so these must be a JSON object")
	}
	merged := make(map[string]any, len(fields)+len(values))
	for name, value := range fields {
		merged[name] = value
	}
	for name, value := range values {
		merged[name] = value
	}
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(merged); err != nil {
		return nil, fmt.Errorf("encode the params: %w", err)
	}
	return bytes.TrimSpace(out.Bytes()), nil
}
