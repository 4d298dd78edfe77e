package democmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/examples/sourcestats"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// demoQueue begins the name of every demo's queue.
const demoQueue = "demo-"

// cleanupTimeout limits the database calls that follow Ctrl-C.
const cleanupTimeout = 3 * time.Second

// demo is one run of the demo.
type demo struct {
	app *app.App

	path   string // the folder; empty: the default, or the resumed tree's
	files  int    // zero: all
	resume tree.ID
	// noOutage disables the simulated outage.
	noOutage bool

	generated string // the folder of sample files to remove at the end; empty: none

	store    *store.Store
	queue    string
	root     tree.ID
	progress *term.Progress
	tally    store.Tally
	result   Result
}

func (d *demo) run(ctx context.Context) error {
	started := time.Now()
	if err := d.choosePath(ctx); err != nil {
		return err
	}
	db, err := d.app.Connect(ctx, true)
	if err != nil {
		return err
	}
	if d.store, err = db.Store(ctx); err != nil {
		return err
	}
	d.result.StartSeconds = time.Since(started).Seconds()
	defer d.removeGenerated()
	if err := d.prepare(ctx); err != nil {
		return err
	}
	report, err := d.work(ctx)
	if ctx.Err() != nil {
		d.reportInterrupt(ctx)
		return ctx.Err()
	}
	if err = d.verify(ctx, report, err); err != nil {
		if ctx.Err() != nil {
			d.reportInterrupt(ctx)
		}
		if d.result.Tree == 0 {
			return err // there is no tree to report on
		}
		d.result.Problem = d.app.Invocation.Rewrite(err.Error())
	}
	d.result.Seconds = time.Since(started).Seconds()
	return errors.Join(d.finish(ctx, report), err)
}

// prepare sets up the queue and the files. A new run gets a queue of its own, named after the time and the process.
func (d *demo) prepare(ctx context.Context) error {
	if d.resume == 0 {
		d.queue = fmt.Sprintf("%s%s-%d", demoQueue, time.Now().Format("20060102-150405"), os.Getpid())
		return d.generate(ctx)
	}
	job, err := d.store.Job(ctx, d.resume)
	if err != nil {
		return app.NotFound(err, "tree", d.resume)
	}
	d.queue, d.root = job.Queue, job.ID
	return d.regenerate(ctx, job)
}

// ReaperConfig configures the demo's reaper. It applies no default retention, because the schema may belong to a service.
func ReaperConfig() reaper.Config {
	return reaper.Config{Rescue: "@every 2s", NoDefaultRetention: true}
}

// work runs the tree, with a reaper beside the worker.
func (d *demo) work(ctx context.Context) (sourcestats.Report, error) {
	client, err := engine.NewClient(d.store.Pool(), engine.ClientConfig{Schema: d.store.Schema()})
	if err != nil {
		return sourcestats.Report{}, err
	}
	r, err := reaper.New(d.store, ReaperConfig())
	if err != nil {
		return sourcestats.Report{}, err
	}
	if err := r.Start(); err != nil {
		return sourcestats.Report{}, err
	}
	report, err := d.runTree(ctx, client)
	cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	return report, errors.Join(err, r.Stop(cleanup), client.Close(cleanup))
}

func (d *demo) runTree(ctx context.Context, client *engine.Client) (sourcestats.Report, error) {
	var from time.Time
	config := sourcestats.RunConfig{
		Root: d.path, Files: d.files, Queue: d.queue,
		Inserted: func(id tree.ID, counts sourcestats.Counts) {
			d.root, from = id, time.Now()
			jobs := counts.Files + counts.Folders
			fmt.Fprintf(d.app.Err, "tree %d: %s for %s in %s\n", id, human.Plural(jobs, "job"),
				human.Plural(counts.Files, "file"), human.Plural(counts.Folders, "folder"))
			if err := d.introduce(ctx, counts); err != nil && ctx.Err() == nil {
				fmt.Fprintln(d.app.Err, "warning: could not draw the tree:", err)
			}
			d.progress = d.app.NewProgress("jobs", int64(jobs))
		},
		Progress: func(completed int64) { d.progress.Set(completed) },
		Outage:   !d.noOutage,
		Mend:     d.recoverOutage,
	}
	run := func() (sourcestats.Report, error) { return sourcestats.Run(ctx, client, config) }
	if d.resume != 0 {
		counts, err := d.store.TreeCounts(ctx, d.resume)
		if err != nil {
			return sourcestats.Report{}, err
		}
		tally, err := d.store.TreeTally(ctx, d.resume)
		if err != nil {
			return sourcestats.Report{}, err
		}
		fmt.Fprintf(d.app.Err, "tree %d: %s of %s left%s\n", d.resume, human.Count(tally.Live),
			human.Plural(tally.Jobs(), "job"), deadSuffix(tally))
		if n := counts.States[tree.Running]; n > 0 {
			fmt.Fprintf(d.app.Err, "waiting up to 10 seconds for the previous worker's lease on %s to expire\n", human.Plural(n, "job"))
		}
		from = time.Now()
		d.progress = d.app.NewProgress("jobs", max(tally.Jobs(), 1))
		run = func() (sourcestats.Report, error) { return sourcestats.Resume(ctx, client, d.resume, config) }
	}
	report, err := run()
	if d.progress != nil {
		d.progress.Finish(err == nil)
		d.result.JobsSeconds = time.Since(from).Seconds() - d.result.OutageSeconds
	}
	return report, err
}

