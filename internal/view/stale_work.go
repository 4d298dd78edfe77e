package view

import (
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// maxStaleWarnings is how many trees or finalizers get a warning of their own, with their command.
const maxStaleWarnings = 3

// StalledKeyWarning is a stalled key with a sentence about it.
type StalledKeyWarning struct {
	tree.StalledKey

	Text string `json:"text"`
}

func describeStalledKey(k tree.StalledKey) string {
	return fmt.Sprintf("%s; %s; to rerun it: coppice tree rerun %d --replace", jobsql.DescribeStalledKey(k), jobsql.StalledKeyAdvice, k.Tree)
}

func describeLaterRounds(r tree.LaterRounds) string {
	rounds := fmt.Sprintf("round %d of job %d is", r.First, r.Finalizer)
	if r.Last > r.First {
		rounds = fmt.Sprintf("rounds %d to %d of job %d are", r.First, r.Last, r.Finalizer)
	}
	command := fmt.Sprintf("coppice tree rerun %d", r.Tree)
	if r.RerunFrom != r.Tree {
		command += fmt.Sprintf(" --from id:%d", r.RerunFrom)
	}
	return fmt.Sprintf("%s not repeated; those children were added without the results that this retry gives round %d; "+
		"if they need these results, rerun the tree once it has ended: %s", rounds, r.First-1, command)
}

// staleWarnings names the trees that a retry may complete with stale data.
func (r *Retry) staleWarnings() (out []Warning) {
	add := func(kind string, texts []string, total int, one, many string) {
		texts = texts[:min(len(texts), maxStaleWarnings)]
		for _, text := range texts {
			out = append(out, Warning{Type: kind, Count: 1, Text: text, Options: []string{}})
		}
		if more := total - len(texts); more > 0 {
			out = append(out, Warning{Type: kind, Count: more, Text: human.Inflect(more, one, many), Options: []string{}})
		}
	}
	add(WarnStalledKey, List(r.StalledKeys, describeStalledKey), r.TreesWithStalledKeys,
		"more stalled tree has been refusing any inserts of its dedup key", "more stalled trees have been refusing any inserts of their dedup keys")
	add(WarnLaterRounds, List(r.LaterRounds, describeLaterRounds), r.FinalizersWithLaterRounds,
		"more finalizer has later rounds that are not repeated", "more finalizers have later rounds that are not repeated")
	return out
}
