package importer

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/store/access/idempotency"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// findDecision sets Decision and Rerun, if an operator has done something to a tree that a new one would override.
func (im *Import) findDecision(ctx context.Context, root tree.ID) error {
	states, err := endstate.OfTree(ctx, im.db, im.db.Autocommit(), root)
	if err != nil {
		return err
	}
	if fact := states.Obstacle(endstate.Import, false); fact != nil {
		im.Decision = fact.String()
		if fact.State == endstate.Superseded {
			im.Rerun = fact.Tree
		}
		return nil
	}
	decisions, err := standing.ReadDecisions(ctx, im.db, im.db.Autocommit(), root)
	if err != nil {
		return err
	}
	for _, d := range decisions {
		if d.Withholds() {
			im.Decision = "it has work that is " + strings.ReplaceAll(string(d.Kind), "_by_", " by an ")
		}
	}
	wasRerun, err := endstate.WasRerun(ctx, im.db, im.db.Autocommit(), root)
	if wasRerun {
		im.Decision = "it has work that is superseded"
	}
	return err
}

// renew saves the import's record for another period, so that a command which cron repeats does not outlast it.
func (im *Import) renew(ctx context.Context, own found) error {
	swapped, err := idempotency.Swap(ctx, im.db, im.db.Autocommit(), im.name, own.stored, own.String(), im.Open+Memory)
	if err != nil || !swapped { // a concurrent run of the import may be what superseded the tree
		return cmp.Or(err, errRaced)
	}
	return nil
}

// checkOnceOnly fails if a new tree would repeat once-only effects without anyone having asked for that.
func (im *Import) checkOnceOnly(ctx context.Context, own found) (err error) {
	if own.Tree == 0 || im.New {
		return nil
	}
	if !own.OnceOnly {
		if own.OnceOnly, err = endstate.RepeatNeedsDecision(ctx, im.db, im.db.Autocommit(), own.Tree); err != nil || !own.OnceOnly {
			return err
		}
	}
	return cmp.Or(im.renew(ctx, own), stopped("tree %d did not complete, and a new tree would repeat its once-only effects; "+
		"see coppice tree results %[1]d; to run all rows again, add --new", own.Tree))
}

// respect ends the import because of a decision.
func (im *Import) respect(ctx context.Context, own found) error {
	if err := im.renew(ctx, own); err != nil {
		return err
	}
	hasAllRows := own.Inserted || own.stage == sealed
	if !hasAllRows || im.Wait && own.job == nil && im.Rerun == 0 {
		return stopped("tree %d cannot continue, and is not replaced because %s; to insert all rows into a new tree, add --new", own.Tree, im.Decision)
	}
	im.Status = Done
	return nil
}

// supersede keeps a retry by filter from running the dead letters of the replaced tree, whose rows the new one has too.
func (im *Import) supersede(ctx context.Context, tx pgdb.Tx, queue string) error {
	if im.Replaces == 0 {
		return nil
	}
	dead, err := endstate.JobsIn(ctx, im.db, tx, im.Replaces, endstate.Dead, endstate.Kept)
	if err != nil || len(dead) == 0 {
		return err
	}
	by := storetype.By{Actor: "coppice tree insert", Reason: fmt.Sprintf("tree %d imports the same rows", im.ID)}
	return endstate.Supersede(ctx, im.db, tx, endstate.Replacement{Old: im.Replaces, New: im.ID, Queue: queue}, by)
}
