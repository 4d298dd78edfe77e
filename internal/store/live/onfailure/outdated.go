package onfailure

import (
	"bytes"
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
)

// WhySkipped returns why a worker must skip a claimed job, or "".
//
// A tree may be repaired while its failure job backs off. The job then gets no further attempt, because a cleanup would remove the
// new work. The first attempt always runs, since programs count on one call for each failure. Other jobs cost no query.
func WhySkipped(ctx context.Context, db *pgdb.DB, c *claim.Claim) (string, error) {
	if c.Attempt <= 1 || !bytes.Contains(c.Meta, []byte(reserved.FailedTree)) {
		return "", nil
	}
	state, err := endstate.OfTree(ctx, db, db.Autocommit(), c.RootID)
	if err != nil {
		return "", fmt.Errorf("read the failure of job %d: %w", c.ID, err)
	}
	if state.Outdated == nil || state.MustFinish {
		return "", nil
	}
	return state.Outdated.String(), nil
}
