package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/tree"
)

// MaxRestoreEntries is how many dead letters one call may name.
const MaxRestoreEntries = 10_000

// MaxRestores is how often a job may come back from the dead-letter queue and die again before somebody has to insist
// ([RestoreOptions.Again]). An edit begins the count anew, and so does an attempt that goes well: a snooze, or a fan-out. The index
// dead_jobs_often has the number too.
const MaxRestores = 5

// restoreChunk is how many dead letters one transaction of a restore has at least, if there are so many, and less than twice that at
// most, unless one tree has more: a tree is restored whole, or not at all.
const restoreChunk = 5_000

// RestoreOptions say how dead letters are to come back. Its zero value: with their whole trees, at once.
type RestoreOptions struct {
	// Only narrows the restore to the entries, their dead ancestors, and what is dead below the entries. Other dead
	// letters of the tree stay, and hold their parents up as before.
	Only bool `json:"only,omitempty"`
	// Detach lets an orphan come back as the root of a tree of its own, with what is below it. Without it an orphan is
	// refused.
	Detach bool `json:"detach,omitempty"`
	// Reopen lets an orphan whose ancestors have completed bring those back from the history, as finalizers that wait, so that
	// their roll-ups are made again. It needs their history, and that of their children. With Detach too, what
	// cannot be reopened is detached.
	Reopen bool `json:"reopen,omitempty"`
	// Again takes also entries that have come back MaxRestores times, and died again each time, and what was stopped with such a one. Without it
	// they are refused, but for those that come back with another entry of their tree.
	Again bool `json:"again,omitempty"`
	// Delay is how long jobs that could run at once are put off; zero: not at all. At most tree.MaxDuration. A job with a group keeps its place
	// in the line, which is by id, and holds up live jobs behind it meanwhile.
	Delay time.Duration `json:"delay_ns,omitempty"`
	// Spread puts them off by up to so much more, evenly, in the order of their ids. At most tree.MaxDuration.
	Spread time.Duration `json:"spread_ns,omitempty"`
	// Priority is given to every job that comes back; nil: they keep theirs.
	Priority *int `json:"priority,omitempty"`

	bulk   int64       // the bulk operation that restores; zero: none
	judged bool        // its canary or stop condition counts what comes back
	edit   *DeadEdit   // of the one entry, once it is back; nil: none
	among  *DeadFilter // what somebody asked for, of which the entries are a part; nil: they are all of it
}

func (o *RestoreOptions) check() error {
	for _, d := range []struct {
		name string
		d    time.Duration
	}{{"delay", o.Delay}, {"spread", o.Spread}} {
		if d.d < 0 || d.d > tree.MaxDuration {
			return fmt.Errorf("coppice: the %s %v is outside 0 to %v", d.name, d.d, tree.MaxDuration)
		}
	}
	if p := o.Priority; p != nil && (*p < tree.MinPriority || *p > tree.MaxPriority) {
		return fmt.Errorf("coppice: priority %d is outside %d to %d", *p, tree.MinPriority, tree.MaxPriority)
	}
	return nil
}

// priority is Priority as a parameter.
func (o *RestoreOptions) priority() *int16 {
	if o.Priority == nil {
		return nil
	}
	return new(int16(*o.Priority))
}

// Restored is what a restore did.
type Restored struct {
	Entries  int `json:"entries"`  // entries whose own retry restored a tree: of those in one tree, the first
	Trees    int `json:"trees"`    // trees in which something came back
	Jobs     int `json:"jobs"`     // dead letters that came back
	Waiting  int `json:"waiting"`  // of these, finalizers that wait for children
	Again    int `json:"again"`    // live finalizers that had been made ready, and wait again
	Stopped  int `json:"stopped"`  // of these, those that ran: their claims are void, and their handlers are cancelled
	Reopened int `json:"reopened"` // finalizers that came back from the history
	Detached int `json:"detached"` // orphans that became roots
	Keys     int `json:"keys"`     // dedup keys that were dropped
	// Left counts the dead letters of these trees that stay: orphans, what is below what closes, and with Only the others.
	Left int `json:"left"`
	// Refused are the entries that did not come back, and why, in the order asked.
	Refused []Refusal `json:"refused"`
	// Roots are the trees, ascending.
	Roots []tree.ID `json:"-"`
	// Woken are the queues in which something became ready, or comes due at a time that their workers do not know, ascending.
	Woken []string `json:"-"`
	// Workers are those whose claims are void; they have been told, by a hint.
	Workers []tree.WorkerID `json:"-"`

	apart []int64       // trees that were made of orphans, and have more that is dead
	parts map[int64]int // with Only, which may take a tree in parts: how much of each tree is left
}

