package view

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/tree"
)

// Insert is the result of inserting a job or a tree.
type Insert struct {
	ID        tree.ID   `json:"id"`        // the job or root; for a duplicate, the job that holds its dedup key
	Inserted  int       `json:"inserted"`  // new jobs
	Duplicate bool      `json:"duplicate"` // another job holds the dedup key
	Replaced  bool      `json:"replaced"`  // that job got the new definition
	Closing   bool      `json:"closing"`   // that job is terminating
	Stalled   bool      `json:"stalled"`   // that job waits in a stalled tree
	IDs       []tree.ID `json:"ids"`       // in the order of the document; 0 for a job that was skipped

	Completed bool `json:"completed,omitempty"` // the holder has completed, and keeps the key for a period

	Findings []tree.Finding `json:"findings,omitempty"` // what the run of a pipeline file does to earlier work
}

// NewInsert returns the result of inserting a plan with one root.
func NewInsert(jobs []enqueue.Inserted) Insert {
	root := jobs[0]
	out := Insert{
		ID: root.ID, Duplicate: root.Duplicate || root.Skipped || root.Replaced, Replaced: root.Replaced,
		Closing: root.Closing, Stalled: root.Stalled, Completed: root.Completed, IDs: make([]tree.ID, len(jobs)),
	}
	for i, j := range jobs {
		if !j.Skipped {
			out.IDs[i] = j.ID
		}
		if !j.Skipped && !j.Duplicate && !j.Replaced {
			out.Inserted++
		}
	}
	return out
}

// KeyHolder names the job that holds a dedup key.
func KeyHolder(id tree.ID, completed bool) string {
	if completed {
		return "completed job " + id.String()
	}
	return "live job " + id.String()
}

// Inserts is the result of inserting several jobs or trees.
type Inserts struct {
	Inserted int      `json:"inserted"` // new jobs in all
	Jobs     []Insert `json:"jobs"`     // in the order of the request
}

// NewInserts returns the result of inserting a plan.
func NewInserts(plan *tree.Plan, jobs []enqueue.Inserted) (out Inserts) {
	out.Jobs = make([]Insert, 0, plan.Roots)
	start := 0
	for end := 1; end <= len(jobs); end++ {
		if end == len(jobs) || plan.Specs[end].Parent < 0 {
			one := NewInsert(jobs[start:end])
			out.Inserted, out.Jobs, start = out.Inserted+one.Inserted, append(out.Jobs, one), end
		}
	}
	return out
}

// WithFindings adds the findings of the first roots.
func (v Inserts) WithFindings(byRoot [][]tree.Finding) Inserts {
	for i, findings := range byRoot {
		v.Jobs[i].Findings = findings
	}
	return v
}

// WriteVerbatim writes what encoding/json would, but in parts, because a million results take 100 MB.
func (v Inserts) WriteVerbatim(w io.Writer) error {
	b := bufio.NewWriter(w)
	fmt.Fprintf(b, `{"inserted":%d,"jobs":[`, v.Inserted)
	separator := ""
	for part := range slices.Chunk(v.Jobs, 1_000) {
		list, err := json.Marshal(part)
		if err != nil {
			return err
		}
		fmt.Fprintf(b, "%s%s", separator, list[1:len(list)-1])
		separator = ","
	}
	fmt.Fprintln(b, "]}")
	return b.Flush()
}

// InsertDryRun is a valid document that was not inserted.
type InsertDryRun struct {
	DryRun   bool            `json:"dry_run"`
	Jobs     int             `json:"jobs"`
	Document json.RawMessage `json:"document"` // as JSON, whatever its format was

	Warnings []string `json:"warnings,omitempty"` // about a pipeline file; their wording may change
}
