package standing

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// Rule 4: a decision belongs to the step of its period.
//
// An operator dismisses Monday's mail in tree 10, and repairs Monday's figures in tree 20, which skips the mail. Nothing in tree 20 shows
// the dismissal, yet a rerun of it would send the mail. So the decisions of all trees of a period count. Each holds until the step has
// started again in any of them, because whoever caused that was told.
//
// Whether a given action would overrule a decision that holds is the gate's question: mayOverrule in ../gate/findings.go.

// DecisionKind is what an operator has decided.
type DecisionKind string

// The kinds of decisions. A skip is none, because it applies to one run. Nor is a cancellation by a deadline, an overlap policy or the
// rerun that replaces a tree. And whoever cancels a repeat before it has started only takes back the request.
const (
	Dismissal        DecisionKind = DecisionKind(endstate.Dismissed)
	CompletionByHand DecisionKind = DecisionKind(endstate.CompletedByOperator)
	Cancellation     DecisionKind = "cancelled"
	Rejection        DecisionKind = "rejected" // of a signal step
	GiveUp           DecisionKind = "given_up"
)

// Decision is an operator's word that some work is not to run.
type Decision struct {
	Kind      DecisionKind
	Tree, Job tree.ID // the root stands for a job that is no longer known
	Name      string  // the job's key, or else its kind; "": no longer known
	Step      string  // the step that is or contains the job; "": the whole run, or not known
	By, Why   string  // "": no longer known
	At        time.Time
	Copied    bool // it was made in an earlier tree, from which a rerun copied the job

	rowKind string // the kind of a dismissed job below a step, while that job is stored
}

// Dismisses reports whether the decision is the dismissal of a step or of one of its rows, which have its kind. Unlike [Decision.Covers],
// it also works in a tree outside schedules. A copy does not count, so that deleting a dismissed job is enough to let it run.
func (d Decision) Dismisses(key, kind string) bool {
	isPart := d.Name == key || d.rowKind == kind
	return d.Kind == Dismissal && !d.Copied && isPart
}

// Withholds reports whether the operator has settled the work for good, and not just stopped it. Reruns and backfills refuse such work
// or leave it out, where the other decisions only get a warning.
func (d Decision) Withholds() bool { return endstate.State(d.Kind).IsDecision() }

// IsCheckedAtStart reports whether the decision is the completion of one of these once-only steps, or of its rows. The check at the step's
// start finds that work done, so a new run cannot overrule it.
func (d Decision) IsCheckedAtStart(onceOnly []string) bool {
	return d.Kind == CompletionByHand && d.Step != "" && slices.Contains(onceOnly, d.Step)
}

// Covers reports whether the decision is about a step. own is that step's state in the decision's tree: cancelling a run says nothing
// about the steps that had ended well.
func (d Decision) Covers(step string, own period.State) bool {
	switch {
	case d.Step != "":
		return d.Step == step
	case d.Kind == Cancellation:
		return own != period.Completed && own != period.Skipped
	}
	return true
}

// Holds reports whether the decision still applies to a step that last started at the given time, in another tree of its period.
// A give-up holds until the period completes, which removes it from the record.
func (d Decision) Holds(lastStart time.Time) bool { return d.Kind == GiveUp || !lastStart.After(d.At) }

// String says who decided what, and why.
func (d Decision) String() string {
	text := fmt.Sprintf("job %d", d.Job)
	if d.Name != "" {
		text += " (" + d.Name + ")"
	} else if d.Job == d.Tree {
		text = fmt.Sprintf("work in tree %d", d.Tree)
	}
	switch d.Kind {
	case GiveUp:
		text = "the period was given up"
	case CompletionByHand:
		text += " was marked as completed"
	case Dismissal, Cancellation:
		text += " was " + string(d.Kind)
	case Rejection: // its error says who rejected it
	}
	if d.By != "" {
		text += " by " + clip.String(d.By, 100)
	}
	if d.Why != "" {
		text += ": " + clip.String(d.Why, 300)
	}
	return text
}

// GiveUpOf returns the decision to give up a period, if there is one.
func GiveUpOf(r period.Record) (Decision, bool) {
	return Decision{Kind: GiveUp, Tree: r.Root, Job: r.Root, By: r.GivenUpBy, Why: r.GivenUpWhy, At: r.GivenUpAt}, !r.GivenUpAt.IsZero()
}

// StepOfJob returns an expression for the name of the recorded step that is or contains a job, or an empty text. It uses the primary keys
// and history_id.
func StepOfJob(root, job string) string {
	return `coalesce((WITH RECURSIVE up(id) AS (SELECT ` + job + ` UNION ALL SELECT (
			SELECT parent_id FROM {s}.history WHERE id = up.id UNION ALL SELECT parent_id FROM {s}.dead_jobs WHERE id = up.id
			UNION ALL SELECT parent_id FROM {s}.jobs WHERE id = up.id UNION ALL SELECT parent_id FROM {s}.dismissed_jobs WHERE id = up.id LIMIT 1)
			FROM up WHERE up.id > ` + root + `)
		SELECT min((SELECT name FROM {s}.period_steps WHERE root_id = ` + root + ` AND job_id = up.id)) FROM up), '')`
}

