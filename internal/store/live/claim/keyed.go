package claim

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

const (
	// minExamine and maxExamine bound the keyed jobs that a round examines: twice as many as it may claim, and more if
	// those cannot start. Such jobs are parked, so the next round examines others.
	minExamine, maxExamine = 50, 1_000
	// maxRounds bounds the transactions of one keyed claim when the jobs that it examines cannot start.
	maxRounds = 5
	// lockedRetry is the delay before a claim retries parked jobs that another transaction has locked.
	lockedRetry = 100 * time.Millisecond
)

// roundKind says which statement claims the jobs of a round.
type roundKind uint8

const (
	admitRound     roundKind = iota // admitSQL, which serves any queue
	saturatedRound                  // saturatedSQL
	passOverRound                   // passOverSQL
	backlogRound                    // admitSQL, and then parkBacklogSQL
)

// keyedClaim is a keyed claim in progress (docs/internals/claim.md, Groups and limits).
type keyedClaim struct {
	*operation
	free       int // free slots at the start
	examine    int // maximum number of keyed jobs for the next round
	unparked   *unparkedQueues
	shortRound bool // a round has returned fewer jobs than it wanted
	backlog    int  // jobs that parkBacklogSQL has parked in the last round

	// The queue's state after the last round.
	leftHasLimit  bool // the job in Progress.Left has a limit
	leftOnlyLimit bool // it has no group, and its tree has no limit
	leftNeedsSlot bool // it must not be prefetched
	hasJobs       bool // a job may be left that is ready and not parked
	alone         bool // there is no other worker
	hasRequests   bool // unpark requests remain
}

// claimKeyed claims the jobs that may start now. In the first round, the given steps precede and follow the claim.
// Commits need not wait for the disk: a crash that loses a claim also undoes its changes to unpark requests, parked jobs
// and tokens.
func (o *operation) claimKeyed(ctx context.Context, before, after []pgdb.Step) error {
	c := keyedClaim{
		operation: o, free: max(o.FreeSlots, 0), examine: min(max(2*o.Limit, minExamine, o.hints.Examine), maxExamine), unparked: newUnparkedQueues(),
		hasJobs: true,
	}
	if o.FreeSlots == 0 {
		c.free = o.Limit
	}
	if o.InWindow {
		c.examine = min(o.Limit, maxExamine)
	}
	rounds := maxRounds
	if o.Quotas != nil { // another round would give each share its quota again
		rounds, c.examine = 1, o.offered()
	}
	c.More = true
	for round, lastLeft := 0, tree.ID(-1); c.More && round < rounds && !c.enough(); round++ {
		kind, mayExamineMore := c.kindOfRound(round), c.examine < maxExamine
		jobs, err := c.round(ctx, kind, before, after)
		if err != nil {
			if len(c.Jobs) > 0 {
				break // the worker already owns the jobs from earlier rounds
			}
			return err
		}
		before, after, c.examine = nil, nil, min(4*c.examine, maxExamine)
		if c.backlog >= maxExamine { // the rest of it is cheaper to park in the same way
			c.examine = minExamine
		}
		c.Jobs = append(c.Jobs, jobs...)
		c.shortRound = c.shortRound || len(c.Jobs) < c.Limit
		if len(jobs) > 0 && c.hints.Record != nil {
			break
		}
		if kind == saturatedRound { // if there were too few, another round finds what is left
			c.More = len(c.Jobs) < c.Limit
			continue
		}
		locked := c.unparked.locked[c.Queue]
		if locked { // the requests were put back, and would be for as long as the lock is held
			c.dueIn(lockedRetry)
			c.progress.Locked = true
		}
		if kind == passOverRound && len(jobs) <= c.free { // jobs further back may be able to fill the slots
			continue
		}
		// If the first job is unchanged, another transaction has it locked and will signal when it is free.
		left := c.progress.Left.ID
		c.More = c.hasRequests && !locked || kind == passOverRound && c.hasJobs || left != 0 && (len(jobs) > 0 || left != lastLeft)
		if c.progress.Blocked.ID != 0 { // blocked jobs may have been all that the round examined
			c.More = c.More || len(jobs) > 0 || left != 0 && mayExamineMore
		}
		lastLeft = left
		if c.limited() && len(c.Jobs) >= c.free || c.hints.Eager && len(c.Jobs) > 0 && (c.leftHasLimit || left == 0) {
			break
		}
	}
	c.finish()
	return nil
}

// kindOfRound chooses the statement for a round. The cheaper ones may miss jobs, so only the first round uses them.
func (c *keyedClaim) kindOfRound(round int) roundKind {
	switch {
	case round == 0 && c.hints.Saturated:
		return saturatedRound
	case round == 0 && c.passesOver():
		return passOverRound
	case c.mayMeetBacklog(round):
		return backlogRound
	}
	return admitRound
}

// enough reports whether the claim can stop without a further round.
func (c *keyedClaim) enough() bool {
	n := len(c.Jobs)
	return n >= c.Limit || n > 0 && (c.InWindow || c.Brief && n >= c.free)
}

// limited reports whether the next job might be claimed only for a free slot.
func (c *keyedClaim) limited() bool { return c.QueueLimited || c.leftHasLimit }

