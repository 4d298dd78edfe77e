// Package treedoc reads the JSON document that defines a job or a tree. docs/reference/documents.md describes the format.
package treedoc

import (
	"encoding/json"
	"strings"

	"github.com/coppicehq/coppice/tree"
)

// Job defines a job and its descendants. Its fields are the options of package tree, with the same defaults.
// The JSON Schema, the insert flags and the document types of the clients are derived from them.
type Job struct {
	Kind     string          `json:"kind" doc:"Selects the handler. It is coppice.signal for a job with wait_for."`
	Args     json.RawMessage `json:"args,omitempty" doc:"Any JSON of at most 1 MiB; by default, {}. Numbers keep their digits."`
	Children []*Job          `json:"children,omitzero" doc:"The jobs to wait for. Even an empty list makes this job a finalizer."`
	Key      *string         `json:"key,omitempty" doc:"Names a child among its siblings."`
	After    []string        `json:"after,omitempty" doc:"The keys of the siblings that must complete before it and its descendants start."`
	Needs    []Need          `json:"needs,omitempty" doc:"Of a step of a schedule: the work of other runs that must complete before it starts."`

	Queue    *string  `json:"queue,omitempty" doc:"By default, default. Children do not inherit it."`
	Priority int      `json:"priority,omitempty" doc:"Lower values run first, from -32768 to 32767."`
	Delay    Duration `json:"delay,omitempty" doc:"The time until it is due. Durations are seconds, or strings such as 90m."`
	RunAt    string   `json:"run_at,omitempty" doc:"When it is due, such as 2026-01-31T15:04:05Z. An alternative to delay."`
	Group    *string  `json:"group,omitempty" doc:"Jobs of a group run one at a time, in order."`
	Limit    *string  `json:"limit,omitempty" doc:"The key whose concurrency and rate limits apply."`

	MaxRunning int `json:"max_running,omitempty" doc:"Of a root: how many jobs of its tree may run at once."`

	MaxAttempts *int            `json:"max_attempts,omitempty" doc:"From 1 to 10,000; by default, 10."`
	Timeout     Duration        `json:"timeout,omitempty" doc:"Of one attempt, or none. By default, the worker decides."`
	MaxAge      Duration        `json:"max_age,omitempty" doc:"How long after the insert it may be retried."`
	Backoff     *Backoff        `json:"backoff,omitempty"`
	OnLost      tree.LostPolicy `json:"on_lost,omitempty" enum:"retry,dead_letter" doc:"What happens if its worker dies."`

	DedupKey    *string              `json:"dedup_key,omitempty" doc:"A key that only one live job can hold."`
	DedupFor    Duration             `json:"dedup_for,omitempty" doc:"How long it keeps the key after it completes."`
	OnDuplicate tree.DuplicatePolicy `json:"on_duplicate,omitempty" enum:"ignore,replace,skip" doc:"What happens if the key is held."`

	Once    bool     `json:"once,omitempty" doc:"Of a step or one of its rows: its work happens at most once for its period, whoever runs it again."`
	OnceFor Duration `json:"once_for,omitempty" doc:"Of the jobs with its dedup key, no other does the work for this long after one has. It implies dedup_for."`

	OnDead        tree.DeadPolicy `json:"on_dead,omitempty" enum:"wait,proceed,fail" doc:"What a finalizer does if a child dies."`
	Tolerate      int             `json:"tolerate,omitempty" doc:"How many dead children count as settled."`
	TolerateRatio float64         `json:"tolerate_ratio,omitempty" doc:"The share of its children that may be dead, from 0 to 1."`
	Deadline      Duration        `json:"deadline,omitempty" doc:"How long after the insert it and its descendants are cancelled."`
	Open          Duration        `json:"open,omitempty" doc:"Leaves it open to more children; it must be sealed within this time."`

	OnMissing tree.MissingPolicy `json:"on_missing,omitempty" enum:"proceed,cancel" doc:"What a finalizer does if a child is cancelled or deleted."`

	OnFailure       *Job     `json:"on_failure,omitempty" doc:"Of a root: the job to insert, as a separate tree, when this tree fails."`
	OnFailureWhen   []string `json:"on_failure_when,omitempty" doc:"Which failures count: dead, stalled or cancelled. By default, all."`
	OnFailureUndoes bool     `json:"on_failure_undoes,omitempty" doc:"That job undoes the work: a stall stops the tree, and a retry needs allow_undone."`

	Subject *string `json:"subject,omitempty" doc:"Who or what waits for it, such as user:42. Children inherit it."`
	Origin  *string `json:"origin,omitempty" doc:"Where it comes from, which determines its impact. Children inherit it."`
	Share   *string `json:"share,omitempty" doc:"The tenant whose slots it uses in a fair queue. Children inherit it."`

	WaitFor *WaitFor `json:"wait_for,omitempty" doc:"Makes it a step that waits for a signal."`
	Expect  []string `json:"expect,omitempty" doc:"The signals of steps that are added below it later. They may be sent early."`

	Tags    []string          `json:"tags,omitempty"`
	Meta    map[string]string `json:"meta,omitempty" doc:"Stored with the job. Keys with the prefix coppice. are reserved."`
	KeepFor Duration          `json:"keep_for,omitempty" doc:"How long it stays in the history. By default, the queue decides."`

	Schema string `json:"$schema,omitempty" doc:"Where an editor finds the JSON Schema. It is ignored."`
}

// WaitFor is the settings of [tree.WaitFor].
type WaitFor struct {
	Name    string   `json:"name" doc:"The signal's name."`
	Timeout Duration `json:"timeout,omitempty" doc:"How long it waits before it becomes a dead letter; by default, indefinitely."`
	Prompt  string   `json:"prompt,omitempty" doc:"Shown to whoever decides."`

	SkipOnTimeout bool `json:"skip_on_timeout,omitempty" doc:"The timeout skips the step instead, and the jobs that wait for it run."`
}

// Backoff is a [tree.Backoff].
type Backoff struct {
	Base   Duration `json:"base,omitempty" doc:"The first delay; by default, 1s."`
	Factor float64  `json:"factor,omitempty" doc:"The growth of each delay, from 1 to 100; by default, 2."`
	Cap    Duration `json:"cap,omitempty" doc:"The longest delay; by default, 1h."`
	Jitter float64  `json:"jitter,omitempty" doc:"The random share that is added, from 0 to 1."`
}

// Duration is the text of a number of seconds, or of a string with a unit. It is empty if it was not given.
type Duration string

// UnmarshalJSON keeps the text of any value, which is checked when the job is planned.
func (d *Duration) UnmarshalJSON(data []byte) error {
	if string(data) == "null" || len(data) > len(`""`) && data[0] == '"' {
		return json.Unmarshal(data, (*string)(d))
	}
	*d = Duration(data)
	return nil
}

// Error says which part of a document is invalid. It matches [tree.ErrInvalid].
type Error struct {
	Path    string // such as "children[2].queue"; empty for the whole document
	Problem string
}

func (e *Error) Error() string { return strings.TrimPrefix(e.Path+": "+e.Problem, ": ") }

// Is makes the error match [tree.ErrInvalid].
func (e *Error) Is(target error) bool { return target == tree.ErrInvalid }
