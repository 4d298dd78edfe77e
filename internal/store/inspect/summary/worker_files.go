package summary

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// workerFiles is a row of workerFilesSQL: what a worker has recorded about its files.
type workerFiles struct {
	ID    tree.WorkerID
	Host  string
	PID   int
	Queue string // the first of its queues that the status covers

	Pipelines, Digests []string
	Ages               []int64  // of the digests, in nanoseconds
	Errors             []string // of its last reload, if the status covers it
	FailingFor         time.Duration
	ServesFolder       bool
	ChangedFor         *time.Duration // since its files on disk have differed; nil: they do not
	Mistakes           []string       // in its files, if the status covers them
}

// workerFilesSQL scans workers, without locks. It leaves out those that are dead or draining, whose files will soon be gone.
func workerFilesSQL() string {
	return `SELECT id, host, pid, coalesce((SELECT min(queue) FROM unnest(queues) AS u(queue) WHERE ` + inQueues + `), ''),
		pipelines, file_digests, ARRAY(SELECT ` + age("u.at") + ` FROM unnest(files_loaded_at) AS u(at)),
		CASE WHEN $1::text[] IS NULL OR queues && $1::text[] THEN reload_errors END, ` + age("reload_failed_at") + `, serves_folder IS TRUE,
		CASE WHEN files_changed_at IS NOT NULL THEN ` + age("files_changed_at") + ` END,
		CASE WHEN $1::text[] IS NULL OR queues && $1::text[] THEN file_mistakes END
	FROM {s}.workers WHERE expires_at > now() AND NOT stopping AND num_nonnulls(pipelines, reload_errors, file_mistakes) > 0 ORDER BY id`
}

// workersOfCluster returns the records on all nodes that answer, or nil for a single server. A worker has its record on one node.
func workersOfCluster(ctx context.Context, db *pgdb.DB) (all []workerFiles) {
	coordinator := cluster.Coordinator(db)
	if coordinator == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	nodes, _ := cluster.Known(coordinator)
	for _, read := range cluster.CallEach(ctx, nodes, func(i int) ([]workerFiles, error) {
		return pgdb.QueryAll(ctx, nodes[i].DB, pgdb.TxOptions{Retry: pgdb.NoRetry}, pgx.RowToStructByPos[workerFiles], workerFilesSQL(), []string(nil))
	}) {
		all = append(all, read.Value...)
	}
	return all
}

func nameWorkers(workers []workerFiles) string {
	names := pgdb.Column(workers, func(w workerFiles) string { return fmt.Sprintf("%d (%s, pid %d)", w.ID, w.Host, w.PID) })
	return listWorkers(names)
}

func listWorkers(names []string) string {
	if len(names) == 1 {
		return "worker " + names[0]
	}
	return "workers " + FirstNames(names)
}

func workerIDs(workers []workerFiles) []tree.WorkerID {
	return pgdb.Column(workers, func(w workerFiles) tree.WorkerID { return w.ID })
}

// reloadProblems returns one problem for all workers that have the same errors.
func reloadProblems(workers []workerFiles) (problems []Problem) {
	byErrors := map[string][]workerFiles{}
	for _, w := range workers {
		if len(w.Errors) > 0 {
			key := strings.Join(w.Errors, "\n")
			byErrors[key] = append(byErrors[key], w)
		}
	}
	for _, failed := range byErrors {
		wait := slices.MaxFunc(failed, func(a, b workerFiles) int { return cmp.Compare(a.FailingFor, b.FailingFor) }).FailingFor
		describe := func(who string) string {
			return fmt.Sprintf("a reload failed on %s %s ago; the old files stay in use until you correct the new ones and reload again",
				who, human.Duration(max(wait, time.Second)))
		}
		problems = append(problems, Problem{
			Type: FailedReload, NeedsAttention: true, Queue: failed[0].Queue, Wait: wait, Count: Count{N: int64(len(failed))},
			Text: describe(nameWorkers(failed)), anonymous: describe(human.Plural(len(failed), "worker")),
			Command: []string{"worker", "reload"}, Workers: workerIDs(failed), Errors: failed[0].Errors,
		})
	}
	return problems
}

