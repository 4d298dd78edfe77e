package summary

import (
	"fmt"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

const (
	restartTime = time.Minute      // for which a queue may lack workers without needing attention
	longWait    = 5 * time.Minute  // of a due job, which makes a backlog
	longDrain   = 15 * time.Minute // makes a backlog before any job has waited long
)

// subject is what the jobs of one problem share.
type subject struct{ problem, cause, queue, kind, limit string }

// subject returns the decisive obstacle of a group, or none if that is a pause, which a status lists anyway.
func (g jobGroup) subject(fullLimits map[string]bool) subject {
	s := subject{problem: Backlog, queue: g.Queue}
	switch {
	case g.Obstacle == HeldJobs, g.Obstacle == OpenJobs, g.Obstacle == EncryptedCondition:
		s.problem = g.Obstacle
	case g.Paused:
		return subject{}
	case !g.Served:
		s.problem = NoWorker
	case !g.Handled && g.Kind != tree.GroupKind:
		s.problem, s.kind = UnhandledKind, g.Kind
	case g.Obstacle != "" && g.Obstacle != causeLimit:
		s.cause = g.Obstacle
	case fullLimits[g.Limit]:
		s.cause, s.limit = causeLimit, g.Limit
	case g.QueueLimit > 0:
		s.cause = causeQueueLimit
	default:
		s.cause = causeWorkers
	}
	return s
}

// jobProblems merges groups by their decisive obstacle.
func jobProblems(groups []jobGroup) (problems []Problem) {
	fullLimits := map[string]bool{} // claims park only the jobs that they reach
	for _, g := range groups {
		fullLimits[g.Limit] = fullLimits[g.Limit] || g.LimitFull || g.Obstacle == causeLimit
	}
	merged := map[subject]jobGroup{}
	for _, g := range groups {
		s := g.subject(fullLimits)
		if g.Finalizes && s.problem == Backlog {
			g.Wait = 0
		}
		other := merged[s]
		if other.Job != 0 && other.Job < g.Job {
			g, other = other, g
		}
		g.Count, g.Wait = Count{g.N + other.N, g.AtLeast || other.AtLeast}, max(g.Wait, other.Wait)
		merged[s] = g
	}
	delete(merged, subject{})
	for s, g := range merged {
		if p := g.problem(s); p.Type != Backlog || p.NeedsAttention {
			problems = append(problems, p)
		}
	}
	return problems
}

func (g jobGroup) problem(s subject) Problem {
	p := Problem{
		Type: s.problem, Cause: s.cause, Queue: s.queue, Kind: s.kind, Limit: s.limit, Job: g.Job, Tree: g.Tree, Count: g.Count,
		NeedsAttention: true, Command: []string{"job", "explain", g.Job.String()},
		Text: fmt.Sprintf("queue %s has %s ", g.Queue, plural(g.Count, "job")),
	}
	switch p.Type {
	case HeldJobs:
		p.Text += "on hold"
		p.Command = []string{"job", "list", "--held", "--queue", g.Queue}
	case OpenJobs:
		p.Text += "open to more children"
		p.NeedsAttention = false
	case EncryptedCondition:
		p.Text += "waiting for an encrypted condition; start a worker or reaper that has the key"
	case NoWorker:
		p.Wait, p.Command = g.Wait, []string{"job", "list", "--queue", g.Queue}
		if strings.HasPrefix(g.Queue, backlog.LocalRunPrefix) {
			p.Text += `left by "coppice run"; repeat that command to continue`
		} else {
			p.Text += "due and no worker; start one, or move the jobs"
		}
		p.NeedsAttention = g.Wait > restartTime
	case UnhandledKind:
		verb := "handles"
		if g.Finalizes {
			verb = "finalizes"
		}
		p.Text += fmt.Sprintf("of kind %s, which none of its workers %s; deploy a handler, or move the jobs", g.Kind, verb)
		p.Wait, p.Command = g.Wait, []string{"job", "list", "--queue", g.Queue, "--kind", g.Kind}
	case Backlog:
		g.describeBacklog(&p)
	}
	return p
}

func (g jobGroup) describeBacklog(p *Problem) {
	// Jobs behind a key get only a part of their queue's throughput.
	rate, lowerBound, steady := g.Throughput, true, g.Wait > restartTime
	switch p.Cause {
	case causeLimit:
		p.Text += "behind the limit " + p.Limit
		p.Command = []string{"limit", "list"}
		if g.Rate > 0 && (rate == 0 || rate > g.Rate/2 || !steady) { // otherwise its concurrency is what binds
			rate, lowerBound, steady = g.Rate, false, true
		}
	case causeTreeLimit:
		p.Text += "behind the limit of a tree"
		p.Command = []string{"tree", "explain", g.Tree.String()}
	case causeGroup:
		p.Text += "behind others of the same group"
	case causeCircuit:
		p.Text += "behind an open circuit"
		rate = 0
	case causeQueueLimit:
		p.Text += "due and a limit of " + human.Plural(g.QueueLimit, "running job")
		p.Command, lowerBound = []string{"queue", "list"}, false
	case causeWorkers:
		p.Text += "waiting for a free worker"
		p.Command, lowerBound = []string{"worker", "list"}, false
	}
	p.Wait = g.Wait
	if p.Wait >= time.Second {
		p.Text += "; the oldest has waited " + human.Duration(p.Wait)
	}
	if rate > 0 {
		p.Drain = time.Duration(max(1, min(float64(g.N)/rate, tree.MaxDuration.Seconds()))) * time.Second
	}
	switch {
	case rate == 0:
		p.Text += "; none has finished recently"
	case lowerBound || g.AtLeast:
		p.Text += "; at least " + human.Duration(p.Drain) + " to drain"
	default:
		p.Text += "; about " + human.Duration(p.Drain) + " to drain"
	}
	p.NeedsAttention = p.Wait > longWait || steady && p.Drain > longDrain
}