// Add adds what another did, later.
func (r *Restored) Add(more *Restored) {
	r.Entries += more.Entries
	r.Trees += more.Trees
	r.Jobs += more.Jobs
	r.Waiting += more.Waiting
	r.Again += more.Again
	r.Stopped += more.Stopped
	r.Reopened += more.Reopened
	r.Detached += more.Detached
	r.Keys += more.Keys
	r.Left += more.Left
	r.Refused = append(r.Refused, more.Refused...)
	r.Roots = union(r.Roots, more.Roots)
	r.Woken = union(r.Woken, more.Woken)
	r.Workers = union(r.Workers, more.Workers)
	r.apart = append(r.apart, more.apart...)
	for root, left := range more.parts {
		if before, again := r.parts[root]; again {
			r.Trees--
			r.Left -= before
		}
		if r.parts == nil {
			r.parts = map[int64]int{}
		}
		r.parts[root] = left
	}
}

// Restore brings dead letters back to life, each with the dead letters of its tree that can come back with it
// (docs/internals-dlq.md, Restore): the dead root, and every dead letter whose chain of parents is live or comes back too. They keep
// what they are and start again: attempts, errors, age and holds are cleared, they are due at once, and dedup keys are dropped,
// for a newer job may own them by now. A finalizer that has children pending again waits for them, also when it was
// ready, and also when it ran: its claim is void then, and the attempt is given back.
//
// Entries that cannot come back are refused, each with its reason, and hold up no other. Those named twice, and
// those that came back with another, count once. Each tree is restored in one transaction, or not at all; several small
// trees share one. A tree that the database refuses holds up no other ([PassedBy]): all others are back, and the error says which was the
// first. So it is with a tree of which somebody's open transaction keeps something locked for two seconds, or the session's own lock_timeout
// ([*LockedError]). After another error those before it are back, as the answer says. The call may be repeated.
//
// Locks: jobs that may take children back, by ascending id; then dead parents, by ascending id; then ancestors that have ended, in
// the history, by ascending id; then what comes back, by ascending id.
func (s *Store) Restore(ctx context.Context, ids []tree.ID, o RestoreOptions, by By) (*Restored, error) {
	var passed PassedBy
	out, err := s.restore(ctx, ids, o, by, &passed)
	return out, errors.Join(err, passed.Err("restore dead letters"))
}

// RestoreMatching is Restore for some of the dead letters that match a filter, all of which are asked for: one that died in the middle of a
// once-only step may come back with another. The trees that the database refused are not in the error but in passed, which is that of all
// calls for the filter.
func (s *Store) RestoreMatching(ctx context.Context, f DeadFilter, ids []tree.ID, o RestoreOptions, by By, passed *PassedBy) (*Restored, error) {
	if err := f.check(); err != nil {
		return &Restored{}, fmt.Errorf("restore dead letters: %w", err)
	}
	o.among = &f
	return s.restore(ctx, ids, o, by, passed)
}

func (s *Store) restore(ctx context.Context, ids []tree.ID, o RestoreOptions, by By, passed *PassedBy) (*Restored, error) {
	out := &Restored{}
	var entries restoreEntries
	err := s.again(ctx, func() (err error) {
		out = &Restored{}
		entries, err = s.restorable(ctx, poolTx{s}, ids, nil, o, by, out)
		return err
	})
	if err == nil {
		err = s.restoreAll(ctx, entries, o, by, passed, out)
	}
	entries.inOrder(out.Refused)
	s.hintDirectives(ctx, out.Workers)
	if err != nil {
		return out, fmt.Errorf("restore dead letters: %w", err)
	}
	return out, nil
}

