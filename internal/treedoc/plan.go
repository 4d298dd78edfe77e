package treedoc

import (
	"cmp"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// Plan validates the job and its descendants, and returns them in the order of the document. Errors: [*Error].
func (j *Job) Plan() (*tree.Plan, error) {
	node, err := j.node(nil)
	if err != nil {
		return nil, err
	}
	return newPlan(Path, node)
}

// newPlan plans the nodes. path locates an invalid one in the document.
func newPlan(path func(inPlan string) string, nodes ...*tree.Node) (*tree.Plan, error) {
	plan, err := tree.NewPlan(nodes...)
	return plan, planError(path, err)
}

// planError converts an error of package tree to an [*Error].
func planError(path func(inPlan string) string, err error) error {
	if invalid, ok := errors.AsType[*tree.InvalidError](err); ok {
		field := strings.ReplaceAll(invalid.Field, " ", "_")
		field = cmp.Or(map[string]string{
			"seal_by": "open", "due_time": "run_at",
			"signal": "wait_for.name", "prompt": "wait_for.prompt", "signal_timeout": "wait_for.timeout",
			"skip_on_timeout": "wait_for.skip_on_timeout",
		}[field], field)
		problem := strings.NewReplacer("tree.NoTimeout", `"none"`, "tree.Dedup, tree.DedupByArgs or tree.DedupBy", "dedup_key",
			"tree.Dedup", "dedup_key", "tree.WaitFor", "wait_for").
			Replace(invalid.Problem)
		return &Error{strings.TrimPrefix(path(invalid.Path)+"."+field, "."), problem}
	}
	return err
}

// Path converts the position of a job in a plan ([tree.Plan.Path]) to its path in the document.
func Path(inPlan string) string {
	steps := strings.Split(inPlan, "/")[1:]
	for i, step := range steps {
		if steps[i] = "children[" + step + "]"; step == "..." {
			steps[i] = "*"
		}
	}
	return strings.Join(steps, ".")
}

// rawArgs is the args of a kind that has no Go type here.
type rawArgs struct {
	kind string
	json json.RawMessage
}

// Kind implements [tree.Args].
func (a rawArgs) Kind() string { return a.kind }

// MarshalJSON returns the args as they were written.
func (a rawArgs) MarshalJSON() ([]byte, error) { return a.json, nil }

func (j *Job) node(path position) (*tree.Node, error) {
	if err := validate.Kind(j.Kind); err != nil {
		return nil, path.errorf("kind", "%v", err)
	}
	options, err := j.timeOptions(path)
	if err != nil {
		return nil, err
	}
	if options, err = j.appendFailureOption(options, path); err != nil {
		return nil, err
	}
	if options, err = j.appendNeeds(options, path); err != nil {
		return nil, err
	}
	args := rawArgs{j.Kind, j.Args}
	if args.json == nil {
		args.json = json.RawMessage("{}")
	}
	options = append(options, j.plainOptions()...)
	node := tree.New(args, options...)
	if j.WaitFor != nil {
		if node, err = j.waitingStep(path, options); err != nil {
			return nil, err
		}
	}
	if j.Children != nil {
		node.Add()
	}
	for i, child := range j.Children {
		path = append(path, i)
		below, err := child.node(path)
		if err != nil {
			return nil, err
		}
		node.Add(below)
		path = path[:len(path)-1]
	}
	return node, nil
}

// waitingStep returns the node of a job with wait_for.
func (j *Job) waitingStep(path position, options []tree.Option) (_ *tree.Node, err error) {
	var timeout time.Duration
	switch {
	case j.Kind != tree.SignalKind:
		return nil, path.errorf("kind", "must be %q for a job with wait_for", tree.SignalKind)
	case j.Args != nil:
		return nil, path.errorf("args", "cannot be used with wait_for; use its prompt")
	case j.Open != "" || j.Timeout != "":
		return nil, path.errorf("wait_for", "cannot be used with open or timeout; it has a timeout of its own")
	case j.WaitFor.Timeout != "" && j.WaitFor.Timeout != "none":
		if timeout, err = input.DurationOrSeconds(string(j.WaitFor.Timeout)); err != nil {
			return nil, path.errorf("wait_for.timeout", "%v", err)
		}
	}
	if j.WaitFor.Prompt != "" {
		options = append(options, tree.Prompt(j.WaitFor.Prompt))
	}
	if j.WaitFor.SkipOnTimeout {
		options = append(options, tree.SkipOnTimeout())
	}
	return tree.WaitFor(j.WaitFor.Name, timeout, options...), nil
}

// ifSet returns the option for a value, or nil for the zero value.
func ifSet[T comparable](value T, option func(T) tree.Option) tree.Option {
	if value == *new(T) {
		return nil
	}
	return option(value)
}

// ifGiven returns the option for an optional value, or nil if there is none.
func ifGiven[T any](value *T, option func(T) tree.Option) tree.Option {
	if value == nil {
		return nil
	}
	return option(*value)
}

// plainOptions returns the options that need no parsing. None refers to j, which is several times as large as its node.
func (j *Job) plainOptions() []tree.Option {
	var options []tree.Option
	if tags := j.Tags; tags != nil {
		options = append(options, func(s *tree.Spec) { s.Tags = tags })
	}
	if meta := j.Meta; len(meta) > 0 {
		options = append(options, func(s *tree.Spec) { s.Meta = meta })
	}
	if j.After != nil {
		options = append(options, tree.After(j.After...))
	}
	if j.Once {
		options = append(options, tree.Once())
	}
	if j.Expect != nil {
		options = append(options, tree.Expect(j.Expect...))
	}
	for _, option := range []tree.Option{ // after Meta, to which some of them add
		ifGiven(j.Queue, tree.Queue), ifGiven(j.Key, tree.Key), ifGiven(j.Group, tree.Group), ifGiven(j.Limit, tree.Limit),
		ifGiven(j.DedupKey, tree.Dedup), ifGiven(j.Subject, tree.Subject), ifGiven(j.Origin, tree.Origin), ifGiven(j.Share, tree.Share),
		ifGiven(j.MaxAttempts, tree.MaxAttempts), ifSet(j.Priority, tree.Priority), ifSet(j.MaxRunning, tree.MaxRunning),
		ifSet(j.Tolerate, tree.Tolerate), ifSet(j.TolerateRatio, tree.TolerateRatio), ifSet(j.OnMissing, tree.OnMissing),
		ifSet(j.OnDead, tree.OnDead), ifSet(j.OnDuplicate, tree.OnDuplicate), ifSet(j.OnLost, tree.OnLost),
	} {
		if option != nil {
			options = append(options, option)
		}
	}
	return options
}

// timeOptions parses the job's durations and due time.
func (j *Job) timeOptions(path position) (options []tree.Option, err error) {
	parse := func(field string, text Duration) (d time.Duration) {
		var invalid error
		switch {
		case text == "":
		case field == "timeout" && (text == "none" || text == "-1"): // answers have -1
			return tree.NoTimeout
		default:
			d, invalid = input.DurationOrSeconds(string(text))
		}
		if invalid != nil && err == nil {
			err = path.errorf(field, "%v", invalid)
		}
		return d
	}
	for _, d := range []struct {
		field  string
		text   Duration
		option func(time.Duration) tree.Option
	}{
		{"delay", j.Delay, tree.Delay},
		{"timeout", j.Timeout, tree.Timeout},
		{"max_age", j.MaxAge, tree.MaxAge},
		{"dedup_for", j.DedupFor, tree.DedupFor},
		{"once_for", j.OnceFor, tree.OnceFor},
		{"deadline", j.Deadline, tree.Deadline},
		{"open", j.Open, tree.Open},
		{"keep_for", j.KeepFor, tree.KeepFor},
	} {
		if d.text != "" {
			options = append(options, d.option(parse(d.field, d.text)))
		}
	}
	if b := j.Backoff; b != nil {
		backoff := tree.Backoff{Base: parse("backoff.base", b.Base), Factor: b.Factor, Cap: parse("backoff.cap", b.Cap), Jitter: b.Jitter}
		options = append(options, tree.WithBackoff(backoff))
	}
	if err != nil || j.RunAt == "" {
		return options, err
	}
	switch at, err := input.Time(j.RunAt); {
	case j.Delay != "":
		return nil, path.errorf("run_at", "cannot be used with delay")
	case err != nil, at.At.IsZero():
		return nil, path.errorf("run_at", "invalid time %q: expected a time such as 2026-01-31T15:04:05Z; for a duration, use delay",
			clip.String(j.RunAt, 60))
	default:
		return append(options, tree.At(at.At)), nil
	}
}
