package endstate

import (
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// A trigger or an insert may run a period again without being a rerun, so only the record of the period relates the two trees.

// periodLink is what the record of a tree's period says about the tree.
type periodLink struct {
	others       []tree.ID // the period's other trees
	supersededBy tree.ID   // 0: none
	givenUp      string    // says which period, who gave it up and why; "": nobody has
}

// PeriodOf returns a subquery for a tree's periodLink, with the columns others, superseded_by and given_up. It has no row unless the
// period has another tree or was given up. It uses the primary keys and period_runs_period.
//
// The period's current tree supersedes the others even if it has failed, so that a retry takes only one of them. If it was cancelled,
// no retry would finish it, so the newest of the others takes its place. A run that only may be the same work, such as one of a day's
// uploads, is related to no other tree.
func PeriodOf(root string) string {
	return `(SELECT o.others, CASE WHEN p.root_id = own.root_id THEN NULL
				WHEN p.root_id = ANY (o.others) AND p.state IN ('running', 'completed', 'stalled', 'dead') THEN p.root_id ELSE o.later END AS superseded_by,
			CASE WHEN p.given_up_at IS NOT NULL THEN concat_ws(': ', p.given_up_by || ' has given up its period ' || p.value, p.given_up_why) END AS given_up
		FROM (SELECT *, NOT ` + period.MaybeSame + ` AS is_same FROM {s}.period_runs r WHERE root_id = ` + root + ` OFFSET 0) own
		CROSS JOIN LATERAL (SELECT * FROM {s}.periods p
			WHERE (p.schedule, p.starts_at, p.position, p.kind) = (own.schedule, own.starts_at, own.position, own.kind) OFFSET 0) p
		CROSS JOIN LATERAL (SELECT array_agg(r.root_id) AS others,
				max(r.root_id) FILTER (WHERE r.root_id > own.root_id AND r.state <> 'cancelled') AS later FROM {s}.period_runs r
			WHERE (r.schedule, r.starts_at, r.position, r.kind) = (own.schedule, own.starts_at, own.position, own.kind) AND r.root_id <> own.root_id
				AND own.is_same AND NOT ` + period.MaybeSame + `) o
		WHERE o.others IS NOT NULL OR p.given_up_at IS NOT NULL OFFSET 0)`
}

// SupersededInPeriod is true if a tree's row of [PeriodOf] names a tree that is not one of its own reruns or originals. That tree may be
// the older one, if it was retried later. It uses reruns_pkey.
func SupersededInPeriod(root, link string) string {
	return `(` + link + `.superseded_by IS NOT NULL AND ((SELECT original_id FROM {s}.reruns WHERE root_id = ` + root + `)
		= (SELECT original_id FROM {s}.reruns WHERE root_id = ` + link + `.superseded_by)) IS NOT TRUE)`
}

// addPeriod records what follows from the tree's period. Between a tree and its own reruns, the later one always counts.
func (t *Tree) addPeriod(l link) {
	t.ofPeriod = l.period.others
	by := l.period.supersededBy
	t.set(Superseded, by != 0 && !slices.Contains(t.Runs, by), by, 0)
	if l.period.givenUp != "" {
		t.facts[GivenUp] = &Fact{State: GivenUp, Tree: l.root, text: clip.String(l.period.givenUp, 500)}
	}
}

// WithoutPeriodSuccessor returns the states that the tree would have if no trigger or insert had run its period again.
func (t Tree) WithoutPeriodSuccessor() Tree {
	if f := t.facts[Superseded]; f != nil && slices.Contains(t.ofPeriod, f.Tree) && !slices.Contains(t.Runs, f.Tree) {
		t.facts = maps.Clone(t.facts)
		delete(t.facts, Superseded)
	}
	return t
}

// SameWork returns Runs and the other trees of the tree's period, in ascending order.
func (t Tree) SameWork() []tree.ID { return pgdb.SortedUnique(slices.Concat(t.Runs, t.ofPeriod)) }
