package storetype

import "github.com/coppicehq/coppice/tree"

// Diagnosis is the result of store.Store.Diagnose.
type Diagnosis struct {
	Problems []Problem // what makes jobs fail or get lost; empty: nothing was found
	Warnings []Problem // risks that do not stop jobs
	// Untested is why the write paths were not tried, as a clause: "the server is a standby". If it is empty, they were
	// tried, and a failure is among Problems with the Check "write".
	Untested string
}

// Problem is a fault in how the database is set up.
type Problem struct {
	// Check is the stable name of what was checked: "write", "privilege", "setting", "table", "index", "trigger",
	// "replica_identity", "row_security", "unlogged", "autovacuum", "owner", "sequence" or "distributed".
	Check  string
	Detail string   // what is wrong; it may quote names and the server's messages
	Remedy string   // what to do about it
	SQL    []string // statements that do so, to be run one by one, outside a transaction; nil: there are none
}

// Invariant is the stable name of a rule that no committed state may break, such as "pending_count". They are
// listed in docs/internals/README.md, Invariants.
type Invariant string

// Violation is one broken invariant.
type Violation struct {
	Invariant Invariant
	Rule      string // the violated rule, as a sentence
	Total     int64  // how many rows break it
	Rows      []Offender
}

// Offender is one row that breaks an invariant.
type Offender struct {
	Job    tree.ID
	RootID tree.ID // zero if the row does not identify its tree
	Detail string  // in words, with numbers: "pending is 3, live children are 2"
}

// Repaired is the result of repairing one invariant.
type Repaired struct {
	Invariant Invariant `json:"invariant"`
	Rows      int64     `json:"rows"` // rows changed, created or removed
}
