package view

import (
	"github.com/coppicehq/coppice/tree"
)

// Unselected describes the dead letters that a retry restores with their trees, although they are not selected.
type Unselected struct {
	Count       int          `json:"count"`
	Causes      []CauseShare `json:"causes"`       // largest first
	Kept        int          `json:"kept"`         // those that are exempt from retention
	KeptIDs     []tree.ID    `json:"kept_ids"`     // the first few
	Rejected    int          `json:"rejected"`     // rejected signal steps, which would wait for a signal again
	RejectedIDs []tree.ID    `json:"rejected_ids"` // the first few
}

// CauseShare counts the dead letters of one cause, or of one of its variants.
type CauseShare struct {
	ID        string `json:"id"` // for the filter cause
	Headline  string `json:"headline"`
	Variant   string `json:"variant,omitempty"` // the value that sets them apart within their cause
	Count     int64  `json:"count"`
	Estimated bool   `json:"estimated"` // from a sample
}