// finish completes the result after the last round.
func (c *keyedClaim) finish() {
	// A short claim that filled the slots is no reason to stop prefetching if it left jobs to other workers, or there are none.
	surplus := len(c.Jobs) < c.Limit && len(c.Jobs) > c.free && (c.leftHasLimit || c.alone)
	full := len(c.Jobs) >= c.Limit || c.InWindow && c.More
	c.Contended = c.QueueLimited || c.leftNeedsSlot || !full && !surplus
	if c.Quotas == nil && c.Ranges == nil { // it has searched the whole queue
		c.NoneWaiting = !c.hasJobs || c.leftHasLimit && len(c.Jobs) < c.free
	}
	if c.More && c.leftHasLimit && len(c.Jobs) < c.free {
		c.progress.Examine = c.examine
	}
	if c.limited() || surplus {
		c.Asked = min(c.Limit, c.free)
	}
	c.Woken = c.unparked.others(c.Queue)
	anyKeyed := slices.ContainsFunc(c.Jobs, func(j Claim) bool { return jobsql.HasKeys(j.Keys) })
	onlyGroups := !slices.ContainsFunc(c.Jobs, func(j Claim) bool { return j.Keys.Group == "" || j.Keys.Limit != "" })
	p := &c.progress
	p.Keyed = anyKeyed || c.QueueLimited || c.hasRequests || p.Left.ID != 0 || p.Blocked.ID != 0
	p.Saturated = anyKeyed && onlyGroups && full && !c.limited()
	p.BusyLimits = c.foundBusyLimits()
}

// round runs one transaction of a keyed claim.
func (c *keyedClaim) round(ctx context.Context, kind roundKind, before, after []pgdb.Step) (jobs []Claim, err error) {
	lock, waited := claimLockStep(c.db), c.progress.Waited
	lock.Rows = pgdb.AddDuration(&c.progress.Waited)
	// Unparking may wait for limit rows, so it comes before the other steps that lock jobs.
	steps := append([]pgdb.Step{lock, unparkStep(c.db, c.Queue, c.capRows(maxUnpark), c.unparked)}, before...)
	scanJobs := func(rows pgx.Rows) error {
		jobs = jobs[:0]
		return scanClaims(rows, &c.Request, true, &jobs)
	}
	worker, want, nextToken := int64(c.WorkerID), int64(c.Limit-len(c.Jobs)), int64(-1)
	c.backlog = 0
	switch kind {
	case saturatedRound:
		c.Examined += int(want)
		steps = append(steps, c.searchStep(saturatedSearchSQL(), scanJobs, worker, want, c.prefetches()))
	case passOverRound:
		read := min(readsPerJob*c.Limit, maxRead)
		c.Examined += c.examine // reading these takes about as long as examining the usual number
		steps = append(steps, c.searchStep(searchSQL{whole: passOverSQL()}, scanJobs, worker, want, int32(read), int64(c.free)), c.leftStep(&nextToken))
	case admitRound, backlogRound:
		examine := c.capRows(c.examine)
		c.Examined += int(examine)
		steps = append(steps, c.searchStep(admitSearchSQL(), scanJobs, worker, want, examine, int64(c.free-len(c.Jobs)), c.prefetches()))
		if kind == backlogRound {
			steps = append(steps, c.searchStep(parkBacklogSearchSQL(), pgdb.ScanValue(&c.backlog), c.capRows(maxBacklog)))
		}
		steps = append(steps, c.leftStep(&nextToken))
		if c.hints.SkipBlocked {
			steps = append(steps, c.searchStep(unblockedSearchSQL(), c.scanUnblocked, c.capRows(maxExamine)))
		}
	}
	if err = c.run(ctx, func() []Claim { return jobs }, steps, c.unparkedSteps(), after); err == nil {
		c.dueInMillis(nextToken)
		c.Examined += c.backlog
	}
	c.hints.UnparkedWithin += c.progress.Waited - waited // the next transaction counts back from its own start
	return jobs, err
}

// leftStep reads the queue's state after a round, and the milliseconds until its next rate token.
func (c *keyedClaim) leftStep(nextToken *int64) pgdb.Step {
	left := &c.progress.Left
	return c.searchStep(leftSearchSQL(), pgdb.ScanRow(
		nextToken, &left.Priority, (*jobsql.DueTime)(&left.RunAt), (*int64)(&left.ID), &c.leftHasLimit, &c.hasRequests,
		&c.QueueLimited, &c.leftNeedsSlot, &c.alone, &c.hasJobs, &c.leftOnlyLimit))
}

// scanUnblocked reads the row of unblockedSQL, if any, which replaces the job that leftSQL returned.
func (c *keyedClaim) scanUnblocked(rows pgx.Rows) error {
	p := &c.progress
	p.Blocked, p.Left, c.leftHasLimit = p.Left, jobsql.Position{}, false
	err := pgdb.ScanRow(&p.Left.Priority, (*jobsql.DueTime)(&p.Left.RunAt), (*int64)(&p.Left.ID), &c.leftHasLimit)(rows)
	if p.Blocked.ID == p.Left.ID {
		p.Blocked = jobsql.Position{}
	}
	return err
}

// claimLockSQL serializes the schema's keyed claims. It is a separate statement so that later statements see what the
// previous claim committed. Thus two claims never use the same capacity, and an unpark request written after a job was
// parked is consumed only by a claim that sees the parked job. It returns the nanoseconds that it waited.
var claimLockSQL = `SELECT ` + pgdb.Nanos("clock_timestamp() - statement_timestamp()") +
	` FROM pg_advisory_xact_lock(hashtextextended($1::text, 7305))`

// claimLockStep takes the claim lock until the end of the transaction.
func claimLockStep(db *pgdb.DB) pgdb.Step {
	if pgdb.InTestTx(db) { // it would block parallel tests until its own ends, although they cannot see its jobs
		return pgdb.Step{SQL: `SELECT 0::bigint`}
	}
	return pgdb.Step{SQL: claimLockSQL, Args: []any{"coppice claim " + db.Schema()}}
}
