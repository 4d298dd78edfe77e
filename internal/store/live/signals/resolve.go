package signals

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

const (
	isStep = `kind = '` + tree.SignalKind + `'`
	nameOf = `meta ->> '` + reserved.Signal + `'`
)

// job is what a signal needs to know of a job.
type job struct {
	id, root, parent tree.ID
	step             bool
	state            tree.State
	reason           tree.Reason // of a dead letter
	blocked          bool        // it or its parent is terminating, or it is a signal step that has children
	meta             map[string]string
}

func (j *job) expected() (names []string) {
	_ = json.Unmarshal([]byte(j.meta[reserved.Expect]), &names) // anything else expects nothing
	return names
}

const jobColumns = `id, root_id, coalesce(parent_id, 0), ` + isStep + `, state, coalesce(meta::text, '{}')`

// jobs runs a query for [scanJobs].
func (s session) jobs(ctx context.Context, text string, args ...any) (found []job, err error) {
	err = s.query(ctx, text, scanJobs(&found), args...)
	return found, err
}

// scanJobs reads jobColumns, the reason and whether the job is blocked.
func scanJobs(found *[]job) func(pgdb.RowScanner) error {
	return pgdb.EachRow(func(row pgdb.RowScanner) error {
		var j job
		var meta string
		if err := row.Scan(&j.id, &j.root, &j.parent, &j.step, &j.state, &meta, &j.reason, &j.blocked); err != nil {
			return err
		}
		_ = json.Unmarshal([]byte(meta), &j.meta) // it may have been edited with SQL
		*found = append(*found, j)
		return nil
	})
}

// jobSQL uses jobs_pkey, dead_jobs_pkey and history_id. Like all queries of this file, it takes no locks.
const jobSQL = `SELECT ` + jobColumns + `, '', false FROM {s}.jobs WHERE id = $1::bigint
UNION ALL SELECT ` + jobColumns + `, reason, false FROM {s}.dead_jobs WHERE id = $1::bigint
UNION ALL SELECT ` + jobColumns + `, '', false FROM {s}.history WHERE id = $1::bigint LIMIT 1`

// candidatesSQL returns the steps named $2, and then the jobs that may expect the JSON string $3, among job $1 and its
// live or dead descendants. An empty name matches all. It reads the whole branch, by jobs_tree and dead_jobs_tree.
const candidatesSQL = `WITH RECURSIVE branch AS (
	SELECT ` + branchColumns + `, '' COLLATE "C" AS reason,
		(SELECT p.closing IS NOT NULL FROM {s}.jobs p WHERE p.id = j.parent_id) AS stopping
	FROM {s}.jobs j WHERE id = $1::bigint
	UNION ALL
	SELECT ` + branchColumns + `, reason, false FROM {s}.dead_jobs WHERE id = $1::bigint
	UNION ALL
	SELECT c.*, b.stopping OR b.closing IS NOT NULL AND b.state <> 'dead' FROM branch b CROSS JOIN LATERAL (
		SELECT ` + branchColumns + `, '' AS reason FROM {s}.jobs WHERE root_id = b.root_id AND parent_id = b.id
		UNION ALL
		SELECT ` + branchColumns + `, reason FROM {s}.dead_jobs WHERE root_id = b.root_id AND parent_id = b.id OFFSET 0) c
	WHERE b.pending + b.dead > 0
)
SELECT ` + jobColumns + `, reason, stopping IS TRUE OR closing IS NOT NULL OR ` + isStep + ` AND (pending > 0 OR state = 'running')
FROM branch WHERE CASE WHEN ` + isStep + ` THEN $2::text IN ('', ` + nameOf + `)
	ELSE meta IS NOT NULL AND strpos(meta ->> '` + reserved.Expect + `', $3::text) > 0 END
ORDER BY NOT ` + isStep + `, state = 'dead', id LIMIT 10`

const branchColumns = `id, root_id, parent_id, kind, state, pending, dead, closing,
	CASE WHEN ` + isStep + ` OR ` + jobsql.MayExpect + ` THEN meta END AS meta`