// decisionsSQL lists the decisions in the trees $1. The jobs tell the most, but expire first. The audit log and the records of periods
// outlast them, so each decision comes from the first source that still has it. Of the jobs below the steps that were cancelled
// together, it takes the topmost. It uses the primary keys, history_id, audit_tree and the indexes of trees, without locks.
var decisionsSQL = `SELECT d.kind, u.root, d.id, coalesce(d.name, (SELECT name FROM {s}.period_steps WHERE root_id = u.root AND job_id = d.id), ''),
		` + StepOfJob("u.root", "d.id") + `, coalesce(d.actor, ''), coalesce(` + jobsql.RedactText("d.why", "d.queue") + `, ''),
		coalesce(d.at, now()), d.copied, coalesce((SELECT kind FROM {s}.dismissed_jobs WHERE id = d.id AND parent_id <> root_id), '')
	FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL (
		WITH ended AS (
			SELECT ` + endstate.OfHistoryRow + ` AS kind, id, coalesce(child_key, kind) AS name, queue, actor, error AS reason, finished_at,
				` + jobsql.ReusedFrom + ` IS NOT NULL AS copied, CASE WHEN parent_id = u.root THEN id END AS step
			FROM (SELECT * FROM {s}.history WHERE id = u.root UNION ALL SELECT * FROM {s}.history WHERE root_id = u.root AND parent_id IS NOT NULL) j
			WHERE actor IS NOT NULL
		), known(source, kind, id, name, queue, actor, why, at, copied) AS (
			SELECT 1, 'dismissed', id, coalesce(child_key, kind), queue, dismissed_by, dismissed_why, dismissed_at, false
			FROM {s}.dismissed_jobs WHERE root_id = u.root
			UNION ALL SELECT 1, 'rejected', id, coalesce(child_key, kind), queue, NULL, error, failed_at, false
			FROM {s}.dead_jobs WHERE root_id = u.root AND reason = 'rejected'
			UNION ALL SELECT 2, kind, id, name, queue, actor, NULL, finished_at, copied FROM ended WHERE kind IN ('dismissed', 'completed_by_operator')
			UNION ALL (SELECT DISTINCT ON (actor, reason, finished_at, step) 2, kind, id, name, queue, actor, reason, finished_at, copied FROM ended
				WHERE kind = 'cancelled' AND ` + period.CancelledByOperator + ` ORDER BY actor, reason, finished_at, step, id)
			UNION ALL SELECT 3, 'completed_by_operator', job::bigint, NULL, queue, actor, reason, at, false
			FROM {s}.audit, json_array_elements_text(CASE action WHEN 'complete' THEN detail -> 'jobs' END) AS job WHERE root_id = u.root
			UNION ALL SELECT 3, 'cancelled', job_id, NULL, queue, actor, reason, at, false FROM {s}.audit a
			WHERE root_id = u.root AND CASE WHEN action = 'cancel' AND job_id IS NOT NULL
				THEN ` + period.CancelledByOperator + ` AND (SELECT true FROM {s}.history WHERE id = a.job_id LIMIT 1) IS NULL END
			UNION ALL SELECT 4, CASE s.state WHEN 'dismissed' THEN 'dismissed' ELSE 'completed_by_operator' END, job_id, NULL, NULL, NULL, NULL,
				s.ended_at, reused
			FROM {s}.period_runs r, {s}.period_steps s WHERE r.root_id = u.root AND s.root_id = u.root
				AND CASE s.state WHEN 'dismissed' THEN r.dismissed WHEN 'completed' THEN r.operator_completed AND by_operator END
		) (SELECT DISTINCT ON (id, kind) * FROM known ORDER BY id, kind, source)
		UNION ALL SELECT 5, f.kind, u.root, NULL, NULL, NULL, NULL, r.ended_at,
			(SELECT dismissed OR operator_completed FROM {s}.period_runs WHERE root_id = r.rerun_of) IS TRUE
		FROM {s}.period_runs r CROSS JOIN LATERAL (VALUES ('dismissed', r.dismissed), ('completed_by_operator', r.operator_completed)) AS f(kind, made)
		WHERE r.root_id = u.root AND f.made AND f.kind NOT IN (SELECT kind FROM known)
	) d WHERE d.kind <> 'cancelled' OR (SELECT ` + period.Withdrawn + ` FROM {s}.period_runs r WHERE r.root_id = u.root) IS NOT TRUE
	ORDER BY u.root, d.kind <> 'rejected', d.id`

// ReadDecisions returns what operators have decided in some trees, which need not be runs of schedules. They are ordered by tree and
// job, except that a tree's rejections come first: they are why it was cancelled.
func ReadDecisions(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots ...tree.ID) (found []Decision, err error) {
	if len(roots) == 0 {
		return nil, nil
	}
	var d Decision
	targets := []any{&d.Kind, &d.Tree, &d.Job, &d.Name, &d.Step, &d.By, &d.Why, &d.At, &d.Copied, &d.rowKind}
	err = pgdb.QueryTx(ctx, tx, db.SQL(decisionsSQL), []any{pgdb.Bigints(roots)}, pgdb.ScanEach(targets, func() { found = append(found, d) }))
	return found, err
}
