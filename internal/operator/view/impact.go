package view

import (
	"maps"
	"slices"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// SubjectImpact is how a subject is affected by its live and dead jobs.
type SubjectImpact struct {
	Subject string        `json:"subject"`
	Impact  tree.Impact   `json:"impact"`  // the worst of those jobs: none, degraded or blocking
	Origins []OriginCount `json:"origins"` // worst first; at most 100
}

// OriginCount counts the jobs of one subject and origin.
type OriginCount struct {
	Origin string      `json:"origin"` // empty: the jobs have none
	Impact tree.Impact `json:"impact"`
	Live   int         `json:"live"` // counted up to 100
	Dead   int         `json:"dead"` // counted up to 100
	Job    tree.ID     `json:"job"`  // one of them, a dead letter if there is any
}

// Origins is the mapping of origins to impacts.
type Origins struct {
	Origins []Origin `json:"origins"`
}

// Origin is one entry of [Origins].
type Origin struct {
	Origin string      `json:"origin"`
	Impact tree.Impact `json:"impact"`
}

// OriginChange is the result of setting or deleting the impact of an origin.
type OriginChange struct {
	Origin  string      `json:"origin"`
	Impact  tree.Impact `json:"impact"` // of its jobs, after the change
	Changed bool        `json:"changed"`
}

// NewSubjectImpact returns the view of the impact on a subject.
func NewSubjectImpact(subject string, s store.SubjectImpact) SubjectImpact {
	return SubjectImpact{subject, s.Impact, List(s.Origins, func(o storetype.OriginImpact) OriginCount {
		return OriginCount{o.Origin, o.Impact, o.Live, o.Dead, o.JobID}
	})}
}

// NewOrigins returns the view of a mapping, ordered by origin.
func NewOrigins(impacts map[string]tree.Impact) Origins {
	return Origins{List(slices.Sorted(maps.Keys(impacts)), func(name string) Origin { return Origin{name, impacts[name]} })}
}