// earlierSQL returns the latest signal named $3 in tree $2 that was for job $1 or a descendant, whether it has only
// been kept so far, whether its step was skipped instead, and the ancestors of its job as JSON. It uses audit_tree.
const earlierSQL = `SELECT job_id, actor, at, (detail ->> 'rejected')::boolean IS TRUE, action = 'signal_early',
	action = 'signal_skip', detail ->> 'ancestors'
FROM {s}.audit
WHERE root_id = $2::bigint AND CASE WHEN action IN ('signal', 'signal_early', 'signal_skip') THEN detail ->> 'name' = $3::text
	AND (job_id = $1::bigint OR (detail -> 'ancestors')::jsonb @> to_jsonb($1::bigint)) END
ORDER BY id DESC LIMIT 1`

// find reads the addressed job and, given a name, the candidates for the signal. A pipeline needs one round trip for both.
func (s session) find(ctx context.Context, to tree.ID, name string) (addressed job, candidates []job, err error) {
	var found []job
	err = s.queue(ctx, jobSQL, scanJobs(&found), int64(to))
	if err == nil && name != "" {
		quoted, _ := json.Marshal(name) // a string always encodes
		err = s.queue(ctx, candidatesSQL, scanJobs(&candidates), int64(to), name, string(quoted))
	}
	if err == nil {
		err = pgdb.Flush(ctx, s.tx)
	}
	if len(found) == 0 {
		return job{id: to, root: to}, nil, err // a tree without history may still be in the audit log
	}
	return found[0], candidates, err
}

// resolve decides what becomes of a signal, and returns the step to end or the job that is to keep it.
func (s session) resolve(ctx context.Context, to tree.ID, m message) (r storetype.SignalReceipt, target job, err error) {
	addressed, found, err := s.find(ctx, to, m.Name)
	if err == nil && m.Name == "" && addressed.step {
		m.Name = addressed.meta[reserved.Signal]
		addressed, found, err = s.find(ctx, to, m.Name)
	}
	if err != nil {
		return r, target, err
	}
	r = storetype.SignalReceipt{Name: m.Name, RootID: addressed.root, Actor: m.Actor}
	if m.Name == "" {
		return r, target, s.unknown(ctx, addressed, "")
	}
	waiting := only(found, func(j *job) bool { return j.step && j.state != tree.Dead })
	if len(waiting) > 0 {
		target, err = single(waiting, m.Name, "wait for")
		if err == nil && target.meta[reserved.Needs] != "" {
			err = s.checkReleased(ctx, target.id)
		}
		r.Status, r.JobID = storetype.SignalDelivered, target.id
		return r, target, err
	}
	if dead := only(found, func(j *job) bool { return j.step }); len(dead) > 0 && (!m.Reject || dead[0].reason != tree.ReasonRejected) {
		return r, target, fmt.Errorf("%w: job %d, which waited for %q, is a dead letter (%s); retry it, and it waits again",
			ErrRefused, dead[0].id, m.Name, dead[0].reason)
	}
	var rejected, early, skipped bool
	var ancestors string
	earlier := pgdb.ScanTxRow(&r.JobID, &r.Actor, &r.SentAt, &rejected, &early, &skipped, &ancestors)
	err = s.query(ctx, earlierSQL, earlier, int64(to), int64(addressed.root), m.Name)
	var above []tree.ID
	_ = json.Unmarshal([]byte(ancestors), &above) // the parent first; empty if there is no recipient
	expecting := only(found, func(j *job) bool { return slices.Contains(j.expected(), m.Name) })
	switch others := besides(expecting, to, r.JobID, above); {
	case err != nil:
		return r, target, err
	case skipped:
		return r, target, fmt.Errorf("%w: job %d, which waited for %q, timed out and was skipped", ErrRefused, r.JobID, m.Name)
	case early && slices.ContainsFunc(found, func(j job) bool { return j.id == r.JobID && j.meta[reserved.EarlyPrefix+m.Name] == "" }):
		r = storetype.SignalReceipt{Name: m.Name, RootID: addressed.root, Actor: m.Actor} // a duplicate has replaced the job that kept it
	case r.JobID != 0 && len(others) > 0: // it may be meant for one of these, and so is no repeat
		return r, target, fmt.Errorf("%w: job %d has received %q, and job %d expects it too; send it to one of them",
			ErrRefused, r.JobID, m.Name, others[0].id)
	case r.JobID != 0 && rejected && !m.Reject:
		return r, target, fmt.Errorf("%w: %s has already rejected %q", ErrRefused, r.Actor, m.Name)
	case r.JobID != 0 && !rejected && m.Reject:
		return r, target, fmt.Errorf("%w: %s has already sent %q", ErrRefused, r.Actor, m.Name)
	case r.JobID != 0:
		r.Status = storetype.SignalRepeated
		if early || len(above) == 0 {
			return r, target, nil
		}
		target = job{id: r.JobID, root: r.RootID, parent: above[0]}
		if r.Corrected, err = s.corrects(ctx, target, m); r.Corrected {
			r.Status, r.Actor, r.SentAt = storetype.SignalDelivered, m.Actor, time.Time{}
		}
		return r, target, err
	}
	if len(expecting) == 0 {
		return r, target, s.unknown(ctx, addressed, m.Name)
	}
	if expecting[0].id == to { // it keeps the signal for all its descendants
		expecting = expecting[:1]
	}
	target, err = single(expecting, m.Name, "expect")
	r.Status, r.JobID = storetype.SignalKept, target.id
	return r, target, err
}

