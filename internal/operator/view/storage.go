package view

import (
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/tree"
)

// Storage says what takes the space in the database, and what bounds it.
type Storage struct {
	Bytes int64        `json:"bytes"` // of all tables of the schema
	Data  []StoredData `json:"data"`  // largest first
}

// StoredData is one kind of data, such as the history or the dead letters.
type StoredData struct {
	Name           string     `json:"name"`
	Tables         []string   `json:"tables"`              // empty for local runs, which count as jobs and dead letters
	Bytes          int64      `json:"bytes"`               // with indexes and free space
	Rows           int64      `json:"rows"`                // the server's estimate
	Bound          string     `json:"bound"`               // how long it stays, in words
	Overdue        int64      `json:"overdue"`             // expired rows that a reaper has yet to delete
	OverdueSeconds float64    `json:"overdue_seconds"`     // since the oldest of them became due
	Held           []HeldData `json:"held"`                // expired rows that reapers leave alone
	AtLeast        bool       `json:"at_least,omitempty"`  // overdue and held count only the oldest rows
	Estimated      bool       `json:"estimated,omitempty"` // overdue and held are from a sample
}

// HeldData counts the expired rows that stay for one reason.
type HeldData struct {
	Reason string    `json:"reason"`
	Text   string    `json:"text"` // the reason in words, with any remedy
	Rows   int64     `json:"rows"`
	Bytes  int64     `json:"bytes,omitempty"` // an estimate, only for the history
	Trees  []tree.ID `json:"trees,omitempty"` // that hold the most history
}

// NewStorage returns the view of all kinds of data.
func NewStorage(all []retention.Usage) (out Storage) {
	for _, u := range all {
		out.Bytes += u.Bytes
		out.Data = append(out.Data, StoredData{
			Name: u.Name, Tables: u.Tables, Bytes: u.Bytes, Rows: u.Rows, Bound: u.Bound,
			Overdue: u.Overdue, OverdueSeconds: u.OverdueFor.Seconds(), AtLeast: u.AtLeast, Estimated: u.Estimated,
			Held: List(u.Held, func(h retention.Held) HeldData { return HeldData{h.Reason, h.Explanation(), h.Rows, h.Bytes, h.Trees} }),
		})
	}
	return out
}
