package deadletter

import (
	"strings"

	sq "github.com/Masterminds/squirrel"
)

// oneGroup restricts a scan of dead_jobs_group to group g. Like deadPart, it uses row comparisons: otherwise, if one
// group holds nearly all dead letters, the planner may scan them all to find those of another.
const (
	groupOfD = `d.fingerprint, d.queue, d.kind, d.reason`
	groupOfG = `g.fingerprint, g.queue, g.kind, g.reason`
	oneGroup = `(` + groupOfD + `) >= (` + groupOfG + `) AND (` + groupOfD + `) <= (` + groupOfG + `)`
	endOf    = `(SELECT d.id, d.failed_at, d.error FROM {s}.dead_jobs d WHERE ` + oneGroup + ` ORDER BY `
)

// byFingerprint reports whether the filter names one or more fingerprints.
func (f *DeadFilter) byFingerprint() bool { return f.Fingerprint != "" || f.Fingerprints != nil }

// alike selects up to limit dead letters between two keys, in list order, from each group with the filter's
// fingerprint. The groups come from a sequential scan of the tallies.
func (f *DeadFilter) alike(columns string, first, last *DeadKey, oldestFirst bool, limit int) sq.SelectBuilder {
	rest := *f // the conditions that the group does not imply
	rest.Queue, rest.Kind, rest.Reason, rest.Fingerprint = "", "", "", ""
	rest.Queues, rest.Kinds, rest.Reasons, rest.Fingerprints = nil, nil, nil, nil
	group := deadPart{columns: strings.Split(groupOfD, ", "), is: groupOfG, size: "g.count"}
	walk, inside := group.walk(rest.conditions(), first, last, oldestFirst, limit)
	return sq.Select(columns).PlaceholderFormat(sq.Dollar).FromSelect(f.groups(), "g").
		JoinClause(sq.ConcatExpr("CROSS JOIN LATERAL (", walk, ") d")).Where(inside)
}