// checkReleased refuses a signal for a step whose needs are not met, because its dependents would start. It uses need_steps_pkey.
func (s session) checkReleased(ctx context.Context, step tree.ID) error {
	var waits bool
	err := s.query(ctx, `SELECT released_at IS NULL FROM {s}.need_steps WHERE job_id = $1::bigint`, pgdb.ScanTxRow(&waits), int64(step))
	if err == nil && waits {
		return fmt.Errorf("%w: job %d takes no signal yet: it waits for its needs", ErrRefused, step)
	}
	return err
}

// besides returns the jobs that expect a signal, other than its recipient and the recipient's ancestors. There are none if
// the addressed job expects it, since that keeps it for all its descendants.
func besides(expecting []job, addressed, recipient tree.ID, above []tree.ID) []job {
	if len(expecting) == 0 || expecting[0].id == addressed {
		return nil
	}
	return only(expecting, func(j *job) bool { return j.id != recipient && !slices.Contains(above, j.id) })
}

func only(jobs []job, keep func(*job) bool) []job {
	return slices.DeleteFunc(slices.Clone(jobs), func(j job) bool { return !keep(&j) })
}

// single returns the only job, if it can take a signal.
func single(jobs []job, name, verb string) (job, error) {
	switch j := jobs[0]; {
	case len(jobs) > 1:
		return j, fmt.Errorf("%w: several jobs %s %q, such as %d and %d; send it to one of them", ErrRefused, verb, name, j.id, jobs[1].id)
	case j.state == tree.Dead:
		return j, fmt.Errorf("%w: job %d, which expects %q, is a dead letter; retry it first", ErrRefused, j.id, name)
	case j.blocked:
		return j, fmt.Errorf("%w: job %d is being stopped, or waits for children", ErrRefused, j.id)
	default:
		return j, nil
	}
}

// unknown returns the error for a name that nothing waits for or expects.
func (s session) unknown(ctx context.Context, addressed job, name string) error {
	switch addressed.state {
	case "":
		return jobsql.ErrNotFound
	case tree.Completed, tree.Cancelled:
		return fmt.Errorf("%w: job %d is %s", ErrRefused, addressed.id, addressed.state)
	}
	found, err := s.jobs(ctx, candidatesSQL, int64(addressed.id), "", "")
	if err != nil {
		return err
	}
	var names []string
	for _, j := range found {
		if names = append(names, j.expected()...); j.step {
			names = append(names, j.meta[reserved.Signal])
		}
	}
	known := "it waits for no signal, and expects none (tree.Expect)"
	if names = pgdb.Union(nil, names); len(names) > 0 {
		known = "its signals include " + strings.Join(pgdb.Column(names[:min(len(names), 10)], strconv.Quote), ", ")
	}
	if name == "" {
		return fmt.Errorf("%w: a name is required, because the job is not itself a step that waits; %s", ErrInvalid, known)
	}
	return fmt.Errorf("%w %q: %s", ErrUnknown, name, known)
}
