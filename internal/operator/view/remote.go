package view

import (
	"bytes"
	"encoding/json"
	"io"
	"strconv"
	"time"

	"github.com/coppicehq/coppice/tree"
)

// Registration is a remote worker that has just registered.
type Registration struct {
	ID                tree.WorkerID `json:"id"`                 // as operators see it
	Worker            string        `json:"worker"`             // names it in the paths of its requests
	Lease             float64       `json:"lease"`              // seconds that it may go without a heartbeat
	HeartbeatInterval float64       `json:"heartbeat_interval"` // seconds between its heartbeats
}

// ClaimRef names one attempt of a job.
type ClaimRef struct {
	ID    tree.ID `json:"id"`
	Claim int64   `json:"claim"` // rises with every claim of the job
}

// Claimed is the response to a claim.
type Claimed struct {
	Cursor string       `json:"cursor"` // acknowledges this response in the next claim and in heartbeats
	Jobs   []ClaimedJob `json:"jobs"`
}

// ClaimedJob is a job for a remote worker to run. It has the fields of JobFacts, but omits empty ones.
type ClaimedJob struct {
	ID          tree.ID           `json:"id"`
	Claim       int64             `json:"claim"` // with the ID, it names this attempt
	Kind        string            `json:"kind"`
	Queue       string            `json:"queue"`
	Attempt     int               `json:"attempt"` // from 1
	MaxAttempts int               `json:"max_attempts"`
	RootID      tree.ID           `json:"root_id"`
	CreatedAt   time.Time         `json:"created_at"`
	ParentID    tree.ID           `json:"parent_id,omitempty"`
	Key         string            `json:"key,omitempty"` // names it among its siblings
	Group       string            `json:"group,omitempty"`
	OnLost      tree.LostPolicy   `json:"on_lost,omitempty"` // if present, settle a crash as fatal
	Once        bool              `json:"once,omitempty"`    // it is once-only, so any outcome but complete needs nothing_done
	Priority    int               `json:"priority,omitempty"`
	Tags        []string          `json:"tags,omitempty"`
	Meta        map[string]string `json:"meta,omitempty"`
	Failure     *tree.Failure     `json:"failure,omitempty"`      // what it was inserted for, if it is a failure job
	Tick        *Tick             `json:"tick,omitempty"`         // what it was scheduled for, if it belongs to a scheduled run
	Finalizer   bool              `json:"finalizer,omitempty"`    // its children have ended, so its kind's finalizer must run
	Round       int               `json:"round,omitempty"`        // of a finalizer, from 1
	Children    *ChildCounts      `json:"children,omitempty"`     // of a finalizer
	Timeout     *float64          `json:"timeout,omitempty"`      // seconds, or 0 for none; if absent, the worker decides
	RetryWithin *float64          `json:"retry_within,omitempty"` // seconds, after which its maximum age may forbid a retry
	Limited     bool              `json:"limited,omitempty"`      // it counts toward a limit
	Unstarted   bool              `json:"unstarted,omitempty"`    // its handler must not run until a start request permits it
	KeepSlot    bool              `json:"keep_slot,omitempty"`    // its slot should count as taken until its outcome is recorded
	Args        json.RawMessage   `json:"args,omitempty" required:"true"`
	Checkpoint  json.RawMessage   `json:"checkpoint,omitempty"` // saved by an earlier attempt
}

// Started lists the jobs whose handlers a remote worker may call now.
type Started struct {
	Started []ClaimRef `json:"started"` // release the others
}

// Heartbeat lists the jobs that a remote worker must interrupt.
type Heartbeat struct {
	Cancel []StoppingJob `json:"cancel,omitempty"` // to be settled afterwards
	Lost   []ClaimRef    `json:"lost,omitempty"`   // no longer the worker's

	Unrenewed []ClaimRef `json:"unrenewed,omitempty"` // their node of a cluster did not answer, so their lease runs out

	Warnings []string `json:"warnings,omitempty"` // for the worker's log, each once
}

// Idleness says whether a remote worker has anything left to wait for.
type Idleness struct {
	Idle     bool     `json:"idle"`
	Suspects bool     `json:"suspects,omitempty"` // lost jobs are still to be retried apart
	Warnings []string `json:"warnings,omitempty"` // as in a heartbeat
}

