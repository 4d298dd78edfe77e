package deadletter

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/aliases"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// A plan and a restore ask the gate the same question, once they have decided what would return: does a finding stop one of these trees? If
// so, they refuse its entries, and decide about the other trees again. Those may have counted on it, as when it was to repeat their input.
// A restore asks under its locks, so a bulk retry that reaches a tree hours after its plan is stopped too.

// asked returns what the request says about all its trees. A filter that has a tree, a job or a schedule as a condition names that.
func (o *RestoreOptions) asked() gate.Request {
	r := gate.Request{Allow: o.Allow, NamesRun: o.namesEntries()}
	for _, f := range []*DeadFilter{o.filter, o.foundBy} {
		if f != nil {
			hasTrees := f.RootID+f.ParentID != 0 || len(f.RootIDs)+len(f.ParentIDs) > 0
			r.NamesRun = r.NamesRun || hasTrees || f.selection().Requires("id", "root", "parent")
			r.NamesSchedule = r.NamesSchedule || f.selection().Requires("schedule")
		}
	}
	return r
}

// AsAdvice returns the options with which the status plans a retry. That it names a run is then nobody's decision to replace later work.
func (o RestoreOptions) AsAdvice() RestoreOptions {
	o.isAdvice = true
	return o
}

// judge returns the findings that the gate has or judges. The dead letters are those that rs restores, and the trees of one job in singles.
func (c *stateCheck) judge(ctx context.Context, rs *readSet, singles []int64) (gate.Outlook, error) {
	if len(rs.chosen)+len(singles) == 0 {
		return gate.Outlook{}, nil
	}
	runs := c.scheduledAmong(slices.Concat(rs.chosen, singles))
	outlook, err := c.assessRuns(ctx, rs, runs, len(singles) > 0)
	if err == nil {
		err = c.addLaterRuns(ctx, &outlook, runs, rs.chosen)
	}
	if err == nil {
		err = c.addKeptKeys(ctx, &outlook, rs, singles)
	}
	if err == nil {
		err = c.addReopenedRounds(ctx, &outlook, rs)
	}
	return outlook, err
}

func (c *stateCheck) scheduledAmong(roots []int64) []int64 {
	if len(c.scheduled) == 0 {
		return nil
	}
	return pgdb.Without(roots, func(root int64) bool { return !c.scheduled[root] })
}

// intentSQL lists the jobs of pickedSQL in the trees @runs. It takes no locks.
var intentSQL = sync.OnceValue(func() statement {
	return named(`WITH RECURSIVE ` + pickedSQL + `
SELECT id, coalesce(parent_id, 0), root_id FROM subtree WHERE root_id IN (SELECT unnest(@runs::bigint[]))`)
})

// assessRuns tells the gate which jobs of scheduled runs would be restored. Other trees cost no statement.
func (c *stateCheck) assessRuns(ctx context.Context, rs *readSet, runs []int64, areSingles bool) (gate.Outlook, error) {
	var jobs []gate.Job
	if areSingles {
		jobs = pgdb.Column(runs, func(root int64) gate.Job { return gate.Job{ID: tree.ID(root), Tree: tree.ID(root)} })
	} else if len(runs) > 0 {
		picked, _ := rs.pickedParams()
		var j gate.Job
		err := intentSQL().query(ctx, c.db, c.tx, pgdb.ScanEach([]any{&j.ID, &j.Parent, &j.Tree}, func() {
			if !rs.skip.has(int64(j.ID)) {
				jobs = append(jobs, j)
			}
		}), picked, params{"runs": runs})
		if err != nil {
			return gate.Outlook{}, err
		}
	}
	return gate.Restore(ctx, c.db, c.tx, c.o.asked(), jobs...)
}

// keptKeysSQL lists the dead letters of pickedSQL and of @more whose insert would now be a duplicate, because another job has done their work
// and keeps the key. A derived key contains the kind, which may have had other names. A once-only job is skipped at its start instead.
// It looks nothing up while no key is kept. It uses dead_jobs_pkey and kept_keys_pkey, without locks.
var keptKeysSQL = sync.OnceValue(func() statement {
	suffix := `right(d.dropped_key, ` + strconv.Itoa(aliases.SuffixBytes) + `)`
	return named(`WITH RECURSIVE ` + pickedSQL + `, renamed AS MATERIALIZED (
	SELECT kind AS name, alias AS other FROM {s}.kind_aliases UNION SELECT alias, kind FROM {s}.kind_aliases)
SELECT d.id, d.root_id, k.job_id FROM (SELECT id FROM subtree UNION ALL SELECT unnest(@more::bigint[])) b
CROSS JOIN LATERAL (SELECT id, root_id, dropped_key FROM {s}.dead_jobs d WHERE d.id = b.id AND d.dedup_ms > 0 AND d.once_ms IS NULL OFFSET 0) d
CROSS JOIN LATERAL (SELECT job_id FROM {s}.kept_keys
	WHERE dedup_key = ANY (d.dropped_key || ARRAY(SELECT other || ` + suffix + ` FROM renamed WHERE name || ` + suffix + ` = d.dropped_key))
		AND (expires_at > statement_timestamp() AND worked_at IS NOT NULL AND job_id <> d.id) IS TRUE LIMIT 1) k
WHERE (SELECT true FROM {s}.kept_keys ORDER BY dedup_key DESC LIMIT 1)`)
})

