package deadletter

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	sq "github.com/Masterminds/squirrel"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/util/progress"
	"github.com/coppicehq/coppice/tree"
)

// maxSplits bounds each list of [Differences].
const maxSplits = 10

// Differences says which of the selected dead letters may need other treatment than the rest. dlq.Differences documents the fields.
type Differences struct {
	LaterRuns  []Split `json:"later_runs"`
	Further    []Split `json:"further"`
	Sampled    int     `json:"sampled"`
	Unreadable int     `json:"unreadable"`
}

// Split divides a selection. dlq.Split documents the fields.
type Split struct {
	Reason      string              `json:"reason"`
	Parts       []dlqtype.SplitPart `json:"parts"`
	Unevaluated int                 `json:"unevaluated"`
	Sampled     int                 `json:"sampled"`
}

// criterion is a condition and its opposite.
type criterion struct{ yes, no string }

func equals(field, value string) criterion {
	return criterion{where.Format(field, where.Equal, value), where.Format(field, where.NotEqual, value)}
}

// proposal is a split that has not been counted.
type proposal struct {
	reason   string
	criteria []criterion
	byLogs   bool
}

// addDifferences completes the plan for f, if it restores anything.
func addDifferences(ctx context.Context, db *pgdb.DB, plan *RestorePlan, f DeadFilter, o RestoreOptions) (err error) {
	if plan.Jobs > 0 {
		plan.Differences, err = FindDifferences(ctx, db, f, o)
	}
	return err
}

// FindDifferences compares f's matches on all nodes of [cluster.ReadSpan]. Apart from one pass over the matches to draw a sample, its
// work is bounded. It reads nothing that is hidden or encrypted, and takes no locks.
func FindDifferences(ctx context.Context, db *pgdb.DB, f DeadFilter, o RestoreOptions) (Differences, error) {
	return findDifferences(ctx, db, f, o, evidenceLimits{jobs: MaxFilterIDs, logBytes: 32 << 20})
}

func findDifferences(ctx context.Context, db *pgdb.DB, f DeadFilter, o RestoreOptions, limits evidenceLimits) (out Differences, err error) {
	nodes, err := cluster.ReadSpan(ctx, db, func(db *pgdb.DB) (*evidence, error) { return readEvidence(ctx, db, f, limits) })
	e := pool(nodes)
	if err == nil && o.SupersededBy == "" {
		out.LaterRuns, err = e.countAll(ctx, db, e.laterRuns())
	}
	if err == nil {
		out.Further, err = e.countAll(ctx, db, e.further())
	}
	if err != nil {
		return Differences{}, fmt.Errorf("compare the selected dead letters: %w", err)
	}
	for _, job := range e.jobs {
		if job.logsUnreadable || job.checkpointUnreadable {
			out.Unreadable++
		}
	}
	if slices.ContainsFunc(e.jobs, func(job *examinedJob) bool { return job.logBytes > 0 || job.hasCheckpoint || job.schedule != "" }) {
		_, out.Sampled = e.examined(true)
	}
	return out, nil
}

// keysBySize returns the keys of groups, largest first.
func keysBySize(groups map[string][]*examinedJob) []string {
	return slices.SortedFunc(maps.Keys(groups), func(a, b string) int { return cmp.Or(len(groups[b])-len(groups[a]), cmp.Compare(a, b)) })
}

// further proposes splits by progress. It compares only jobs that have started, and only with their own kind.
func (e *evidence) further() (found []proposal) {
	byKind := map[string][]*examinedJob{}
	for _, job := range e.jobs {
		if job.started {
			byKind[job.kind] = append(byKind[job.kind], job)
		}
	}
	for _, kind := range keysBySize(byKind) {
		if len(found) < maxSplits {
			found = slices.Concat(found, e.byCheckpoints(kind, byKind[kind]), e.byLogs(kind, byKind[kind]))
		}
	}
	return found
}

// within returns c, preceded by a criterion for the kind if a job of another kind may meet c too. It also keeps parents apart,
// because the retry of a parent restores all its dead children.
func (e *evidence) within(kind string, c criterion, mayMeet func(*examinedJob) bool) []criterion {
	if slices.ContainsFunc(e.jobs, func(job *examinedJob) bool { return job.kind != kind && (job.isParent || mayMeet(job)) }) {
		return []criterion{equals("kind", kind), c}
	}
	return []criterion{c}
}