// wrongFileProblems returns one problem for all workers whose files have the same mistakes.
func wrongFileProblems(workers []workerFiles) (problems []Problem) {
	byMistakes := map[string][]workerFiles{}
	for _, w := range pgdb.Without(workers, func(w workerFiles) bool { return len(w.Mistakes) == 0 }) {
		key := strings.Join(w.Mistakes, "\n")
		byMistakes[key] = append(byMistakes[key], w)
	}
	for _, key := range slices.Sorted(maps.Keys(byMistakes)) {
		wrong := byMistakes[key]
		const text = "the files of %s have mistakes that give wrong results; correct them, and reload or restart"
		problems = append(problems, Problem{
			Type: WrongFile, NeedsAttention: true, Queue: wrong[0].Queue, Count: Count{N: int64(len(wrong))},
			Text: fmt.Sprintf(text, nameWorkers(wrong)), anonymous: fmt.Sprintf(text, human.Plural(len(wrong), "worker")),
			Command: []string{"worker", "list"}, Workers: workerIDs(wrong), Errors: wrong[0].Mistakes,
		})
	}
	return problems
}

// fileVersion is one version of a pipeline's file, with the workers that have it.
type fileVersion struct {
	digest  string
	age     time.Duration // on the worker that has had it longest
	workers []workerFiles
}

// fileVersions returns the versions that are in use, by pipeline.
func fileVersions(workers []workerFiles) map[string][]*fileVersion {
	all := map[string][]*fileVersion{}
	for _, w := range workers {
		for i, name := range w.Pipelines {
			at := slices.IndexFunc(all[name], func(v *fileVersion) bool { return v.digest == w.Digests[i] })
			if at < 0 {
				at = len(all[name])
				all[name] = append(all[name], &fileVersion{digest: w.Digests[i]})
			}
			v := all[name][at]
			v.age = max(v.age, time.Duration(w.Ages[i]))
			v.workers = append(v.workers, w)
		}
	}
	return all
}

// differentFiles describes two or more versions. As with definitions, the newest is the one that first appeared last, so a worker
// that restarts with an old file does not make it new.
func (s servedPipeline) differentFiles(versions []*fileVersion) Problem {
	slices.SortFunc(versions, func(a, b *fileVersion) int { return cmp.Compare(b.age, a.age) })
	wait := versions[1].age
	newest := versions[len(versions)-1]
	if slices.Contains(s.Digests, newest.digest) { // otherwise it has only just appeared
		newest = slices.MaxFunc(versions, func(a, b *fileVersion) int {
			return slices.Index(s.Digests, a.digest) - slices.Index(s.Digests, b.digest)
		})
	}
	var behind []workerFiles
	for _, v := range versions {
		if v != newest {
			behind = append(behind, v.workers...)
		}
	}
	fact := fmt.Sprintf("the workers of pipeline %s have had different files for %s", s.Name, human.Duration(max(wait, time.Second)))
	return Problem{
		Type: DifferentFiles, NeedsAttention: wait > restartTime, Schedule: s.Name, Queue: s.Queue, Wait: wait,
		Text: fmt.Sprintf("%s; the file is newer on %s than on %s; give them the same file, and reload or restart them",
			fact, nameWorkers(newest.workers), nameWorkers(behind)),
		Command: []string{"worker", "list"}, Count: Count{N: int64(len(behind))}, Workers: workerIDs(behind), anonymous: fact,
	}
}

// HideWorkers removes the workers and their errors from a status, for a reader who is limited to some queues. The errors may quote
// the files of any pipeline.
func HideWorkers(s *Status) {
	for _, problems := range [][]Problem{s.Problems, s.unlisted} {
		for i := range problems {
			p := &problems[i]
			p.Text = cmp.Or(p.anonymous, p.Text)
			p.Workers = nil
			p.Errors = nil
		}
	}
}
