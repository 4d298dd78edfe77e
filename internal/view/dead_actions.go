package view

import (
	"fmt"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Retry is the result of "dlq retry", or its plan in a dry run.
type Retry struct {
	DryRun  bool   `json:"dry_run"`
	Matched *int64 `json:"matched,omitempty"` // by the filter
	More    bool   `json:"more"`              // of a dry run: it looked at the oldest 10,000 alone

	Entries  int `json:"entries"` // whose own retry restored a tree
	Trees    int `json:"trees"`
	Jobs     int `json:"jobs"`
	Waiting  int `json:"waiting"`
	Again    int `json:"again"`
	Stopped  int `json:"stopped"`
	Reopened int `json:"reopened"`
	Detached int `json:"detached"`
	Keys     int `json:"keys"`
	Left     int `json:"left"` // zero of a bulk operation, which does not count them

	KeysHeld   int             `json:"keys_held"`   // dropped keys that newer jobs hold
	HeldKeys   []store.HeldKey `json:"held_keys"`   // the first of them
	KeysShared int             `json:"keys_shared"` // that come back with a key that others of them had too
	Sample     []tree.ID       `json:"sample"`      // of what comes back

	Groups int `json:"groups"` // whose live jobs wait for what is put off

	InFlight int              `json:"in_flight"` // that died in the middle of a step that must not be repeated, and now is
	HalfDone []store.HalfDone `json:"half_done"` // the first of them

	Refused  map[store.RefusedBecause]int `json:"refused"`  // how many, by why
	Refusals []Refusal                    `json:"refusals"` // the first of them

	Bulk *Bulk `json:"bulk,omitempty"` // how the bulk operation ended that did it
}

// Fill copies the counts and refusals of a retry, or of its plan, into r.
func (r *Retry) Fill(p *dlq.Retried) {
	r.Entries, r.Trees, r.Jobs, r.Waiting, r.Again, r.Stopped = p.Entries, p.Trees, p.Jobs, p.Waiting, p.Again, p.Stopped
	r.Reopened, r.Detached, r.Keys, r.Left = p.Reopened, p.Detached, p.Keys, p.Left
	r.Refused, r.Refusals = Refusals(p.Refused)
}

// Delete is the result of "dlq delete", or its plan in a dry run.
type Delete struct {
	DryRun   bool                         `json:"dry_run"`
	Matched  int64                        `json:"matched"`       // before
	Children int64                        `json:"live_children"` // of these, that have some, and are refused
	Stalled  int64                        `json:"stalled"`       // finalizers that wait for them
	Kept     int64                        `json:"kept"`          // of those that would go, that are held against retention
	Orphans  int64                        `json:"orphans"`       // dead letters below them that would stay, without a parent
	AtLeast  bool                         `json:"at_least"`      // of so many only some were looked at: there may be more of these four
	Deleted  int                          `json:"deleted"`
	Resumed  int                          `json:"resumed"`  // finalizers that go on
	Refused  map[store.RefusedBecause]int `json:"refused"`  // how many, by why
	Refusals []Refusal                    `json:"refusals"` // the first of them

	Bulk *Bulk `json:"bulk,omitempty"` // the bulk operation that deletes, if they were not named
}

// Keep is the result of "dlq keep" and "dlq unkeep".
type Keep struct {
	Changed  int                          `json:"changed"`
	Refused  map[store.RefusedBecause]int `json:"refused"`  // how many of those that were named, by why
	Refusals []Refusal                    `json:"refusals"` // the first of them
}

// Edit is the result of "dlq edit".
type Edit struct {
	ID       tree.ID   `json:"id"`
	Edited   bool      `json:"edited"`
	Retried  int       `json:"retried"` // jobs that came back with it
	Refusals []Refusal `json:"refusals"`
}

// Refusal says why an action was not applied to a dead letter.
type Refusal struct {
	ID       tree.ID              `json:"id"`
	Because  store.RefusedBecause `json:"because"`
	Ancestor tree.ID              `json:"ancestor,omitempty"`
	Sentence string               `json:"sentence"`
}

// shownRefusals is the maximum number of refusals that a result lists.
const shownRefusals = 20

// Refusals counts refusals by cause and returns the first of them.
func Refusals(all []store.Refusal) (map[store.RefusedBecause]int, []Refusal) {
	counts, first := map[store.RefusedBecause]int{}, []Refusal{}
	for _, r := range all {
		counts[r.Because]++
		if len(first) < shownRefusals {
			sentence := r.String()
			if r.State != "" {
				sentence += fmt.Sprintf(" (see coppice job show %d)", r.ID)
			}
			first = append(first, Refusal{r.ID, r.Because, r.Ancestor, sentence})
		}
	}
	return counts, first
}