func (c *stateCheck) addKeptKeys(ctx context.Context, outlook *gate.Outlook, rs *readSet, singles []int64) error {
	picked, _ := rs.pickedParams()
	var id, root, newer tree.ID
	var trees []tree.ID
	var example string
	err := keptKeysSQL().query(ctx, c.db, c.tx, pgdb.ScanEach([]any{&id, &root, &newer}, func() {
		if rs.skip.has(int64(id)) {
			return
		}
		if trees = append(trees, root); len(trees) == 1 {
			example = fmt.Sprintf("job %d would repeat job %d, which has completed with the same dedup key (dedup_for)", id, newer)
		}
	}), picked, params{"more": singles})
	if err != nil || len(trees) == 0 {
		return err
	}
	if more := len(trees) - 1; more > 0 {
		example += "; the same holds for " + human.Plural(more, "more job")
	}
	f := tree.Finding{Code: tree.FindingKeysCompleted, Count: len(trees), Text: example, Remedy: tree.Remedy{Options: []string{"skip_superseded"}}}
	outlook.Add(gate.Judge(gate.Retry, c.o.asked(), f, gate.Facts{KeyIsKept: true}), trees...)
	return nil
}

// reopenedRoundsSQL is laterRoundsSQL on its own. It also says whether each finalizer has used FanOutTx.
var reopenedRoundsSQL = sync.OnceValue(func() statement {
	return named(`WITH RECURSIVE ` + pickedSQL + `, planned AS (
	SELECT p.* FROM subtree b CROSS JOIN LATERAL (SELECT id, root_id, parent_id, parent_round FROM {s}.dead_jobs d WHERE d.ctid = b.tid OFFSET 0) p
	WHERE b.id NOT IN (SELECT unnest(@skipped::bigint[])))
SELECT r.rounds, (SELECT fanned_out_in_tx FROM {s}.history WHERE id = (r.rounds::json ->> 'finalizer')::bigint LIMIT 1) IS TRUE
FROM (` + laterRoundsSQL + `) r(rounds)`)
})

// addReopenedRounds judges the later rounds of the finalizers that would be reopened. Where those do not stop, the plan has its own note.
func (c *stateCheck) addReopenedRounds(ctx context.Context, outlook *gate.Outlook, rs *readSet) error {
	if len(rs.reopened) == 0 {
		return nil
	}
	picked, _ := rs.pickedParams()
	return reopenedRoundsSQL().query(ctx, c.db, c.tx, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var text string
		var facts gate.Facts
		var rounds tree.LaterRounds
		if err := row.Scan(&text, &facts.MarksRows); err != nil {
			return err
		}
		err := json.Unmarshal([]byte(text), &rounds)
		facts.Reopens = rs.reopened[int64(rounds.Tree)]
		if f := gate.Judge(gate.Retry, c.o.asked(), laterRoundsFinding(rounds), facts); f.Stops || f.Allowed {
			f.Text = strings.TrimSuffix(f.Text, ": "+commandOf(f.Remedy)) // or the advice to allow it would read as part of that command
			outlook.Add(f, rounds.Tree)
		}
		return err
	}), picked, params{"skipped": pgdb.SortedKeys(rs.skip.jobs), "reopened": pgdb.SortedKeys(rs.reopened)})
}

// stopped collects what a plan or a restore leaves out for its findings.
type stopped struct {
	refused []Refusal
	outlook gate.Outlook // with only the findings that stop
}

// leaveOut refuses the entries of the trees that are stopped, and returns the others. Errors: [pgdb.ErrTreeChanged].
func (s *stopped) leaveOut(outlook gate.Outlook, e entrySet, roots []int64) (rest []int64, _ error) {
	s.outlook.Findings = append(s.outlook.Findings, gate.Stopping(outlook.Findings)...)
	for _, root := range roots {
		code, isStopped := outlook.Stopped[tree.ID(root)]
		if !isStopped {
			rest = append(rest, root)
			continue
		}
		for _, id := range e.byTree[root] {
			s.refused = append(s.refused, Refusal{ID: tree.ID(id), Because: RefusedBecause(code), Ancestor: tree.ID(root)})
		}
	}
	if len(rest) == len(roots) { // a dead letter was detached meanwhile
		return nil, pgdb.ErrTreeChanged
	}
	return rest, nil
}

// IsStop reports whether the reason is the code of a finding.
func (b RefusedBecause) IsStop() bool { return slices.Contains(gate.StopCodes(), tree.FindingCode(b)) }
