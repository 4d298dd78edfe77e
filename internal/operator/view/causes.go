package view

import (
	"time"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/recovery/causes"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// DeadCauses lists the largest causes of dead letters.
type DeadCauses struct {
	LeftOut

	Causes []DeadCause `json:"causes"`
	Total  int64       `json:"total"` // dead letters that match the filter
	Other  int64       `json:"other"` // those in none of the listed causes
	More   bool        `json:"more"`  // smaller causes were omitted

	Related []RelatedCauses `json:"related"`        // largest first; each listed cause is in exactly one
	From    *time.Time      `json:"from,omitempty"` // the start of the period that all deaths divide into 24 equal intervals
	To      *time.Time      `json:"to,omitempty"`   // its end
}

// DeadCause summarizes the dead letters whose errors have the same cause.
type DeadCause struct {
	ID        string        `json:"id"`       // for the filter "cause"
	Template  string        `json:"template"` // the error, with # for the parts that vary
	Status    string        `json:"status,omitempty"`
	Count     int64         `json:"count"`
	Estimated bool          `json:"estimated"` // count was extrapolated from a sample
	Trees     int64         `json:"trees"`
	MoreTrees bool          `json:"more_trees"`     // trees and kept are lower bounds
	Kept      int64         `json:"kept,omitempty"` // exempt from retention
	Queues    []string      `json:"queues"`         // most frequent first, like kinds and reasons
	Kinds     []string      `json:"kinds"`
	Reasons   []tree.Reason `json:"reasons"`
	First     time.Time     `json:"first"`
	Last      time.Time     `json:"last"`
	Sample    tree.ID       `json:"sample"`
	Error     string        `json:"error"`              // of the sample
	Headline  string        `json:"headline,omitempty"` // the part of the error that says what went wrong
	Common    string        `json:"common,omitempty"`   // the headline, with an ellipsis for the words that differ among a few of the errors
	Differs   string        `json:"differs,omitempty"`  // what sets it apart from the other listed causes with the same headline

	Examined int            `json:"examined,omitempty"` // dead letters read for deaths and varies, which only the list of causes has
	Sampled  bool           `json:"sampled,omitempty"`  // not all were read, so their counts are estimates
	Deaths   []int64        `json:"deaths,omitempty"`   // in each interval
	Varies   []VaryingPart  `json:"varies,omitempty"`
	Versions []VersionCount `json:"versions,omitempty"` // largest first
}

// VersionCount is how many dead letters of a cause had one version of the application in their last attempt.
type VersionCount struct {
	Version string `json:"version"` // "": none was recorded
	Count   int64  `json:"count"`
}

// VaryingPart is a part of a cause's errors that has few distinct values.
type VaryingPart struct {
	Name     string    `json:"name"`     // a word before it, if any
	Variants []Variant `json:"variants"` // largest first
	Other    int64     `json:"other"`    // dead letters with rarer values
}

// Variant is the dead letters of a cause that have one value of a varying part.
type Variant struct {
	ID       string  `json:"id"`    // for the filters "cause" and "exclude_cause"
	Value    string  `json:"value"` // "": their errors lack the part
	Count    int64   `json:"count"`
	Sample   tree.ID `json:"sample"`
	Headline string  `json:"headline"` // of the sample
}

// RelatedCauses is a set of causes that the same jobs met, or a single cause.
type RelatedCauses struct {
	Causes    []string  `json:"causes"`   // their ids, largest first
	Headline  string    `json:"headline"` // what the errors of the largest have in common
	Count     int64     `json:"count"`
	Estimated bool      `json:"estimated"`
	Kinds     []string  `json:"kinds"`
	First     time.Time `json:"first"`
	Last      time.Time `json:"last"`
	Deaths    []int64   `json:"deaths"` // in each interval
}

// NewDeadCauses returns the view of a list of causes.
func NewDeadCauses(b *causes.Report) DeadCauses {
	detailed := func(c deadletter.DeadCause) DeadCause {
		out, d := NewDeadCause(c), b.Details[c.ID]
		out.Examined, out.Sampled, out.Deaths = d.Examined, d.Sampled, d.Deaths
		for _, v := range d.Versions {
			out.Versions = append(out.Versions, VersionCount(v))
		}
		for _, p := range d.Varies {
			out.Varies = append(out.Varies, VaryingPart{p.Name, List(p.Variants, func(v dlqtype.Variant) Variant { return Variant(v) }), p.Other})
		}
		return out
	}
	return DeadCauses{
		Causes: listCauses(b.List.Causes, detailed), Total: b.List.Total, Other: b.List.Other, More: b.List.More,
		From: orNil(b.From), To: orNil(b.To),
		Related: List(b.Related, func(r dlqtype.RelatedCauses) RelatedCauses { return RelatedCauses(r) }),
	}
}

// DescribeKept says how many dead letters of a cause are exempt from retention.
func DescribeKept(c deadletter.DeadCause) string {
	if c.MoreTrees {
		return human.Count(c.Kept) + "+ kept"
	}
	return human.Count(c.Kept) + " kept"
}

// NewDeadCause returns the view of a cause.
func NewDeadCause(c deadletter.DeadCause) DeadCause {
	return DeadCause{
		ID: c.ID, Template: c.Template, Status: c.Status, Count: c.Count, Estimated: c.Estimated, Trees: c.Trees, MoreTrees: c.MoreTrees,
		Queues: c.Queues, Kinds: c.Kinds, Reasons: c.Reasons, First: c.First, Last: c.Last, Sample: c.Sample, Error: c.Error,
		Headline: c.Headline, Common: c.Common, Kept: c.Kept,
	}
}
