package view

import (
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Diagnosis is the result of checking a database.
type Diagnosis struct {
	Database Database             `json:"database"`
	Healthy  bool                 `json:"healthy"` // there are no findings and no problems
	At       time.Time            `json:"at"`      // by the database's clock
	Checked  int                  `json:"checked"` // invariants
	Findings []Finding            `json:"findings"`
	Problems []Problem            `json:"problems"`
	Writes   string               `json:"writes"`                      // the result of testing the write paths
	Untested string               `json:"writes_not_tested,omitempty"` // why they were not tested
	Repaired []storetype.Repaired `json:"repaired"`                    // fixed by a repair; Findings lists what remains
	Notes    []string             `json:"notes"`                       // conditions that do not affect Healthy
	Status   *Status              `json:"status,omitempty"`            // does not affect Healthy either; omitted if a problem kept it from being read
}

// The values of [Diagnosis.Writes].
const (
	WritesPassed    = "passed"
	WritesFailed    = "failed"
	WritesNotTested = "not_tested"
)

// Database identifies the database that a [Diagnosis] is about.
type Database struct {
	Name    string `json:"name"`
	Host    string `json:"host"`
	Port    uint16 `json:"port"`
	User    string `json:"user"`
	Schema  string `json:"schema"`
	Private bool   `json:"private"` // it is on the private PostgreSQL
}

// Finding is an invariant that does not hold, with the first rows that violate it.
type Finding struct {
	Invariant storetype.Invariant `json:"invariant"`
	Rule      string              `json:"rule"`
	Total     int64               `json:"total"`
	Rows      []Offender          `json:"rows"` // the first few
}

// Offender is one row that violates an invariant.
type Offender struct {
	Job    tree.ID `json:"job"`
	Tree   tree.ID `json:"tree,omitempty"`
	Detail string  `json:"detail"`
}

// Problem is a failed health check, with its remedy.
type Problem struct {
	Check  string   `json:"check"`
	Detail string   `json:"detail"`
	Remedy string   `json:"remedy"`
	SQL    []string `json:"sql"`
}

// NewDiagnosis combines the checks of a database. repaired is what was fixed before they ran, and notes are the
// caller's own observations.
func NewDiagnosis(db Database, setup storetype.Diagnosis, report store.Report, repaired []storetype.Repaired, notes []string) Diagnosis {
	d := Diagnosis{
		Database: db, Healthy: report.OK() && len(setup.Problems) == 0, At: report.At, Checked: report.Checked,
		Findings: List(report.Findings, newFinding), Problems: []Problem{},
		Writes: WritesPassed, Untested: setup.Untested, Repaired: orEmpty(repaired), Notes: append([]string{}, notes...),
	}
	for _, p := range setup.Problems {
		d.Problems = append(d.Problems, Problem{p.Check, p.Detail, p.Remedy, orEmpty(p.SQL)})
		switch p.Check {
		case "write":
			d.Writes = WritesFailed
		case "sequence": // scripts take the statement from the notes
			d.Notes = append(d.Notes, ProblemNote(p))
		}
	}
	if setup.Untested != "" {
		d.Writes = WritesNotTested
	}
	return d
}

func newFinding(f storetype.Violation) Finding {
	out := Finding{Invariant: f.Invariant, Rule: f.Rule, Total: f.Total, Rows: []Offender{}}
	for _, o := range f.Rows {
		out.Rows = append(out.Rows, Offender{o.Job, o.RootID, o.Detail})
	}
	return out
}

// ProblemNote formats a problem as one line, which ends with its statements.
func ProblemNote(p storetype.Problem) string {
	note := p.Detail + "; " + p.Remedy
	if len(p.SQL) > 0 {
		note += ": " + strings.Join(p.SQL, "; ")
	}
	return human.OneLine(note, len(note))
}