// RestoreTx does the same in the caller's transaction, all or nothing: after an error the transaction is as it was before the
// call. Workers whose claims became void hear of it with their next beat, and nobody is woken before a poll, unless the
// caller tells them after the commit ([Store.AfterRestore]).
func (s *Store) RestoreTx(ctx context.Context, tx Tx, ids []tree.ID, o RestoreOptions, by By) (*Restored, error) {
	for try := 1; ; try++ {
		var out *Restored
		err := tx.guard(ctx, func(tx Tx) error {
			return planned(ctx, tx, func() (err error) {
				out, err = s.restoreNow(ctx, tx, ids, o, by)
				return err
			})
		})
		if err == nil {
			return out, nil
		}
		if !moved(err, try) {
			return nil, fmt.Errorf("restore dead letters: %w", err)
		}
	}
}

// restoreNow looks up where the entries are and restores them, all in one transaction.
func (s *Store) restoreNow(ctx context.Context, tx Tx, ids []tree.ID, o RestoreOptions, by By) (*Restored, error) {
	out := &Restored{}
	e, err := s.restorable(ctx, tx, ids, nil, o, by, out)
	if err != nil || len(e.roots) == 0 {
		return out, err
	}
	one, err := s.restoreTrees(ctx, tx, e, e.roots, o, by)
	if err != nil {
		return nil, err
	}
	out.Add(one)
	e.inOrder(out.Refused)
	return out, nil
}

// AfterRestore hints to workers what a restore in a caller's transaction did, once that has committed.
func (s *Store) AfterRestore(ctx context.Context, r *Restored) error {
	s.hintDirectives(ctx, r.Workers)
	if len(r.Woken) == 0 {
		return nil
	}
	return s.Notify(ctx, r.Woken)
}

