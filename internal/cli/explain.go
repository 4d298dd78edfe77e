package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func explanationOf(e *store.Explanation) view.Explanation {
	out := view.Explanation{Job: e.ID, Tree: e.RootID, Kind: e.Kind, Queue: e.Queue, State: e.State}
	for _, o := range e.Reasons {
		r := view.Obstacle{
			Because: o.Because, Text: obstacle(o), Since: o.Since, InSeconds: o.In.Seconds(), Count: o.Count, Most: o.Most,
			Key: o.Key, Actor: o.Actor, Why: o.Why, Worker: o.Worker, Indirect: o.Indirect, Cause: o.Cause,
		}
		for _, j := range o.Jobs {
			r.Jobs = append(r.Jobs, view.RelatedJob(j))
		}
		out.Reasons = append(out.Reasons, r)
	}
	return out
}

// obstacle says a reason in words.
func obstacle(o store.Obstacle) string {
	said := map[store.Because]func() string{
		store.BecauseClosing: func() string {
			if o.Count == 0 {
				return "it is being closed" + byWhom(o)
			}
			return fmt.Sprintf("it is being closed%s; waiting for %s to finish", byWhom(o), plural(int64(o.Count), "live child", "live children"))
		},
		store.BecauseHeld: func() string { return "it has been held" + since(o) + byWhom(o) },
		store.BecausePaused: func() string {
			return fmt.Sprintf("queue %s has been paused%s%s", oneLine(o.Key, 60), since(o), byWhom(o))
		},
		store.BecauseDue:     func() string { return due(o) },
		store.BecauseCircuit: func() string { return putOff(o) },
		store.BecauseComeDue: func() string { return "it is due and becomes ready at the next claim on its queue" },
		store.BecauseChildren: func() string {
			return fmt.Sprintf("it is waiting for %s of its %s%s", count(o.Count), plural(int64(o.Most), "child", "children"), which(o))
		},
		store.BecauseStalled: func() string { return stalledBy(o) },
		store.BecauseUnsealed: func() string {
			return fmt.Sprintf("it has been open to more children%s; unless it is sealed (see \"coppice job seal\"), it fails in %s", since(o), duration(o.In))
		},
		store.BecauseGroup: func() string {
			return fmt.Sprintf("another job is ahead of it in group %s%s", oneLine(o.Key, 60), which(o))
		},
		store.BecauseLimit: func() string {
			if o.In > 0 {
				return fmt.Sprintf("its limit %s is reached: the next may start in %s", oneLine(o.Key, 60), duration(o.In))
			}
			return fmt.Sprintf("its limit %s is reached: %s of %s running", oneLine(o.Key, 60), count(o.Count), count(o.Most))
		},
		store.BecauseQueueFull: func() string {
			return fmt.Sprintf("the limit of queue %s is reached: %s of %s running", oneLine(o.Key, 60), count(o.Count), count(o.Most))
		},
		store.BecauseNoWorker: func() string { return fmt.Sprintf("no live worker serves queue %s", oneLine(o.Key, 60)) },
		store.BecauseNoHandler: func() string {
			return fmt.Sprintf("no live worker of its queue has a %s handler for %s", o.Why, oneLine(o.Key, 60))
		},
		store.BecauseLocked: func() string {
			if o.Key == "" {
				return "it is locked by one of several open transactions; see \"coppice doctor\""
			}
			return fmt.Sprintf("an open transaction has held a lock on it%s%s; to end it, run SELECT pg_terminate_backend(%s)", since(o), byWhom(o), o.Key)
		},
		store.BecauseTurn: func() string {
			if o.Count == 0 {
				return "it is next in its queue, waiting for a worker with a free slot"
			}
			return fmt.Sprintf("it is waiting its turn in the queue, behind %s%s", jobs(o.Count), map[bool]string{true: " or more"}[o.Count >= 1_000])
		},
		store.BecauseRunning: func() string { return fmt.Sprintf("it has been running%s on worker %d", since(o), o.Worker) },
		store.BecauseLost: func() string {
			return fmt.Sprintf("its worker %d has lost its lease; a reaper will rescue the job", o.Worker)
		},
		store.BecauseEnded: func() string { return "it finished" + strings.Replace(since(o), "since", "at", 1) + byWhom(o) },
		store.BecauseDead: func() string {
			return "it has been a dead letter" + since(o) + ", " + oneLine(o.Why, 500) + "; restore it with \"coppice dlq retry\""
		},
	}[o.Because]
	if said == nil {
		return string(o.Because)
	}
	return said()
}