// StepStart says whether a remote worker may run a once-only effect.
type StepStart struct {
	Status string          `json:"status" enum:"begun,done,cancel"` // only begun permits it
	Result json.RawMessage `json:"result,omitempty"`                // of a step that is done
	Reason string          `json:"reason,omitempty"`                // why the job is asked to stop
}

// StoppingJob is a job that its remote worker is asked to stop.
type StoppingJob struct {
	ID     tree.ID `json:"id"`
	Claim  int64   `json:"claim"`
	Reason string  `json:"reason"`
}

// Settled is the response to a settle.
type Settled struct {
	Outcomes []SettledJob `json:"outcomes"` // in the order of the request
}

// SettledJob says whether one outcome was recorded.
type SettledJob struct {
	ID     tree.ID `json:"id"`
	Claim  int64   `json:"claim"`
	Status string  `json:"status" enum:"recorded,already_recorded,stale,try_again,invalid"`
	Error  string  `json:"error,omitempty"` // why it was not recorded as it was sent
}

// ChildResults is a page of the results that a finalizer rolls up.
type ChildResults struct {
	Results []ChildResult `json:"results"`
	Next    tree.ID       `json:"next,omitempty"` // the value of after for the next page, if there may be one
}

// DeadChildren is a page of the dead children of a finalizer.
type DeadChildren struct {
	DeadChildren []DeadChild `json:"dead_children"`
	Next         tree.ID     `json:"next,omitempty"` // the value of after for the next page, if there may be one
}

// WriteVerbatim encodes the response with its payloads as they are stored, which encoding/json would compact.
func (c Claimed) WriteVerbatim(w io.Writer) error {
	b := newVerbatim(len(c.Jobs))
	b.open(struct {
		Cursor string `json:"cursor"`
	}{c.Cursor})
	b.WriteString(`,"jobs":[`)
	var job ClaimedJob
	for i := range c.Jobs {
		job = c.Jobs[i]
		job.Args, job.Checkpoint = nil, nil
		b.item(i, &job)
		b.field("args", c.Jobs[i].Args)
		b.field("checkpoint", c.Jobs[i].Checkpoint)
		b.WriteByte('}')
	}
	b.WriteString("]}\n")
	return b.flush(w)
}

// WriteVerbatim encodes the page with its results as they are stored.
func (p ChildResults) WriteVerbatim(w io.Writer) error {
	b := newVerbatim(len(p.Results))
	b.WriteString(`{"results":[`)
	for i, r := range p.Results {
		b.item(i, ChildResult{ID: r.ID, Key: r.Key, Kind: r.Kind})
		b.Truncate(b.Len() - len(`,"result":null`))
		b.field("result", r.Result)
		b.WriteByte('}')
	}
	b.WriteByte(']')
	if p.Next != 0 {
		b.field("next", strconv.AppendInt(nil, int64(p.Next), 10))
	}
	b.WriteString("}\n")
	return b.flush(w)
}

// verbatim builds JSON from encoded objects, to which it adds fields that are JSON already.
type verbatim struct {
	bytes.Buffer
	encoder *json.Encoder
	err     error
}

func newVerbatim(items int) *verbatim {
	b := new(verbatim)
	b.Grow(200 * items)
	b.encoder = json.NewEncoder(&b.Buffer)
	b.encoder.SetEscapeHTML(false)
	return b
}

// open writes an object, which must have a field, without its closing brace.
func (b *verbatim) open(object any) {
	if err := b.encoder.Encode(object); err != nil {
		b.err = err
		return
	}
	b.Truncate(b.Len() - len("}\n"))
}

// item opens element i of a list.
func (b *verbatim) item(i int, object any) {
	if i > 0 {
		b.WriteByte(',')
	}
	b.open(object)
}

func (b *verbatim) field(name string, value []byte) {
	if len(value) > 0 {
		b.WriteString(`,"` + name + `":`)
		b.Write(value)
	}
}

func (b *verbatim) flush(w io.Writer) error {
	if b.err == nil {
		_, b.err = b.WriteTo(w)
	}
	return b.err
}
