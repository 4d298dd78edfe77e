package view

import (
	"encoding/json"

	"github.com/coppicehq/coppice/tree"
)

// Import is a tree with a child for each row of a file.
type Import struct {
	ID       tree.ID `json:"id"`
	Status   string  `json:"status"`   // inserted, resumed, or unchanged if an earlier run had finished
	Rows     int     `json:"rows"`     // of the file
	Inserted int     `json:"inserted"` // by this run
}

// ImportDryRun is a valid file whose rows were not inserted.
type ImportDryRun struct {
	DryRun    bool        `json:"dry_run"`
	Rows      int         `json:"rows"`
	Format    string      `json:"format"`
	Encoding  string      `json:"encoding"`
	Delimiter string      `json:"delimiter,omitempty"`
	HeaderRow int         `json:"header_row,omitempty"`
	Columns   []string    `json:"columns"`
	FirstRows []ImportRow `json:"first_rows"`
}

// ImportRow is the child that a row becomes.
type ImportRow struct {
	Line int             `json:"line"`
	Key  string          `json:"key"`
	Args json.RawMessage `json:"args"`

	Share string `json:"share,omitempty"`
}