func since(o store.Obstacle) string {
	if o.Since == nil {
		return ""
	}
	return " since " + moment(o.Since)
}

func byWhom(o store.Obstacle) string {
	said := ""
	if o.Actor != "" {
		said += " by " + oneLine(o.Actor, 200)
	}
	if o.Why != "" {
		said += ", " + oneLine(o.Why, 500)
	}
	return said
}

// stalledBy names the dead letters that block a job, and the error behind the first.
func stalledBy(o store.Obstacle) string {
	dead := jobs(o.Count)
	if o.Indirect {
		dead = plural(o.Count, "descendant", "descendants")
	}
	text := fmt.Sprintf("it has been stalled%s by %s in the dead-letter queue%s", since(o), dead, which(o))
	if o.Cause != 0 {
		text += fmt.Sprintf("; job %d failed, %s", o.Cause, oneLine(o.Why, 500))
	}
	return text
}

func due(o store.Obstacle) string {
	switch {
	case o.Why != "":
		return fmt.Sprintf("it is backing off after attempt %d, for another %s: %s", o.Count, duration(o.In), oneLine(o.Why, 500))
	case o.Count > 0:
		return fmt.Sprintf("it is snoozed for another %s", duration(o.In))
	}
	return "it is due in " + duration(o.In)
}

// putOff says that a job's circuit is open, or was when the job came to it.
func putOff(o store.Obstacle) string {
	name := oneLine(o.Key, 60)
	if o.Count == 0 {
		return fmt.Sprintf("circuit %s deferred it for another %s; no worker reports the circuit open now (each reports at most 100)", name, duration(o.In))
	}
	said := fmt.Sprintf("circuit %s is open on %s; the job is deferred for another %s", name, plural(o.Count, "worker", "workers"), duration(o.In))
	if o.Why != "" {
		said += ": " + oneLine(o.Why, 500)
	}
	return said
}

// which names the jobs that are waited for.
func which(o store.Obstacle) string {
	if len(o.Jobs) == 0 {
		return ""
	}
	words := make([]string, len(o.Jobs))
	for i, j := range o.Jobs {
		words[i] = fmt.Sprintf("%d %s (%s)", j.ID, oneLine(j.Kind, 40), j.State)
	}
	more := ""
	if o.Count > len(o.Jobs) {
		more = ", ..."
	}
	return ": " + strings.Join(words, ", ") + more
}

func (a *App) jobExplain(g *globals) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "explain ID",
		Short: "Explain why a job is not running",
		Long: `Explain why a job is not running, with the deciding reason first.

Reasons include its scheduled time, a hold, an open circuit, a paused or full queue, a missing
worker, an earlier job in its group, a limit, unfinished children, and a dead letter at any depth.
For a running, finished or dead job, the command reports that state.`,
		Example: `  coppice job explain 4711
  coppice job explain 4711 --json | jq '.[0].reasons[0].because'`,
		Args: operands("ID"),
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		id, err := parseID(cmd, args[0])
		if err != nil {
			return err
		}
		db, st, err := a.open(cmd.Context(), g)
		if err != nil {
			return err
		}
		defer db.close(cmd.Context())
		e, err := st.Explain(cmd.Context(), id)
		if err != nil {
			return notFound(err, "job", id)
		}
		if asJSON {
			return a.writeJSON([]view.Explanation{explanationOf(e)})
		}
		_, err = fmt.Fprint(a.Out, a.explained(e))
		return err
	}
	jsonFlag(cmd, &asJSON)
	return cmd
}

// explained says in words why a job does not run.
func (a *App) explained(e *store.Explanation) string {
	var b strings.Builder
	fmt.Fprintf(&b, "job %d, %s, %s\n", e.ID, oneLine(e.Kind, tree.MaxKindBytes), a.state(e.State))
	for _, o := range e.Reasons {
		fmt.Fprintf(&b, "  %s\n", a.retarget(obstacle(o)))
	}
	return b.String()
}