// restoreAll restores trees, as many small ones in a transaction as make restoreChunk dead letters.
func (s *Store) restoreAll(ctx context.Context, e restoreEntries, o RestoreOptions, by By, passed *PassedBy, out *Restored) error {
	for rest := passed.rest(e.roots); len(rest) > 0; {
		n, size := 0, 0
		for n < len(rest) && fits(size, e.weight(rest[n])) {
			size += e.weight(rest[n])
			n++
		}
		err := inParts(&s.most.restore, rest[:n], func(roots []int64) error {
			one, err := s.restoreFree(ctx, e, roots, o, by, passed)
			if err == nil {
				out.Add(one)
			}
			return err
		}, passed.addTree)
		if err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

// restoreFree restores trees in one transaction, but for those that others keep locked: they are passed by.
func (s *Store) restoreFree(ctx context.Context, e restoreEntries, roots []int64, o RestoreOptions, by By, passed *PassedBy) (*Restored, error) {
	for tries := 0; ; {
		roots = passed.rest(roots) // part of them may have been tried before
		if len(roots) == 0 {
			return &Restored{}, nil
		}
		out, err := s.restoreOwn(ctx, e, roots, o, by)
		if !IsLockedOut(err) {
			return out, err
		}
		locked, err := s.passLocked(ctx, err, "tree", passed, &tries, func(tx pgx.Tx) (map[int64]int64, error) {
			return s.lockedTrees(ctx, tx, e, roots, o, s.keptLocked)
		})
		if err != nil {
			return nil, err
		}
		for root := range locked {
			passed.leave(root)
		}
	}
}

// ofOneTree says whether an error may be about one of several trees alone, so that the others are to be tried without it.
func ofOneTree(err error) bool {
	return IsRefused(err) || IsStatementCancelled(err) || errors.Is(err, errMoved) || errors.Is(err, errCounters)
}

// fits says whether a tree of so many dead letters may come back together with so many others.
func fits(others, tree int) bool {
	return others == 0 || others < restoreChunk && tree <= restoreChunk
}

// restoreTries bounds how often a restore begins anew because a tree moved between its look and its locks.
const restoreTries = 10

// errMoved: something died, or ended, between the look at a tree and the locks.
var errMoved = errors.New("coppice: the tree moved while it was restored; try again")

// moved says whether a restore should begin anew. Counters that do not fit may be those of a tree in which something died between
// the look at it and the locks; when they do not fit again and again they are wrong.
func moved(err error, try int) bool {
	return errors.Is(err, errMoved) && try < restoreTries || errors.Is(err, errCounters) && try < 3
}

// restoreOwn restores trees in a transaction of its own. If they moved, the entries are looked up again: they may be part of another tree.
func (s *Store) restoreOwn(ctx context.Context, e restoreEntries, roots []int64, o RestoreOptions, by By) (out *Restored, err error) {
	for try := 1; ; try++ {
		err = s.atomicallyBy(ctx, actPlan, func(tx pgx.Tx) (err error) {
			if try == 1 {
				out, err = s.restoreTrees(ctx, pgxTx{tx}, e, roots, o, by)
			} else {
				out, err = s.restoreNow(ctx, pgxTx{tx}, e.idsWithin(roots), o, by)
			}
			return err
		})
		if !moved(err, try) {
			return out, err
		}
		if err := pause(ctx, min(try, 6)); err != nil {
			return nil, err
		}
	}
}

// restoreTrees restores in one transaction what it can of some trees.
func (s *Store) restoreTrees(ctx context.Context, tx Tx, e restoreEntries, roots []int64, o RestoreOptions, by By) (*Restored, error) {
	e, added, err := s.together(ctx, tx, e, roots, o)
	if err != nil {
		return nil, joinedError{err} // even to list them may take too long
	}
	out, err := s.restoreJoined(ctx, tx, e, added, roots, o, by)
	if err != nil && len(added) > 0 {
		return nil, joinedError{err}
	}
	return out, err
}

// restoreJoined restores entries, among them those that [Store.together] added.
func (s *Store) restoreJoined(ctx context.Context, tx Tx, e restoreEntries, added map[int64]bool, roots []int64, o RestoreOptions, by By) (*Restored, error) {
	look, err := s.survey(ctx, tx, e, roots, o)
	if err != nil {
		return nil, err
	}
	if err := s.lockSurveyed(ctx, tx, look, e, roots); err != nil {
		return nil, err
	}
	var often []Refusal
	// A bulk has read the versions of its own entries with its filter, and restoreSQL checks these.
	if o.among != nil && (o.bulk == 0 || len(added) > 0 || o.among.mayLapse()) {
		if e, often, err = s.stillAmong(ctx, tx, e, roots, o); err != nil || len(e.roots) == 0 {
			return &Restored{Refused: often}, err
		}
		roots = e.roots
	}
	if e.allSingle(roots) && !o.Only && o.Spread == 0 && o.edit == nil {
		return s.restoreSingles(ctx, tx, e, roots, o, by, &Restored{Refused: often})
	}
	if err := s.decideAll(ctx, tx, look, e, roots, o); err != nil {
		return nil, err
	}
	vanished, err := s.refuseMissing(ctx, tx, look.vanished)
	if err != nil {
		return nil, err
	}
	out := &Restored{Refused: slices.Concat(often, look.refused, vanished)}
	out.Refused = slices.DeleteFunc(out.Refused, func(r Refusal) bool { return added[int64(r.ID)] })
	if len(look.chosen) == 0 {
		return out, nil
	}
	if err := s.detach(ctx, tx, look, by, out); err != nil {
		return nil, err
	}
	if err := s.reopen(ctx, tx, look, o, by, out); err != nil {
		return nil, err
	}
	if err := s.bringBack(ctx, tx, look, e, o, by, out); err != nil {
		return nil, err
	}
	if o.edit != nil {
		entries, _ := e.within(roots)
		if err := s.edit(ctx, tx, editBackSQL, tree.ID(entries[0]), *o.edit, by); err != nil {
			return nil, err
		}
	}
	return out, nil
}