// verify counts the tree's jobs in the database, and compares the report with a direct count of the files. runErr is the
// error of the run. The result says why the report cannot be trusted.
func (d *demo) verify(ctx context.Context, report sourcestats.Report, runErr error) error {
	if d.root == 0 {
		return addDemoHint(runErr)
	}
	tally, err := d.store.TreeTally(ctx, d.root)
	if err != nil { // runErr, if there is one, caused this error too
		return fmt.Errorf("%w; to continue, run: coppice demo --resume %d", cmp.Or(runErr, err), d.root)
	}
	d.tally = tally
	d.result.setTally(d.root, d.queue, tally)
	if runErr != nil {
		return addDemoHint(runErr)
	}
	from := time.Now()
	walked, err := term.Interruptible(ctx, func() (sourcestats.FolderStats, error) { return sourcestats.Walk(report.Root, report.Limit) })
	d.result.WalkSeconds = time.Since(from).Seconds()
	if err != nil {
		return fmt.Errorf("verify the totals: %w", err)
	}
	files, folders := report.Files, report.Folders
	if tally.Completed != files+folders || tally.Jobs() != tally.Completed || tally.Finalizers != folders {
		return fmt.Errorf("the database has %d jobs of tree %d, %d of them completed, %d of those finalizers; "+
			"%d files in %d folders need %d; run: coppice doctor",
			tally.Jobs(), d.root, tally.Completed, tally.Finalizers, files, folders, files+folders)
	}
	if mismatch := sourcestats.Verify(report.FolderStats, walked); mismatch != nil {
		return d.explainMismatch(ctx, report.Root, mismatch)
	}
	d.result.Verified = true
	return nil
}

// explainMismatch names the file that made the totals differ, if there is one.
func (d *demo) explainMismatch(ctx context.Context, path string, mismatch error) error {
	changed, err := sourcestats.Changed(ctx, d.store, d.root, path)
	switch {
	case err != nil:
		return errors.Join(mismatch, err)
	case changed != "":
		return fmt.Errorf("%s; run the demo again, or use a folder that does not change", changed)
	}
	return fmt.Errorf("the totals differ from a direct count, although no file has changed: %w", mismatch)
}

// reportInterrupt prints what an interrupted run left behind. ctx is already cancelled.
func (d *demo) reportInterrupt(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	if d.root == 0 { // the insert may have committed anyway
		trees, _, err := d.store.Trees(ctx, store.TreeFilter{Queue: d.queue, Limit: 1})
		if err == nil && len(trees) == 0 {
			fmt.Fprintln(d.app.Err, "interrupted: nothing was inserted")
			return
		}
		if err == nil {
			d.root = trees[0].RootID
		}
	}
	tally, err := d.store.TreeTally(ctx, d.root)
	switch {
	case err != nil || d.root == 0:
		d.suggest(d.app.Err, "interrupted: any unfinished jobs remain in the database. To list them:",
			[]string{"tree", "list", "--queue", d.queue})
		return
	case tally.Live+tally.Dead == 0:
		fmt.Fprintf(d.app.Err, "interrupted: tree %d has finished but was not verified\n", d.root)
	default:
		fmt.Fprintf(d.app.Err, "interrupted: tree %d has %s, %s completed%s\n",
			d.root, human.Plural(tally.Live, "unfinished job"), human.Count(tally.Completed), deadSuffix(tally))
	}
	d.suggest(d.app.Err, "To inspect the tree or to continue:", []string{"tree", "show", d.root.String()}, resumeArgs(d.root))
}

// deadSuffix returns a clause with the number of dead letters, or "" if there are none.
func deadSuffix(t store.Tally) string {
	if t.Dead == 0 {
		return ""
	}
	return ", " + human.Count(t.Dead) + " in the dead-letter queue"
}

// unfinished lists the trees of earlier demos that have no worker, newest first. It ignores errors, because the result
// is only a hint.
func (d *demo) unfinished(ctx context.Context) []tree.ID {
	trees, _, err := d.store.Trees(ctx, store.TreeFilter{Kind: sourcestats.FolderArgs{}.Kind(), Limit: 20})
	if err != nil {
		return nil
	}
	workers, err := d.store.Workers(ctx, 0, store.MaxPage)
	if err != nil {
		return nil
	}
	served := map[string]bool{}
	for _, w := range workers {
		for _, q := range w.Queues {
			served[q] = served[q] || w.Lease != store.LeaseOver
		}
	}
	var out []tree.ID
	for _, t := range trees {
		if strings.HasPrefix(t.Queue, demoQueue) && t.RootID != d.root &&
			t.Place == storetype.PlaceLive && !served[t.Queue] && d.resumable(ctx, &t) {
			out = append(out, t.RootID)
		}
	}
	return out
}
