package waits

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/downstream"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// requestedSQL selects those of the steps $2 of the runs $1 that a request in progress is going to run. It uses period_runs_pkey.
const requestedSQL = `SELECT u.root, u.step FROM unnest($1::bigint[], $2::text[]) AS u(root, step)
	CROSS JOIN LATERAL (SELECT schedule AS upstream, starts_at, position, kind, value, u.step FROM {s}.period_runs WHERE root_id = u.root OFFSET 0) r
	WHERE (SELECT true FROM jsonb_populate_record(NULL::{s}.need_edges, to_jsonb(r)) e, ` + standing.Requests + ` WHERE NOT paused LIMIT 1)`

// readRequests finds the sources whose repeat has been asked for already. Advice to repair them would run them twice.
func (o *outdated) readRequests(ctx context.Context) error {
	sources := pgdb.Without(o.Steps, func(s *standing.OutdatedStep) bool { return s.Source != s || o.runs[s.Tree].planned != nil })
	args := []any{
		pgdb.Column(sources, func(s *standing.OutdatedStep) int64 { return int64(s.Tree) }),
		pgdb.Column(sources, func(s *standing.OutdatedStep) string { return s.Step }),
	}
	var root tree.ID
	var step string
	db := o.reader.DB
	return pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(requestedSQL), args, pgdb.ScanEach([]any{&root, &step}, func() {
		o.runs[root].planned = append(o.runs[root].planned, step)
	}))
}

// Outdated returns one finding for each origin of outdated steps, unless a running operation is going to repeat them.
func (r Reader) Outdated(ctx context.Context) (found []Finding, err error) {
	o, err := r.readOutdated(ctx)
	if err != nil {
		return nil, err
	}
	if err := o.readRequests(ctx); err != nil {
		return nil, err
	}
	for _, p := range o.problems() {
		f := Finding{StepRef: p.Steps[0], Queue: o.runs[p.Steps[0].Tree].queues[0], Failed: !p.IsNote(), Steps: count(p.Steps, o.Partial)}
		o.explain(&f, p)
		if p.Way == standing.AcceptSkip && f.Alternative.Action != "" {
			if outlook, _ := o.check(ctx, []tree.ID{p.Source.Tree}); outlook.Refusal.Because == deadletter.RefusedNoSuchJob {
				f.Alternative = tree.Remedy{}
				f.Options = "; accept that, because " + outlook.Refusal.Detail
			}
		}
		if p.Way == standing.RepairUpstream || p.Way == standing.RepairRun {
			f.Schedule = cmp.Or(p.Upstream, f.Schedule)
		}
		if outlook, refused := o.check(ctx, p.RunsToCheck()); refused {
			p.Refused(standing.Refusal{Skip: outlook.Skip, Renamed: outlook.Renamed, OnceOnly: outlook.Refusal.Because == deadletter.RefusedOnceOnly})
			f.Options = ""
			f.Fact = fmt.Sprintf("%s, which has outdated %s; a plain repair would leave %s out: %s", event(p), f.Steps.Text, p.Source, outlook.Refusal.Detail)
		}
		f.Advice = p.Advice
		f.Periods = p.Periods()
		f.Origin, f.Affected = cmp.Or(p.Upstream, f.Schedule), p.Steps
		found = append(found, f)
	}
	return found, nil
}

func (o *outdated) problems() []*standing.Problem {
	known := map[string]bool{}
	for name, queues := range o.queues {
		known[name] = queues != nil && !o.hides(name)
	}
	runs := map[tree.ID]standing.Run{}
	for _, s := range o.Steps {
		r := o.runs[s.Tree]
		runs[s.Tree] = standing.Run{Obstacles: r.Obstacles, Shown: r.queues != nil && known[s.Schedule], Planned: r.planned, PausedBulk: r.paused, Once: o.once[s.Tree]}
	}
	return o.Problems(runs, known)
}

