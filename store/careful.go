package store

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
)

// The careful claim takes jobs that may not all run at once: those with a group, those with a limit, and all jobs of a
// queue that is limited itself. docs/internals.md, Groups and limits, has the protocol. Its words:
//
//	key       the group or the limit of a job
//	room      free capacity: how many more jobs of a limit may start
//	parked    of a ready job: a claim found that it may not start yet, and later claims do not look at it
//	mark      a row that says that jobs with some keys have ended, so that parked ones may have room
//	followed  of a running job: others of its group are parked, so its end must leave a mark

// Keys are what a job shares with others that may not run beside it; "": nothing.
type Keys struct {
	Group string
	Limit string
}

func (k Keys) any() bool { return k.Group != "" || k.Limit != "" }

const (
	// unparkMost bounds the marks that one careful claim consumes: it takes no further one once it has so many keys of limits.
	unparkMost = 1_000
	// lookLeast and lookMost bound the jobs with keys that a careful claim looks at: twice as many as it may take, and more when
	// those have no room. They are parked, so that the next one looks at others.
	lookLeast, lookMost = 50, 1_000
)

// nextToken notes that a token comes after so many milliseconds; negative: none is waited for.
func (c *Claimed) nextToken(ms int64) {
	d := max(time.Duration(ms)*time.Millisecond, 0)
	if ms >= 0 && (c.NextDue < 0 || d < c.NextDue) {
		c.NextDue = d
	}
}

// lockedAgain is when a claim looks again for parked jobs that others have locked.
const lockedAgain = 100 * time.Millisecond

// carefulRounds bounds how often one claim looks again when what it looked at had no room.
const carefulRounds = 5

// carefulClaim is one that is under way.
type carefulClaim struct {
	ClaimRequest
	*Claimed
	free           int    // slots, when it began
	look           int    // at most at so many jobs with keys
	before, behind []step // of its first transaction
	looking

	// What the last transaction left.
	front        int64 // the first job with keys; 0: none
	frontLimited bool
	marks        bool
	limited      bool // the queue is
}

// claimCarefully takes what may be started now, with steps before and behind in its first transaction. Its commits need not wait
// for the disk either: what they consumed, parked and spent is forgotten with what they claimed.
func (s *Store) claimCarefully(ctx context.Context, r ClaimRequest, got *Claimed, before, behind []step) error {
	c := carefulClaim{
		ClaimRequest: r, Claimed: got, free: max(r.Free, 0), look: min(max(2*r.Limit, lookLeast), lookMost),
		before: before, behind: behind, looking: newLooking(),
	}
	if r.Free == 0 {
		c.free = r.Limit
	}
	got.More = true
	for round, front := 0, int64(-1); got.More && round < carefulRounds && len(got.Jobs) < r.Limit; round++ {
		flowing := c.ClaimRequest.Flowing
		jobs, err := s.admit(ctx, &c)
		c.ClaimRequest.Flowing = false
		if err != nil {
			if len(got.Jobs) > 0 {
				break // what was taken before is the worker's
			}
			return err
		}
		c.before, c.behind, c.look = nil, nil, min(4*c.look, lookMost)
		got.Jobs = append(got.Jobs, jobs...)
		if flowing { // too few, and another look says what is left
			got.More = len(got.Jobs) < r.Limit
			continue
		}
		// The same job in front as before: others have locked it, and say when it is free.
		_, locked := c.locked[r.Queue]
		if locked { // its marks are there again, and would be for as long as others like
			got.nextToken(lockedAgain.Milliseconds())
		}
		got.More = c.marks && !locked || c.front != 0 && (len(jobs) > 0 || c.front != front)
		front = c.front
		if (c.limited || c.frontLimited) && len(got.Jobs) >= c.free {
			break
		}
	}
	got.Careful = len(got.Jobs) < r.Limit
	if c.limited || c.frontLimited {
		got.Careful, got.Asked = true, min(r.Limit, c.free)
	}
	keyed := slices.ContainsFunc(got.Jobs, func(j Claim) bool { return j.Keys.any() })
	got.Keyed = c.limited || c.marks || c.front != 0 || keyed
	got.Flowing = keyed && !got.Careful && !slices.ContainsFunc(got.Jobs, func(j Claim) bool { return j.Keys.Group == "" || j.Keys.Limit != "" })
	delete(c.woken, r.Queue)
	got.Woken = slices.Sorted(maps.Keys(c.woken))
	return nil
}

// admit is one transaction of a careful claim.
func (s *Store) admit(ctx context.Context, c *carefulClaim) (jobs []Claim, err error) {
	token := int64(-1)
	steps := []step{
		planOfClaim(c.Except),
		{sql: soleSQL, args: []any{"coppice claim " + s.schema}},
		s.unparkStep(c.Queue, c.upTo(unparkMost), c.looking),
	}
	steps = append(steps, c.before...) // only now: unparkSQL may wait for the rows of limits, and what follows it waits for none
	pick := step{
		sql: but(s.admitSQL, c.Except),
		args: []any{
			c.Queue, c.WorkKinds, c.FinalizeKinds, int64(c.WorkerID), int64(c.Limit - len(c.Jobs)), c.upTo(c.look), int64(c.free - len(c.Jobs)),
			c.ahead(),
		},
		rows: func(rows pgx.Rows) error {
			jobs = c.Jobs[len(c.Jobs):] // the buffer's free part
			return scanClaims(rows, c.Queue, true, &jobs)
		},
	}
	if c.ClaimRequest.Flowing {
		pick.sql, pick.args = but(s.flowSQL, c.Except), append(pick.args[:5], c.ahead())
		steps = append(steps, pick)
	} else {
		steps = append(steps, pick, step{
			sql: but(s.leftSQL, c.Except), args: []any{c.Queue, c.WorkKinds, c.FinalizeKinds},
			rows: func(rows pgx.Rows) error {
				_, err := pgx.ForEachRow(rows, []any{&token, &c.front, &c.frontLimited, &c.marks, &c.limited}, func() error { return nil })
				return err
			},
		})
	}
	if err = s.pipe(ctx, append(steps, c.behind...)...); err == nil {
		c.nextToken(token)
	}
	return jobs, err
}
