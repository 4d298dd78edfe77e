package view

import (
	"encoding/json"

	"github.com/coppicehq/coppice/internal/store/base/idscan"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/tree"
)

// Shown is what tells the rows of a list apart.
type Shown struct {
	ArgsPreview string                     `json:"args_preview,omitempty"` // a short form of the args, for people
	Dismissed   bool                       `json:"dismissed,omitempty"`    // it is a dismissed dead letter
	Values      map[string]json.RawMessage `json:"values,omitempty"`       // the fields of show, cut at 1,000 characters; null if missing
	Unreadable  []string                   `json:"unreadable,omitempty"`   // the fields of show that are hidden or encrypted
}

// ShownRow points to the [Shown] of a job in a list.
type ShownRow struct {
	*Shown
	ID tree.ID
}

// Listed is a list whose rows have a [Shown].
type Listed interface {
	// ShownRows returns the rows in their order.
	ShownRows() []ShownRow
}

func shownRows[Row any](rows []Row, of func(*Row) ShownRow) []ShownRow {
	out := make([]ShownRow, len(rows))
	for i := range rows {
		out[i] = of(&rows[i])
	}
	return out
}

// ShownRows implements [Listed].
func (p *SearchResult) ShownRows() []ShownRow {
	return shownRows(p.Jobs, func(j *JobSummary) ShownRow { return ShownRow{&j.Shown, j.ID} })
}

// ShownRows implements [Listed].
func (p *ChildPage) ShownRows() []ShownRow { return (&SearchResult{Jobs: p.Children}).ShownRows() }

// ShownRows implements [Listed].
func (p *Jobs) ShownRows() []ShownRow {
	return shownRows(p.Jobs, func(j *LiveJob) ShownRow { return ShownRow{&j.Shown, j.ID} })
}

// ShownRows implements [Listed].
func (p *Trees) ShownRows() []ShownRow {
	return shownRows(p.Trees, func(t *Tree) ShownRow { return ShownRow{&t.Shown, t.ID} })
}

// ShownRows implements [Listed].
func (p *DeadLetters) ShownRows() []ShownRow {
	return shownRows(p.Letters, func(d *DeadLetter) ShownRow { return ShownRow{&d.Shown, d.ID} })
}

// ShownRows implements [Listed].
func (p *DismissedLetters) ShownRows() []ShownRow {
	return shownRows(p.Letters, func(d *DismissedLetter) ShownRow { return ShownRow{&d.Shown, d.ID} })
}

// FieldCounts counts the matches of a list by the value of a field.
type FieldCounts struct {
	LeftOut
	Field       string       `json:"field"`
	Counts      []ValueCount `json:"counts"`      // the most frequent first
	Total       int64        `json:"total"`       // all matches
	Other       int64        `json:"other"`       // matches whose value is too rare or too long to be listed
	Unreadable  int64        `json:"unreadable"`  // matches whose value is hidden or encrypted
	Approximate bool         `json:"approximate"` // there are over 10,000 values, and each count is a lower bound
	Next        string       `json:"next"`        // if not empty, only a part was counted, and this cursor continues
	Remaining   int64        `json:"remaining"`   // about how many IDs are left to count
}

// ValueCount is the number of matches that have one value.
type ValueCount struct {
	Value json.RawMessage `json:"value"` // null: they have none
	Count int64           `json:"count"`
	Where string          `json:"where"` // the condition that narrows the list to this value
}

// NewFieldCounts returns the view of counts.
func NewFieldCounts(field string, c idscan.Counts) FieldCounts {
	return FieldCounts{
		LeftOut: LeftOut{Unevaluated: c.Unevaluated}, Field: field, Total: c.Total, Other: c.Other, Unreadable: c.Unreadable,
		Counts: List(c.Values, func(v idscan.Count) ValueCount { return ValueCount(v) }), Approximate: c.Approximate,
	}
}

// JobFields lists what a condition can consist of.
type JobFields struct {
	Fields    []JobField `json:"fields"`
	Operators []where.Op `json:"operators"`
	Paths     []string   `json:"paths"` // such as args.site, from a sample of the newest matches
}

// JobField describes a field.
type JobField struct {
	Name    string   `json:"name"`
	Type    string   `json:"type"` // text, number, time, duration, version, tags, json or log
	Help    string   `json:"help"`
	HasPath bool     `json:"has_path"`         // keys may follow the name
	Values  []string `json:"values,omitempty"` // all possible values, if there are few
}

// NewJobFields returns all fields and operators, and the given paths.
func NewJobFields(paths []string) JobFields {
	return JobFields{
		Fields: List(where.Fields(), func(f where.FieldInfo) JobField { return JobField(f) }),
		Operators: []where.Op{
			where.Equal, where.NotEqual, where.Less, where.LessOrEqual, where.Greater, where.GreaterOrEqual, where.Contains, where.NotContains,
		},
		Paths: append([]string{}, paths...),
	}
}
