package settle

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/claim"
	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// vacateSQL replaces unparkSQL in a settle with handovers. A job with waiters in one of the groups $8 gets no unpark
// request here. Its group is left to the handover, which thus acts only on jobs that ended under a valid fence.
const vacateSQL = `vacated AS MATERIALIZED (
	SELECT array_agg(id) AS ids, set_config('` + jobsql.VacatedSetting + `', array_agg(group_key)::text, true)
	FROM removed WHERE followed AND limit_key IS NULL AND tree_limit IS NULL AND group_key = ANY ($8::text[])
), unpark_requests AS (
	INSERT INTO {s}.marks (queue, group_keys, limit_keys, tree_ids)
	SELECT queue, ` + jobsql.UnparkKeys + ` FROM removed, vacated
	WHERE (followed OR limit_key IS NOT NULL) AND (id = ANY (vacated.ids)) IS NOT TRUE GROUP BY queue
)`

// completeAndVacateSQL is completeByIDSQL for a settle with handovers.
var completeAndVacateSQL = newCompleteVariants(removeByIDSQL, vacateSQL)

// MayHandOver reports whether an outcome can take part in a handover: it moves a job with a group and no limit to the history.
func MayHandOver(o *Outcome) bool {
	return o.Keys.Group != "" && o.Keys.Limit == "" && (o.End == Completed || o.End == Cancelled)
}

// completeStep returns the statement for the completed and cancelled jobs of a batch, which writes its own unpark requests.
func completeStep(db *pgdb.DB, worker tree.WorkerID, finished []*Outcome, c *collector) pgdb.Step {
	variants, args := completeByIDSQL, completeArgs(worker, finished)
	if len(c.handovers) > 0 && slices.ContainsFunc(finished, MayHandOver) {
		var groups []string
		for _, h := range c.handovers {
			groups = append(groups, h.Groups...)
		}
		variants, args = completeAndVacateSQL, append(args, groups)
	}
	return pgdb.Step{SQL: db.SQL(variants.choose(finished)), Args: args, Rows: c.read}
}

// commitByID writes a batch by id, with the handovers.
func (c *collector) commitByID(
	ctx context.Context, db *pgdb.DB, worker tree.WorkerID, batch []*Outcome, handovers []*claim.Handover,
) error {
	c.handovers = handovers
	defer func() { c.handovers = nil }()
	steps := stepsByID(db, worker, batch, c)
	for _, h := range handovers {
		steps = append(steps, claim.HandOverStep(db, worker, h))
	}
	err := c.commit(ctx, db, steps, batch)
	if err != nil {
		for _, h := range handovers {
			h.Jobs = nil
		}
	}
	return err
}

// notHandedOver returns the outcomes that may have freed capacity for other claims.
func (c *collector) notHandedOver(batch []*Outcome) []*Outcome {
	if len(c.handovers) == 0 {
		return batch
	}
	taken := map[string]bool{}
	for _, h := range c.handovers {
		for i := range h.Jobs {
			taken[h.Jobs[i].Keys.Group] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(batch), func(o *Outcome) bool { return MayHandOver(o) && taken[o.Keys.Group] })
}
