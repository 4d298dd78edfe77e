package claim

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

const (
	// unparkMost bounds the marks that one careful claim consumes: it stops once it has this many limit keys.
	unparkMost = 1_000
	// lookLeast and lookMost bound the keyed jobs that a careful claim examines: twice as many as it may claim, and
	// more if those cannot start. Such jobs are parked, so the next claim examines others.
	lookLeast, lookMost = 50, 1_000
)

// nextToken records that a rate token is due in ms milliseconds. Negative means no job is waiting for one.
func (c *Claimed) nextToken(ms int64) {
	d := max(time.Duration(ms)*time.Millisecond, 0)
	if ms >= 0 && (c.NextDue < 0 || d < c.NextDue) {
		c.NextDue = d
	}
}

// lockedAgain is the delay before a claim retries parked jobs that another transaction has locked.
const lockedAgain = 100 * time.Millisecond

// carefulRounds bounds the rounds of one claim when the jobs it examines cannot start.
const carefulRounds = 5

// carefulClaim is the state of a careful claim in progress.
type carefulClaim struct {
	ClaimRequest
	*Claimed
	free           int         // free slots at the start
	look           int         // maximum number of keyed jobs to examine
	before, behind []pgdb.Step // extra steps for the first transaction
	looking

	// The queue's state after the last transaction.
	frontLimited bool // the job in Left has a limit
	marks        bool
}

// claimCarefully claims the jobs that may start now. In the first transaction, the steps in before precede the claim
// and those in behind follow it. Commits need not wait for the disk: a crash that loses a claim also undoes its changes
// to marks, parked jobs and tokens.
func claimCarefully(ctx context.Context, db *pgdb.DB, r ClaimRequest, got *Claimed, before, behind []pgdb.Step) error {
	c := carefulClaim{
		ClaimRequest: r, Claimed: got, free: max(r.Free, 0), look: min(max(2*r.Limit, lookLeast), lookMost),
		before: before, behind: behind, looking: newLooking(),
	}
	if r.Free == 0 {
		c.free = r.Limit
	}
	got.More = true
	for round, front := 0, tree.ID(-1); got.More && round < carefulRounds && len(got.Jobs) < r.Limit; round++ {
		flowing, mayLookFurther := c.ClaimRequest.Flowing, c.look < lookMost
		jobs, err := admit(ctx, db, &c)
		c.ClaimRequest.Flowing = false
		if err != nil {
			if len(got.Jobs) > 0 {
				break // the worker already owns the jobs from earlier rounds
			}
			return err
		}
		c.before, c.behind, c.look = nil, nil, min(4*c.look, lookMost)
		got.Jobs = append(got.Jobs, jobs...)
		if flowing { // if there were too few, another round finds what is left
			got.More = len(got.Jobs) < r.Limit
			continue
		}
		// If the first job is unchanged, another transaction has it locked and will signal when it is free.
		_, locked := c.locked[r.Queue]
		if locked { // the marks were put back, and would be for as long as the lock is held
			got.nextToken(lockedAgain.Milliseconds())
		}
		got.More = c.marks && !locked || c.Left.ID != 0 && (len(jobs) > 0 || c.Left.ID != front)
		if c.Blocked.ID != 0 { // blocked jobs may have been all that the round examined
			got.More = got.More || len(jobs) > 0 || c.Left.ID != 0 && mayLookFurther
		}
		front = c.Left.ID
		if (c.Limited || c.frontLimited) && len(got.Jobs) >= c.free {
			break
		}
	}
	got.Careful = len(got.Jobs) < r.Limit
	if c.Limited || c.frontLimited {
		got.Careful, got.Asked = true, min(r.Limit, c.free)
	}
	keyed := slices.ContainsFunc(got.Jobs, func(j Claim) bool { return jobsql.HasKeys(j.Keys) })
	got.Keyed = c.Limited || c.marks || c.Left.ID != 0 || c.Blocked.ID != 0 || keyed
	got.Flowing = keyed && !got.Careful && !slices.ContainsFunc(got.Jobs, func(j Claim) bool { return j.Keys.Group == "" || j.Keys.Limit != "" })
	delete(c.woken, r.Queue)
	got.Woken = slices.Sorted(maps.Keys(c.woken))
	return nil
}

// admit is one transaction of a careful claim.
func admit(ctx context.Context, db *pgdb.DB, c *carefulClaim) (jobs []Claim, err error) {
	r, token, waited := &c.ClaimRequest, int64(-1), c.Waited
	steps := []pgdb.Step{
		{SQL: soleSQL, Args: []any{"coppice claim " + db.Schema()}, Rows: pgdb.AddDuration(&c.Waited)},
		unparkStep(db, c.Queue, c.upTo(unparkMost), c.looking),
	}
	steps = append(steps, c.before...) // after unparkSQL, which may wait for limit rows; later steps do not
	picked := func(rows pgx.Rows) error {
		jobs = c.Jobs[len(c.Jobs):] // the buffer's free part
		return scanClaims(rows, r, true, &jobs)
	}
	worker, want := int64(c.WorkerID), int64(c.Limit-len(c.Jobs))
	if r.Flowing {
		c.Examined += int(want)
		steps = append(steps, flowSearchSQL.step(db, r, picked, worker, want, c.ahead()))
	} else {
		c.Examined += int(c.upTo(c.look))
		steps = append(steps,
			admitSearchSQL.step(db, r, picked, worker, want, c.upTo(c.look), int64(c.free-len(c.Jobs)), c.ahead()),
			leftSearchSQL.step(db, r, func(rows pgx.Rows) error {
				fields := []any{&token, &c.Left.Priority, (*jobsql.DueTime)(&c.Left.RunAt), (*int64)(&c.Left.ID), &c.frontLimited, &c.marks, &c.Limited}
				_, err := pgx.ForEachRow(rows, fields, func() error { return nil })
				return err
			}))
		if r.PastBlocked {
			steps = append(steps, unblockedSearchSQL.step(db, r, c.scanUnblocked, c.upTo(lookMost)))
		}
	}
	if err = db.Batch(ctx, claimOptions(c.Except), slices.Concat(steps, unparkedSteps(db, r, c.Claimed), c.behind)...); err == nil {
		c.nextToken(token)
	}
	r.UnparkedFor += c.Waited - waited // the next transaction counts back from its own start
	return jobs, err
}

// scanUnblocked reads the row of unblockedSQL, if any, which replaces the job that leftSQL returned.
func (c *carefulClaim) scanUnblocked(rows pgx.Rows) error {
	c.Blocked, c.Left, c.frontLimited = c.Left, jobsql.Position{}, false
	_, err := pgx.ForEachRow(rows, []any{&c.Left.Priority, (*jobsql.DueTime)(&c.Left.RunAt), (*int64)(&c.Left.ID), &c.frontLimited}, func() error { return nil })
	if c.Blocked.ID == c.Left.ID {
		c.Blocked = jobsql.Position{}
	}
	return err
}
