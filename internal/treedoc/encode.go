package treedoc

import (
	"reflect"
	"time"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/tree"
)

// Node returns the job and its descendants as a node, which is validated when it is planned. Errors: [*Error].
func (j *Job) Node() (*tree.Node, error) { return j.node(nil) }

// OnceOnlySteps returns the keys of the children that are once-only, or whose rows are.
func (j *Job) OnceOnlySteps() (keys []string) {
	for _, child := range j.Children {
		if (child.Once || child.Meta[reserved.OnceRows] != "") && child.Key != nil {
			keys = append(keys, *child.Key)
		}
	}
	return keys
}

// All returns the job, its failure job and their descendants, level by level.
func (j *Job) All() []*Job {
	jobs := []*Job{j}
	for i := 0; i < len(jobs); i++ {
		jobs = append(jobs, jobs[i].Children...)
		if f := jobs[i].OnFailure; f != nil {
			jobs = append(jobs, f)
		}
	}
	return jobs
}

// FromPlan returns the document that defines a plan with one root. It fails if the document would lose an option.
// Errors: [*Error].
func FromPlan(plan *tree.Plan) (*Job, error) {
	jobs := make([]*Job, len(plan.Specs))
	for i := range plan.Specs {
		s := &plan.Specs[i]
		if jobs[i] = fromSpec(s); s.Parent >= 0 {
			jobs[s.Parent].Children = append(jobs[s.Parent].Children, jobs[i])
		}
	}
	again, err := jobs[0].Plan()
	if err != nil {
		return nil, err
	}
	for i := range plan.Specs {
		if jobs[i].WaitFor != nil { // its args are empty, but the plan may have them encrypted
			again.Specs[i].Args = plan.Specs[i].Args
		}
		want, got := reflect.ValueOf(plan.Specs[i]), reflect.ValueOf(again.Specs[i])
		for f := range want.Type().Fields() {
			if f.IsExported() && !sameOption(want.FieldByIndex(f.Index), got.FieldByIndex(f.Index)) {
				return nil, &Error{Path(plan.Path(i)), "a tree document cannot hold the option " + f.Name}
			}
		}
	}
	return jobs[0], jobs[0].SetFailureJob(plan.Specs[0].FailureJob())
}

// sameOption compares two values of a field of [tree.Spec].
func sameOption(a, b reflect.Value) bool {
	if at, ok := a.Interface().(time.Time); ok {
		return at.Equal(b.Interface().(time.Time))
	}
	if kind := a.Kind(); (kind == reflect.Slice || kind == reflect.Map) && a.Len() == 0 {
		return b.Len() == 0
	}
	return reflect.DeepEqual(a.Interface(), b.Interface())
}

// fromSpec returns a job without its children. It omits defaults.
func fromSpec(s *tree.Spec) *Job {
	j := &Job{
		Kind: s.Kind, Args: s.Args, Key: unless(s.ChildKey, ""), After: s.After(),
		Queue: unless(s.Queue, tree.DefaultQueue), Priority: s.Priority, Delay: durationOf(s.Delay),
		Group: unless(s.GroupKey, ""), Limit: unless(s.LimitKey, ""), MaxRunning: s.MaxRunning,
		MaxAttempts: unless(s.MaxAttempts, tree.DefaultMaxAttempts), Timeout: durationOf(s.Timeout), MaxAge: durationOf(s.MaxAge),
		DedupKey: unless(s.DedupKey, ""), DedupFor: durationOf(s.DedupFor), Tolerate: s.Tolerate, TolerateRatio: s.TolerateRatio,
		Deadline: durationOf(s.Deadline), Open: durationOf(s.SealBy), Tags: s.Tags, Meta: s.Meta,
		Once: s.Once, OnceFor: durationOf(s.OnceFor),
	}
	j.setNeeds(s.Needs())
	if s.Finalizes {
		j.Children = []*Job{}
	}
	if s.SkipOnTimeout { // other signal steps are written as they are stored: open, with the signal's name in the metadata
		j.WaitFor = &WaitFor{Name: s.Meta[reserved.Signal], Timeout: j.Open, SkipOnTimeout: true}
		j.Args, j.Open = nil, ""
	}
	if !s.DueAt.IsZero() {
		j.RunAt = s.DueAt.UTC().Format(time.RFC3339Nano)
	}
	if s.Timeout == tree.NoTimeout {
		j.Timeout = "none"
	}
	if b := s.Backoff; b != nil {
		j.Backoff = &Backoff{Base: durationOf(b.Base), Factor: b.Factor, Cap: durationOf(b.Cap), Jitter: b.Jitter}
	}
	if s.KeepFor != nil {
		j.KeepFor = Duration(s.KeepFor.String())
	}
	if s.OnLost != tree.LostRetry {
		j.OnLost = s.OnLost
	}
	if s.OnDuplicate != tree.Ignore {
		j.OnDuplicate = s.OnDuplicate
	}
	if s.OnDead != tree.Wait {
		j.OnDead = s.OnDead
	}
	return j
}

// unless returns a pointer to value, or nil if it is the default.
func unless[T comparable](value, byDefault T) *T {
	if value == byDefault {
		return nil
	}
	return &value
}

func durationOf(d time.Duration) Duration {
	if d == 0 {
		return ""
	}
	return Duration(d.String())
}
