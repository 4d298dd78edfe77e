package view

import (
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Diagnosis is the report of "doctor".
type Diagnosis struct {
	Database Database         `json:"database"`
	Healthy  bool             `json:"healthy"` // there are no findings and no problems
	At       time.Time        `json:"at"`      // by the database's clock
	Checked  int              `json:"checked"` // invariants
	Findings []Finding        `json:"findings"`
	Problems []Problem        `json:"problems"`
	Writes   string           `json:"writes"`                      // "passed", "failed" or "not_tested"
	Untested string           `json:"writes_not_tested,omitempty"` // why not
	Repaired []store.Repaired `json:"repaired"`                    // with --repair: what was fixed before; the findings are what is left
	Notes    []string         `json:"notes"`                       // no damage, but worth a look
}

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
	Invariant store.Invariant `json:"invariant"`
	Rule      string          `json:"rule"`
	Total     int64           `json:"total"`
	Rows      []Offender      `json:"rows"` // the first of them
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