func (e *evidence) byCheckpoints(kind string, jobs []*examinedJob) []proposal {
	var readable []string
	saved := 0
	for _, job := range jobs {
		if job.hasCheckpoint {
			saved++
		}
		if job.checkpoint != "" {
			readable = append(readable, job.checkpoint)
		}
	}
	if saved > 0 && saved < len(jobs) { // that a job has one is never hidden
		has := func(job *examinedJob) bool { return job.hasCheckpoint }
		return []proposal{{reason: "a checkpoint was saved", criteria: e.within(kind, criterion{"checkpoint!=null", "checkpoint=null"}, has)}}
	}
	mark, ok := progress.InCheckpoints(readable)
	if !ok {
		return nil
	}
	field := strings.TrimSuffix("checkpoint."+mark.Key, ".")
	c := criterion{field + "!=" + mark.Value, field + "=" + mark.Value}
	if mark.Equal {
		c.yes, c.no = c.no, c.yes
	}
	return []proposal{{reason: field + " differs", criteria: e.within(kind, c, func(*examinedJob) bool { return true })}}
}

func (e *evidence) byLogs(kind string, jobs []*examinedJob) (found []proposal) {
	var logs [][]string
	for _, job := range jobs {
		if !job.logsSkipped && !job.logsUnreadable && (len(job.logs) > 0 || job.silent) {
			logs = append(logs, job.logs)
		}
	}
	for _, phrase := range progress.InLogs(logs) {
		c := criterion{where.Format("log", where.Contains, phrase), where.Format("log", where.NotContains, phrase)}
		has := func(job *examinedJob) bool {
			return slices.ContainsFunc(job.logs, func(log string) bool { return strings.Contains(strings.ToLower(log), phrase) })
		}
		found = append(found, proposal{reason: fmt.Sprintf("an attempt logged %q", phrase), criteria: e.within(kind, c, has), byLogs: true})
	}
	return found
}

// examined returns the dead letters that were examined, or whose logs were. sampled is their number, or zero if there are no others.
func (e *evidence) examined(byLogs bool) (ids []tree.ID, sampled int) {
	for _, job := range e.jobs {
		if !byLogs || !job.logsSkipped {
			ids = append(ids, job.id)
		}
	}
	if e.more || len(ids) < len(e.jobs) {
		sampled = len(ids)
	}
	return ids, sampled
}

// countAll counts the first proposals. A selection has no "or", so the rest takes a part for each criterion that it can fail.
func (e *evidence) countAll(ctx context.Context, db *pgdb.DB, proposals []proposal) (splits []Split, err error) {
	for _, p := range proposals[:min(len(proposals), maxSplits)] {
		ids, sampled := e.examined(p.byLogs)
		all := pgdb.Column(p.criteria, func(c criterion) string { return c.yes })
		s := Split{Reason: p.reason, Parts: []dlqtype.SplitPart{{Where: all}}, Sampled: sampled, Unevaluated: len(ids)}
		for i, c := range slices.Backward(p.criteria) {
			s.Parts = append(s.Parts, dlqtype.SplitPart{Where: append(slices.Clone(all[:i]), c.no)})
		}
		for i := range s.Parts {
			if s.Parts[i].Count, err = countAmong(ctx, db, ids, s.Parts[i].Where); err != nil {
				return nil, err
			}
			s.Unevaluated -= s.Parts[i].Count
		}
		if s.Parts[0].Count > 0 {
			s.Parts = slices.DeleteFunc(s.Parts, func(part dlqtype.SplitPart) bool { return part.Count == 0 && sampled == 0 })
			splits = append(splits, s)
		}
	}
	return splits, nil
}

// countAmong counts with the very conditions that the user is given, so that the two cannot disagree. It uses dead_jobs_pkey.
func countAmong(ctx context.Context, db *pgdb.DB, ids []tree.ID, conditions []string) (total int, err error) {
	selection, err := where.Parse(conditions)
	if err != nil {
		return 0, err
	}
	f := byIDs(ids)
	text, args, err := f.selectFrom("count(*)").Where(sq.And{selection.Matches(where.DeadJobs, "d")}).ToSql()
	if err != nil {
		return 0, err
	}
	counts, err := cluster.ReadSpan(ctx, db, func(db *pgdb.DB) (n int, err error) {
		err = db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.FixedPlan}, pgdb.Step{SQL: db.SQL(text), Args: args, Rows: pgdb.ScanValue(&n)})
		return n, err
	})
	for _, n := range counts {
		total += n
	}
	return total, err
}
