package democmd

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/dlqcmd"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/examples/sourcestats"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/causes"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// demoActor is the actor that the demo records in the audit log.
func demoActor() store.By { return store.By{Actor: "coppice demo", Reason: "the disk is back"} }

// recoverOutage retries the jobs that failed in the outage, as an operator would, and shows each step. An earlier run may
// have retried some of them.
func (d *demo) recoverOutage(ctx context.Context, root tree.ID, folder string) error {
	from := time.Now()
	defer func() { d.result.OutageSeconds += time.Since(from).Seconds() }()
	if !d.app.Flags.JSON { // with --json, nothing else is printed, so the bar can stay
		d.progress.Finish(false)
		defer func() { d.progress = d.app.NewProgress("jobs", d.progress.Total()) }()
	}
	letters := dlq.New(d.store)
	filter := dlq.Filter{RootID: root, Text: sourcestats.ErrAway.Error()}
	dead, err := letters.Count(ctx, filter)
	if err != nil || dead == 0 { // other failures end the run
		return err
	}
	if err := d.showOutage(ctx, letters, folder, dead); err != nil {
		return err
	}
	plan, _, err := letters.PlanMatching(ctx, dlq.Options{Only: true}, filter)
	if err != nil {
		return err
	}
	retries := demoRetries(plan)
	if err := d.retry(ctx, letters, retries); err != nil {
		return err
	}
	return d.showRetries(retries)
}

// showOutage shows the stalled tree and its dead letters.
func (d *demo) showOutage(ctx context.Context, letters *dlq.Letters, folder string, dead int64) error {
	stalled, _, err := d.store.Trees(ctx, store.TreeFilter{StalledOnly: true, Queue: d.queue})
	if err != nil {
		return err
	}
	d.result.Dead, d.result.StalledTrees = dead, len(stalled)
	if d.app.Flags.JSON {
		return nil
	}
	d.narrate("A simulated disk failure made %s/ unreadable, and %s. Failed jobs are kept in the dead-letter queue. "+
		"The finalizers above them are stalled: they wait instead of reporting wrong totals.",
		folder, human.Inflect(dead, "job failed", "jobs failed"))
	if err := d.showTree(ctx); err != nil {
		return err
	}
	found, err := letters.Breakdown(ctx, dlq.Filter{RootID: d.root}, dlq.MaxCauses)
	if err != nil {
		return err
	}
	for id, detail := range found.Details { // a variant for each folder would fill the screen
		found.Details[id] = dlqtype.CauseDetail{Examined: detail.Examined, Deaths: detail.Deaths}
	}
	d.narrate("Grouping the dead letters by error shows the cause. The command's further details are left out here.")
	d.showCommand("dlq", "causes", "--tree", d.root.String())
	return dlqcmd.WriteCauses(d.app, twin.Of[*causes.Report](found), false)
}

// demoRetry is one retry that the demo performs and explains.
type demoRetry struct {
	why    string
	id     tree.ID
	reopen bool
	result *dlq.Retried
}

// demoRetries returns the retries that restore everything in a plan: the plain one, then those of the orphans.
func demoRetries(plan *dlq.Plan) (retries []*demoRetry) {
	if len(plan.Sample) > 0 {
		retries = append(retries, &demoRetry{
			id: plan.Sample[0],
			why: "The disk is back. Retrying any one dead letter restores the other dead letters of its tree too. " +
				"Jobs that have completed do not run again.",
		})
	}
	for _, refusal := range plan.Refused {
		if refusal.Because == dlq.RefusedOrphan {
			return append(retries, &demoRetry{
				id: refusal.ID,
				why: "A special case remains. One small folder was set up not to wait for failed children (tree.Proceed), so it " +
					"completed without them. Its dead letters are orphans, which a plain retry refuses.",
			}, &demoRetry{
				id: refusal.ID, reopen: true,
				why: "With --reopen, the completed finalizer is restored too and adds up its totals again.",
			})
		}
	}
	return retries
}

// retry performs the retries in one transaction, so that the root cannot complete between them without the orphans.
func (d *demo) retry(ctx context.Context, letters *dlq.Letters, retries []*demoRetry) error {
	err := pgx.BeginTxFunc(ctx, d.store.Pool(), pgx.TxOptions{IsoLevel: pgx.ReadCommitted}, func(tx pgx.Tx) (err error) {
		for _, r := range retries {
			if r.result, err = letters.InTx(tx).Retry(ctx, demoActor(), dlq.Options{Reopen: r.reopen}, r.id); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, r := range retries {
		d.result.Restored += int64(r.result.Jobs)
		d.result.Reopened += r.result.Reopened
		_ = letters.Wake(ctx, r.result) // otherwise the worker finds the jobs at its next poll
	}
	return nil
}

// showRetries writes each retry as "dlq retry" does.
func (d *demo) showRetries(retries []*demoRetry) error {
	if d.app.Flags.JSON {
		return nil
	}
	for _, r := range retries {
		d.narrate("%s", r.why)
		args := []string{"dlq", "retry", r.id.String()}
		if r.reopen {
			args = append(args, "--reopen")
		}
		d.showCommand(args...)
		var result view.Retry
		result.SetResult(twin.Of[*deadletter.Restored](r.result))
		if err := dlqcmd.WriteRetry(d.app, result); err != nil {
			return err
		}
	}
	d.narrate("The worker now runs the restored jobs and the finalizers above them.")
	return nil
}

// resumable reports whether --resume would finish a tree: it is not stalled, or only by the outage.
func (d *demo) resumable(ctx context.Context, t *store.TreeRow) bool {
	if t.StalledAt == nil {
		return true
	}
	job, err := d.store.Job(ctx, t.StalledBy)
	return err == nil && sourcestats.DiedAway(job)
}
