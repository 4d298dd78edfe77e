package view

import (
	"time"

	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Timing places a job on a timeline.
type Timing struct {
	CreatedAt time.Time  `json:"created_at"`
	StartedAt *time.Time `json:"started_at"` // of the latest attempt
	EndedAt   *time.Time `json:"ended_at"`
	Progress  *float32   `json:"progress,omitempty"`
}

// JobSummary is a live, dead or finished job in a list.
type JobSummary struct {
	Child
	Timing
	RunLabel
	Shown
	Tree   tree.ID `json:"tree"`
	Parent tree.ID `json:"parent,omitempty"`
}

// ChildPage is a page of a job's children.
type ChildPage struct {
	Children  []JobSummary `json:"children"`
	Next      tree.ID      `json:"next"`      // cursor of the next page; 0 on the last page
	Total     int64        `json:"total"`     // matching children; 0 on a page that was read by cursor
	Estimated bool         `json:"estimated"` // the total, and positions past the first 10,000, may be inexact
}

// Path is a job's ancestors, topmost first, followed by the job.
type Path struct {
	Path []JobSummary `json:"path"`
}

// SearchResult is a page of a search.
type SearchResult struct {
	FilterCheck

	Jobs     []JobSummary `json:"jobs"`
	Next     tree.ID      `json:"next"`     // cursor of the next page, and the ID down to which it searched; 0 on the last page
	Examined int          `json:"examined"` // jobs read for this page

	NextCursor string `json:"next_cursor,omitempty"` // replaces next if the list spans the nodes of a cluster

	Unevaluated int64    `json:"unevaluated,omitempty"` // jobs that this page leaves out, because their data is encrypted, hidden or not kept
	Remaining   int64    `json:"remaining,omitempty"`   // about how many IDs are left to search
	Where       []string `json:"where,omitempty"`       // the conditions with absolute times, to send with the cursor
}

func newTiming(j store.JobSummary) Timing {
	return Timing{j.CreatedAt, j.StartedAt, j.EndedAt, j.Progress}
}

func newJobSummary(j store.JobSummary) JobSummary {
	return JobSummary{NewChild(j.ChildRow), newTiming(j), RunLabel{}, Shown{}, j.RootID, j.ParentID}
}

// NewChildPage returns the view of a page of children.
func NewChildPage(p browse.ChildPage, children []store.JobSummary) ChildPage {
	return ChildPage{List(children, newJobSummary), p.Next, p.Total, p.Estimated}
}

// NewPath returns the view of a path.
func NewPath(jobs []store.JobSummary) Path { return Path{List(jobs, newJobSummary)} }

// NewSearchResult returns the view of a page of a search.
func NewSearchResult(r store.SearchResult) SearchResult {
	return SearchResult{
		Jobs: List(r.Jobs, newJobSummary), Next: r.Next, Examined: r.Examined, Unevaluated: r.Unevaluated, Remaining: r.Remaining,
	}
}
