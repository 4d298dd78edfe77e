package summary

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/advice"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/once"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// The usual advice for dead letters is a retry by filter, which leaves a job whose once-only work may have happened. After an outage, one
// such payment would be lost among 3,000 others, so it is a problem of its own.

// undecidedLetters is a row of undecidedSQL: those dead letters of one queue, with the oldest of them. A job with dead children comes
// last, because they must be decided first.
type undecidedLetters struct {
	Queue     string
	Count     int64
	Job, Tree tree.ID
	Kind      string
	IsOrphan  bool // it has no children, and its parent has ended or its tree was cancelled, so a plain retry is refused
	// IsSuperseded is set if an older run of its period has taken its tree's place. That run has done, or will do, the steps after the job.
	IsSuperseded bool

	doneBy   tree.ID // a job that has completed its work since; 0: none
	obstacle string  // continues a sentence with why the rerun of an orphan would not work, and the choices; "": it would
}

// undecidedSQL reads the first $2 entries of dead_jobs_effect, without locks. It leaves out the trees that a later run has replaced,
// because that run has asked in their place, or has had its answer. It also uses history_id, and the indexes of reruns and of
// [endstate.PeriodOf].
func undecidedSQL() string {
	return `SELECT DISTINCT ON (queue) queue, count(*) OVER (PARTITION BY queue), id, root_id, kind,
		(SELECT true FROM {s}.history h WHERE h.id = d.parent_id
			UNION ALL SELECT true FROM {s}.history h WHERE h.id = d.root_id AND h.state = 'cancelled' LIMIT 1) IS TRUE
		AND NOT ` + jobsql.OutlivesRun + ` AND ` + deadletter.UndecidedLeaf + `, p.superseded_by IS NOT NULL
	FROM (SELECT id, root_id, parent_id, queue, kind, effect, meta, pending, completed, dead, cancelled, removed
		FROM {s}.dead_jobs WHERE effect IS NOT NULL ORDER BY root_id DESC LIMIT $2::integer) d
	LEFT JOIN LATERAL ` + endstate.PeriodOf("d.root_id") + ` p ON true
	WHERE ` + inQueues + ` AND ` + deadletter.Undecided + ` AND greatest(d.root_id, p.superseded_by,
		(SELECT max(root_id) FROM {s}.reruns WHERE original_id = (SELECT original_id FROM {s}.reruns WHERE root_id = d.root_id))) = d.root_id
	ORDER BY queue, dead > 0, id`
}

func readUndecided(db *pgdb.DB, queues []string, limit int, into *[]undecidedLetters) pgdb.Step {
	return pgdb.Step{SQL: db.SQL(undecidedSQL()), Args: []any{queues, int32(limit)}, Rows: pgdb.ScanRows(into, pgx.RowToStructByPos[undecidedLetters])}
}

// addAnswers finds the letters that are no longer in doubt.
func addAnswers(ctx context.Context, db *pgdb.DB, letters []undecidedLetters) error {
	if len(letters) == 0 {
		return nil
	}
	return db.Read(ctx, func(tx pgx.Tx) error {
		answered, err := once.Answered(ctx, db, pgdb.PgxTx(tx), pgdb.Column(letters, func(u undecidedLetters) int64 { return int64(u.Job) }))
		for i, u := range letters {
			letters[i].doneBy = answered[u.Job].Job
		}
		return err
	})
}

// checkReruns plans the reruns that the questions about orphans would quote.
func checkReruns(ctx context.Context, checker advice.Checker, letters []undecidedLetters) {
	for i, u := range letters {
		if !u.IsOrphan || u.doneBy != 0 {
			continue
		}
		words := strings.Fields(deadletter.RepeatCommand(u.Tree, u.Job))[1:]
		verdict := checker.Check(ctx, words, 1)
		if verdict.Changed && verdict.Command != nil { // that would clear the way, but not answer the question
			verdict = advice.Unplanned(words, "a finding stops its rerun")
		}
		letters[i].obstacle = verdict.Choices
	}
}

func (u undecidedLetters) problem() Problem {
	p := Problem{Type: Undecided, NeedsAttention: true, Queue: u.Queue, Job: u.Job, Tree: u.Tree, Count: Count{N: u.Count}}
	if u.doneBy == 0 {
		p.Text = u.question()
		p.Command = []string{"dlq", "show", u.Job.String()}
		return p
	}
	p.Text = fmt.Sprintf("job %d (%s) waits for a decision, but job %d has completed its once-only work", u.Job, human.OneLine(u.Kind, 60), u.doneBy)
	p.Command = []string{"dlq", "delete", u.Job.String()}
	if !u.IsOrphan && !u.IsSuperseded {
		p.Text += ", so a retry ends it as skipped"
		p.Command = []string{"dlq", "retry", u.Job.String()}
	}
	if u.Count > 1 {
		p.Text += fmt.Sprintf("; queue %s has %s", u.Queue, human.Plural(u.Count-1, "more undecided job"))
	}
	return p
}

func (u undecidedLetters) question() string {
	text := fmt.Sprintf("the once-only work of job %d (%s) may have happened", u.Job, human.OneLine(u.Kind, 60))
	if u.Count > 1 {
		text += fmt.Sprintf(", and so may that of %s in queue %s", human.Plural(u.Count-1, "more job"), u.Queue)
	}
	switch {
	case u.obstacle != "":
		return text + "; find out, and then complete the job or rerun it" + u.obstacle
	case u.IsOrphan:
		return text + `; find out, and then complete the job or run it with "` + deadletter.RepeatCommand(u.Tree, u.Job) + `"`
	case u.Count > 1:
		return text + "; find out, complete the jobs where it did, and then retry the others by their cause, with --allow undecided"
	}
	return text + "; find out, and then complete the job or retry it by its ID"
}