// check plans the repair of some runs. If it would leave out all of them, it returns the outlook of the first.
func (o *outdated) check(ctx context.Context, roots []tree.ID) (first downstream.Outlook, refused bool) {
	for _, root := range roots {
		outlook, err := downstream.CheckRepair(ctx, o.reader.DB, o.reader.Queues, root)
		if err != nil || outlook.Refusal.Because == "" { // the status must not fail with the plan, and package advice withholds its command
			return first, false
		}
		if root == roots[0] {
			first = outlook
		}
	}
	return first, len(roots) > 0
}

// explain sets the sentence of a problem's finding, and the action that it names besides the advised one.
func (o *outdated) explain(f *Finding, p *standing.Problem) {
	source := p.Source
	steps := f.Steps.Text
	f.Fact = event(p) + ", which has outdated " + steps
	switch p.Way {
	case standing.ResumeRepair:
		f.Fact = fmt.Sprintf("bulk operation %d is paused, which leaves %s outdated", o.runs[source.Tree].paused, steps)
	case standing.AcceptStep:
		f.Fact = "work in other queues or in a removed schedule is outdated, and with it " + steps + "; have that work repaired, or accept each step"
	case standing.AcceptDismissed:
		f.Fact += fmt.Sprintf("; the condition of %s was dismissed, so no repair runs it", source)
	case standing.AcceptGivenUp:
		f.Fact += fmt.Sprintf(" through %s; that period was given up, so no repair reaches them", source)
	case standing.AcceptOnce:
		repeat := append(source.Repair().Command(), "--repeat", source.Schedule+":"+source.Step)
		f.Fact += fmt.Sprintf("; %s is once-only and has happened", source)
		f.Options = ", so accept that, or plan to do it again with " + quote(repeat...)
		if heirs, reruns := p.Heirs(); len(heirs) > 0 {
			f.Options += fmt.Sprintf("; that also accepts %s, so if those use the changed work too, first plan their repeat with %s",
				count(heirs, o.Partial).Text, quoteAll(reruns))
		}
	case standing.AcceptSkip:
		f.Fact += fmt.Sprintf(", because %s was skipped", source)
		if source.State == standing.Doubtful {
			f.Fact = fmt.Sprintf("%s was skipped after a repeat of it had failed, and may be half overwritten; that has outdated %s", source, steps)
		}
		if source.KeepsOldData() {
			f.Fact = fmt.Sprintf("the condition of %s is now false, but what that step wrote in an earlier run is still there; that has outdated %s", source, steps)
			f.Options = "; remove that data and rerun the steps that used it, if it is wrong, and then accept the rest"
		}
		if source.ByOperator {
			f.Alternative = source.Repair()
			f.Options = "; accept that, or plan its repeat with " + quote(f.Alternative.Command()...)
		}
	case standing.RepairUpstream, standing.RepairRun:
		if p.Detour.Reason != "" {
			f.Fact += " (" + p.Detour.Reason + ")"
		}
		if p.Upstream != "" {
			f.Alternative = p.Acceptance
			accepted := "them"
			if p.Acceptance.Jobs != nil && len(p.Inputs) > 1 {
				accepted = "each, beginning"
			}
			f.Options = "; repeat them, or accept " + accepted + " with " + quote(f.Alternative.Command()...)
		}
	}
}

// quoteAll lists the commands of some reruns that are all needed, and that run steps after an outdated one.
func quoteAll(all []tree.Remedy) string {
	const named = 10
	allowed := func(r tree.Remedy) string {
		return quote(append(r.Command(), "--allow", string(tree.FindingOutdatedInput))...)
	}
	text := strings.Join(pgdb.Column(all[:min(len(all), named)], allowed), " and ")
	if more := len(all) - named; more > 0 {
		text += ", and likewise for " + human.Plural(more, "more run")
	}
	return text
}

// event says what has happened to the problem's inputs.
func event(p *standing.Problem) string {
	cause := tree.StepRef{Schedule: p.Upstream, Step: p.Inputs[0].Step}
	event := " was undone"
	for _, in := range p.Inputs {
		if in.Step != cause.Step {
			cause.Step = ""
		}
		if !in.Undone {
			event = " has a new run"
		}
	}
	if p.Upstream == "" {
		return "a needed step" + event
	}
	return inPeriods(cause, p.Periods()) + event
}
