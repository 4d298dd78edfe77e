package incident

import (
	"context"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// Run is one attempt of a job.
type Run struct {
	ID        tree.ID
	Kind      string
	Succeeded bool
}

type records struct {
	mu    sync.Mutex
	runs  []Run
	mails []Mail
}

func (in *Incident) recordRuns(next engine.Next) engine.Next {
	return func(ctx context.Context, job *engine.JobInfo) error {
		if slices.Contains(job.Tags, routineTag) {
			return next(ctx, job)
		}
		run := Run{ID: job.ID, Kind: job.Kind}
		defer func() { // also after a panic
			in.records.mu.Lock()
			defer in.records.mu.Unlock()
			in.records.runs = append(in.records.runs, run)
		}()
		err := next(ctx, job)
		run.Succeeded = err == nil
		return err
	}
}

func (in *Incident) recordMail(job *engine.Job[Mail]) {
	if slices.Contains(job.Tags, routineTag) {
		return
	}
	in.records.mu.Lock()
	defer in.records.mu.Unlock()
	in.records.mails = append(in.records.mails, job.Args)
}

// Runs returns every attempt so far, in the order in which they ended.
func (in *Incident) Runs() []Run {
	in.records.mu.Lock()
	defer in.records.mu.Unlock()
	return slices.Clone(in.records.runs)
}

// Mails returns every mail sent so far, in order.
func (in *Incident) Mails() []Mail {
	in.records.mu.Lock()
	defer in.records.mu.Unlock()
	return slices.Clone(in.records.mails)
}

// Repeats returns the attempts of jobs that had already succeeded. Reopening the parent of an orphan causes one, of
// [KindDigest]; detaching the orphan does not.
func (in *Incident) Repeats() (repeats []Run) {
	succeeded := map[tree.ID]bool{}
	for _, run := range in.Runs() {
		if succeeded[run.ID] {
			repeats = append(repeats, run)
		} else if run.Succeeded {
			succeeded[run.ID] = true
		}
	}
	return repeats
}

// DuplicateMails returns the mails that had already been sent when they were sent.
func (in *Incident) DuplicateMails() (duplicates []Mail) {
	sent := map[Mail]bool{}
	for _, m := range in.Mails() {
		if sent[m] {
			duplicates = append(duplicates, m)
		}
		sent[m] = true
	}
	return duplicates
}

// UnsentMails returns the mails of the incident that have not been sent, with their addresses corrected. None is left
// after a complete clean-up and [Incident.SendScheduledMails].
func (in *Incident) UnsentMails() []Mail {
	sent := map[Mail]bool{}
	for _, m := range in.Mails() {
		sent[m] = true
	}
	return slices.DeleteFunc(slices.Clone(in.expected), func(m Mail) bool { return sent[m] })
}
