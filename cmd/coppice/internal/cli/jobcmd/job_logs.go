package jobcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

const logPoll = 500 * time.Millisecond

func jobLogs(a *app.App) *cobra.Command {
	var follow bool
	cmd := &cobra.Command{
		Use:   "logs ID",
		Short: "Show what a job's attempts have logged",
		Long: `Show what the attempts of a live, dead or finished job have logged, oldest first.

A queue keeps the logs of failed and running attempts, unless "coppice queue logs" says otherwise.
A log keeps its first 16 KiB and its last 48 KiB, and is decrypted with ` + app.KeysEnv + `.

--follow prints new lines, also those of later attempts, until the job has completed, died or been
cancelled. With --json it prints one object a line, each with the new text of an attempt.`,
		Example: `  coppice job logs 4711
  coppice job logs 4711 --follow
  coppice job logs 4711 --json | jq -r '.attempts[-1].text'`,
		Args: app.Operands("ID"),
		RunE: a.WithID(func(cmd *cobra.Command, st *store.Store, id tree.ID) error {
			p := logPrinter{app: a, follow: follow, printed: map[int64]printedLog{}}
			return p.run(cmd.Context(), pgdb.Of(st), id)
		}),
	}
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "keep printing new lines until the job ends")
	a.AddJSONFlag(cmd)
	return cmd
}

// logPrinter prints the parts of a job's logs that it has not printed yet.
type logPrinter struct {
	app     *app.App
	follow  bool
	printed map[int64]printedLog // by claim
	current int64                // the claim of the last heading
}

type printedLog struct {
	bytes  int64
	status string
}

func (p *logPrinter) run(ctx context.Context, db *pgdb.DB, id tree.ID) error {
	a := p.app
	query := joblog.Query{Discarded: p.follow}
	for first := true; ; first = false {
		logs, err := joblog.Read(ctx, db, id, query)
		switch {
		case !first && errors.Is(err, store.ErrNotFound):
			a.Hint("job %d is gone with its logs: it was deleted, or has ended and keeps no history", id)
			return nil
		case !first && ctx.Err() == nil && pgdb.IsConnectionError(err): // the job outlasts a restart of the database
		case err != nil:
			return app.NotFound(err, "job", id)
		default:
			if err := p.printAll(id, logs); err != nil {
				return err
			}
			ended := logs.State == tree.Completed || logs.State == tree.Cancelled || logs.State == tree.Dead
			if len(logs.Attempts) == 0 && len(p.printed) == 0 && (first || ended) {
				hintNoLogs(a, id, logs)
			}
			if ended || !p.follow {
				return nil
			}
			if n := len(logs.Attempts); n > 1 { // the end of one log may arrive after the beginning of the next
				query.From = logs.Attempts[n-2].Claim
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-a.After(logPoll):
		}
	}
}

func hintNoLogs(a *app.App, id tree.ID, logs *joblog.Logs) {
	why := ""
	switch keep := store.LogPolicy(logs.Keep); {
	case keep == store.LogsNone:
		why = "; its queue keeps none"
	case keep == store.LogsFailed && logs.State == tree.Completed:
		why = "; its queue keeps only those of failed attempts"
	}
	a.Hint("job %d is %s and has no logs%s", id, logs.State, why)
	if why != "" {
		a.Hint("to keep all logs from now on: coppice queue logs %s all", shell.Quote(logs.Queue))
	}
}

// printAll prints what it can, and then fails if a log could not be decrypted.
func (p *logPrinter) printAll(id tree.ID, logs *joblog.Logs) (err error) {
	whole := p.app.Flags.JSON && !p.follow
	if whole {
		err = p.app.WriteJSON(view.NewJobLogs(id, logs))
	}
	var undecrypted error
	for _, l := range logs.Attempts {
		undecrypted = cmp.Or(undecrypted, l.Undecrypted)
		if err == nil && !whole {
			err = p.printNew(l)
		}
	}
	if err == nil && undecrypted != nil {
		return fmt.Errorf("job %d: %w; check %s", id, undecrypted, app.KeysEnv)
	}
	return err
}

func (p *logPrinter) printNew(l joblog.Attempt) error {
	a := p.app
	if p.follow && l.Status == joblog.Running {
		l.Log = l.Log.WholeLines()
	}
	before, seen := p.printed[l.Claim]
	now := printedLog{max(before.bytes, l.Log.Size()), l.Status}
	if now == before {
		return nil
	}
	p.printed[l.Claim], l.Log = now, l.Log.After(before.bytes)
	if a.Flags.JSON {
		return a.WriteJSONLine(view.NewAttemptLog(l))
	}
	heading := a.Paint(term.Faint, fmt.Sprintf("--- attempt %d%s: %s, %s%s", l.Attempt,
		app.TextIf(l.Round > 0, fmt.Sprintf(" of round %d", l.Round)), l.Status, l.UpdatedAt.UTC().Format(time.RFC3339),
		app.TextIf(l.Version != "", ", version "+human.Sanitize(l.Version)))) + "\n"
	text := human.Sanitize(l.Log.String()) + app.TextIf(l.Hidden && !seen, store.Hidden+"\n") + app.TextIf(l.Undecrypted != nil, "(encrypted)\n")
	switch {
	case !seen || p.current != l.Claim:
		text = heading + text
	case now.status != before.status:
		text += heading
	}
	p.current = l.Claim
	_, err := fmt.Fprint(a.Out, text)
	return err
}
