package settle

import (
	"context"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/tree"
)

// vacateSQL replaces unparkSQL in a settle with handovers, which write the requests for the jobs that are left to them.
// The CASE makes the server evaluate vacated even if no job has keys.
const vacateSQL = claim.VacatedSQL + `, unpark_requests AS (
	INSERT INTO {s}.marks (queue, group_keys, limit_keys, tree_ids)
	SELECT queue, ` + jobsql.UnparkKeys + ` FROM removed, vacated
	WHERE CASE WHEN id = ANY (vacated.ids) THEN false ELSE followed OR limit_key IS NOT NULL END GROUP BY queue
)`

// completeAndVacateSQL is completeByIDSQL for a settle with handovers.
var completeAndVacateSQL = sync.OnceValue(func() completeVariants {
	return newCompleteVariants(removeByIDSQL, vacateSQL, workerVersion)
})

// MayHandOver reports whether an outcome can take part in a handover: it moves a job with at most one key to the history.
func MayHandOver(o *Outcome) bool {
	return (o.Keys.Group == "" || o.Keys.Limit == "") && (o.End == Completed || o.End == Cancelled)
}

// NewHandover returns the handover for one or more outcomes of one queue, for a worker with the given kinds.
func NewHandover(ended []*Outcome, workKinds, finalizeKinds []string) *claim.Handover {
	return &claim.Handover{
		Queue: ended[0].Queue, WorkKinds: workKinds, FinalizeKinds: finalizeKinds,
		Ended: pgdb.Column(ended, func(o *Outcome) claim.Ended { return claim.Ended{Fence: o.Fence, Keys: o.Keys} }),
	}
}

// completeStep returns the statement for the completed and cancelled jobs of a batch, which writes its own unpark requests.
func completeStep(db *pgdb.DB, worker tree.WorkerID, finished []*Outcome, c *collector) pgdb.Step {
	variants, args := completeByIDSQL(), completeArgs(worker, finished)
	if len(c.handovers) > 0 && slices.ContainsFunc(finished, MayHandOver) {
		var ids, seqs []int64
		for _, h := range c.handovers {
			for _, job := range h.Ended {
				ids, seqs = append(ids, int64(job.ID)), append(seqs, job.Seq)
			}
		}
		variants, args = completeAndVacateSQL(), append(args, ids, seqs)
		variants.standalone = variants.keyed // the jobs of a limited queue have no keys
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
		steps = append(steps, claim.HandOverSteps(db, worker, h)...)
	}
	err := c.commit(ctx, db, steps, batch)
	if err != nil {
		for _, h := range handovers {
			h.Jobs = nil
		}
	}
	return err
}

// notHandedOver returns the outcomes that may have freed capacity for other claims, and records the rest.
func (c *collector) notHandedOver(batch []*Outcome) []*Outcome {
	if len(c.handovers) == 0 {
		return batch
	}
	c.total.HandedOver = map[jobsql.Fence]bool{}
	for _, h := range c.handovers {
		for _, job := range h.Ended {
			c.total.HandedOver[job.Fence] = len(h.Jobs) == len(h.Ended)
		}
	}
	return slices.DeleteFunc(slices.Clone(batch), func(o *Outcome) bool { return c.total.HandedOver[o.Fence] })
}
