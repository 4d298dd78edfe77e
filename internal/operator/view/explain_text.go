package view

import (
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/util/headline"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// describeObstacle states one reason of an explanation as a sentence.
func describeObstacle(o store.Obstacle) string {
	key := human.OneLine(o.Key, 60)
	switch o.Because {
	case store.BecauseClosing:
		if o.Count == 0 {
			return "it is being closed" + byActor(o)
		}
		return fmt.Sprintf("it is being closed%s; waiting for %s to finish",
			byActor(o), human.Inflect(o.Count, "live child", "live children"))
	case store.BecauseHeld:
		return "it has been held" + since(o) + byActor(o)
	case store.BecausePaused:
		return "queue " + key + " has been paused" + since(o) + byActor(o)
	case store.BecauseDue:
		return describeDue(o)
	case store.BecauseCircuit:
		return describeCircuit(o)
	case store.BecauseSuspect:
		return describeSuspect(o)
	case store.BecauseReserved:
		return "each worker that could run it is reserved for a job that runs alone after several crashes" + listRelated(o)
	case store.BecauseComeDue:
		return "it is due and becomes ready at the next claim on its queue"
	case store.BecauseChildren:
		return fmt.Sprintf("it is waiting for %s of its %s%s", human.Count(o.Count),
			human.Inflect(o.Most, "child", "children"), listRelated(o))
	case store.BecauseDependencies:
		if o.Indirect {
			return "its parent is waiting for dependencies" + listRelated(o)
		}
		return fmt.Sprintf("it is waiting for %d of its %s, first for %s%s",
			o.Count, human.Inflect(o.Most, "dependency", "dependencies"), key, listRelated(o))
	case store.BecauseNeeds:
		switch {
		case o.Since == nil:
			return "it is waiting for a scheduler to check its needs"
		case o.In == 0:
			return "it has been waiting for its needs" + since(o)
		}
		return fmt.Sprintf("it has been waiting for its needs%s; it times out in %s", since(o), human.Duration(o.In))
	case store.BecauseEncrypted:
		return `its "if" names an encrypted result; it waits for a worker or reaper that has the key`
	case store.BecauseStalled:
		return describeStall(o)
	case store.BecauseUnsealed:
		return fmt.Sprintf("it has been open to more children%s; unless it is sealed, it fails in %s", since(o), human.Duration(o.In))
	case store.BecauseSignal:
		if o.In == 0 {
			return "it has been waiting for the signal " + key + since(o)
		}
		return fmt.Sprintf("it has been waiting for the signal %s%s; it times out in %s", key, since(o), human.Duration(o.In))
	case store.BecauseGroup:
		return "another job is ahead of it in group " + key + listRelated(o)
	case store.BecauseLimit:
		if o.In > 0 {
			return fmt.Sprintf("its limit %s is reached: the next may start in %s", key, human.Duration(o.In))
		}
		return fmt.Sprintf("its limit %s is reached: %s of %s running", key, human.Count(o.Count), human.Count(o.Most))
	case store.BecauseQueueFull:
		return fmt.Sprintf("the limit of queue %s is reached: %s of %s running", key, human.Count(o.Count), human.Count(o.Most))
	case store.BecauseTreeFull:
		return fmt.Sprintf("the limit of its tree is reached: %s of %s running", human.Count(o.Count), human.Count(o.Most))
	case store.BecauseNoWorker:
		return "no live worker serves queue " + key
	case store.BecauseNoHandler:
		return fmt.Sprintf("no live worker of its queue has a %s handler for %s", o.Why, key)
	case store.BecauseLocked:
		if o.Key == "" {
			return "it is locked by one of several open transactions"
		}
		return fmt.Sprintf("an open transaction has held a lock on it%s%s; to end it, run SELECT pg_terminate_backend(%s)",
			since(o), byActor(o), o.Key)
	case store.BecauseTurn:
		return describeQueuePosition(o.Count, o.Key)
	case store.BecauseRunning:
		return fmt.Sprintf("it has been running%s on worker %d", since(o), o.Worker)
	case store.BecauseLost:
		return fmt.Sprintf("its worker %d has lost its lease; a reaper will rescue the job", o.Worker)
	case store.BecauseEnded:
		return "it finished" + strings.Replace(since(o), "since", "at", 1) + byActor(o)
	case store.BecauseDead:
		return "it has been a dead letter" + since(o) + ", " + describeDeath(o)
	}
	return string(o.Because)
}

func describeSuspect(o store.Obstacle) string {
	text := "it has lost " + human.Plural(o.Count, "worker") + " and may be the cause, so "
	switch {
	case o.Worker != 0:
		return text + fmt.Sprintf("it runs alone; it is waiting for the other jobs of worker %d to end", o.Worker)
	case o.Most == 0:
		text += "it runs alone"
	default:
		text += "a worker runs at most " + human.Plural(o.Most, "such job") + " at a time"
	}
	return text + "; it is due again in " + human.Duration(o.In)
}

// describeDeath shortens a Why that is a dead letter's reason and error.
func describeDeath(o store.Obstacle) string {
	if reason, text, ok := strings.Cut(o.Why, ": "); ok {
		return human.OneLine(reason+": "+headline.Of(text), 500)
	}
	return headline.Line(o.Why, 500)
}

func describeQueuePosition(before int, share string) string {
	own, line := "its queue", "the queue"
	if share != "" {
		own = "its share of a fair queue (" + human.OneLine(share, 80) + ")"
		line = own
	}
	if before == 0 {
		return "it is next in " + own + ", waiting for a worker with a free slot"
	}
	text := "it is waiting for a free slot in " + line + ", behind " + human.Plural(before, "job")
	if before >= 1_000 { // the store counts no further
		text += " or more"
	}
	return text
}

func since(o store.Obstacle) string {
	if o.Since == nil {
		return ""
	}
	return " since " + human.Time(o.Since)
}

func byActor(o store.Obstacle) string {
	text := ""
	if o.Actor != "" {
		text += " by " + human.OneLine(o.Actor, 200)
	}
	if o.Why != "" {
		text += ", " + human.OneLine(o.Why, 500)
	}
	return text
}

// describeStall names the dead letters that block a job, and the error of the first.
func describeStall(o store.Obstacle) string {
	dead := human.Plural(o.Count, "job")
	if o.Indirect {
		dead = human.Plural(o.Count, "descendant")
	}
	text := fmt.Sprintf("it has been stalled%s by %s in the dead-letter queue%s", since(o), dead, listRelated(o))
	if o.Cause != 0 {
		text += fmt.Sprintf("; job %d failed, %s", o.Cause, describeDeath(o))
	}
	return text
}

func describeDue(o store.Obstacle) string {
	switch {
	case o.Why != "":
		return fmt.Sprintf("it is backing off after attempt %d, for another %s: %s",
			o.Count, human.Duration(o.In), headline.Line(o.Why, 500))
	case o.Count > 0:
		return fmt.Sprintf("it is snoozed for another %s", human.Duration(o.In))
	}
	return "it is due in " + human.Duration(o.In)
}

// describeCircuit says that a job's circuit is open, or was open when the job was deferred.
func describeCircuit(o store.Obstacle) string {
	name := human.OneLine(o.Key, 60)
	if o.Count == 0 {
		return fmt.Sprintf("circuit %s deferred it for another %s; no worker reports the circuit open now (each reports at most 100)",
			name, human.Duration(o.In))
	}
	text := fmt.Sprintf("circuit %s is open on %s; the job is deferred for another %s",
		name, human.Plural(o.Count, "worker"), human.Duration(o.In))
	if o.Why != "" {
		text += ": " + headline.Line(o.Why, 500)
	}
	return text
}

// listRelated lists the jobs that a job is waiting for.
func listRelated(o store.Obstacle) string {
	if len(o.Jobs) == 0 {
		return ""
	}
	words := make([]string, len(o.Jobs))
	for i, j := range o.Jobs {
		words[i] = fmt.Sprintf("%d %s (%s)", j.ID, human.OneLine(j.Kind, 40), j.State)
	}
	more := ""
	if o.Count > len(o.Jobs) {
		more = ", ..."
	}
	return ": " + strings.Join(words, ", ") + more
}

// describeReasonGroup states what keeps a group of jobs from running, and how many they are.
func describeReasonGroup(c store.Crowd) string {
	key := human.OneLine(c.Key, 60)
	if c.Keys > 1 {
		key = fmt.Sprintf("(%s others)", human.Count(c.Keys))
	}
	text := map[store.Because]string{
		store.BecauseClosing:   "being closed, and waiting for live children to end",
		store.BecauseHeld:      "held",
		store.BecausePaused:    "queue " + key + " is paused",
		store.BecauseDue:       "due later, the first in " + human.Duration(c.In),
		store.BecauseCircuit:   "deferred by circuit " + key + ", the first due in " + human.Duration(c.In),
		store.BecauseSuspect:   "lost together with other jobs, and waiting to run apart",
		store.BecauseComeDue:   "due, waiting for the next claim on the queue",
		store.BecauseChildren:  "waiting for live children",
		store.BecauseStalled:   "stalled by dead letters",
		store.BecauseUnsealed:  "open to more children",
		store.BecauseSignal:    "waiting for the signal " + key,
		store.BecauseGroup:     "behind other jobs in group " + key,
		store.BecauseLimit:     "limit " + key + " is reached",
		store.BecauseQueueFull: "the limit of queue " + key + " is reached",
		store.BecauseTreeFull:  "the limit of the tree is reached",
		store.BecauseNoWorker:  "due, and no live worker serves queue " + key,
		store.BecauseNoHandler: "due, and no live worker has the required handler for " + key,
		store.BecauseTurn:      "ready, waiting for a free slot",
		store.BecauseLost:      "on workers that lost their lease, waiting to be rescued",
		store.BecauseDead:      "dead letters blocking their parents",

		store.BecauseDependencies: "waiting for dependencies",
		store.BecauseNeeds:        "waiting for steps of other runs",
		store.BecauseEncrypted:    "waiting for a worker or reaper that can decrypt a condition",
	}[c.Because]
	switch {
	case text == "":
		text = string(c.Because)
	case c.First != 0:
		text = fmt.Sprintf("group %s, whose head is %d", key, c.First)
	case c.Because == store.BecauseLimit && c.In > 0:
		text += fmt.Sprintf(", the next may start in %s", human.Duration(c.In))
	}
	n := human.Count(c.Count)
	if c.AtLeast {
		n = "at least " + n
	}
	return text + ": " + n + listSamples(c)
}

// listSamples lists a few jobs of the group.
func listSamples(c store.Crowd) string {
	if len(c.Jobs) == 0 {
		return ""
	}
	ids := List(c.Jobs, tree.ID.String)
	eg := "e.g. "
	if c.Count <= len(ids) {
		eg = ""
	}
	return " (" + eg + strings.Join(ids, ", ") + ")"
}
