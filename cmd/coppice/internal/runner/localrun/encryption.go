package localrun

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// checkKeys refuses to continue an encrypted run without its keys. It would not recognize its completed rows, and would store
// the rest as plaintext.
func (r *Run) checkKeys(ctx context.Context) error {
	root, err := r.store.Job(ctx, r.record.Tree)
	if errors.Is(err, store.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	_, err = r.db.Cipher().Decrypt(payload.Args(root.Kind), root.Args)
	if err == nil && r.record.Encrypted && !r.db.Cipher().HasCodec() {
		err = fmt.Errorf("%w its jobs: no encryption keys are configured", payload.ErrDecrypt)
	}
	return explainKeys(root.ID, err)
}

// RecentQueues returns the queue of the run and that of the command's latest run. They differ if that run is unfinished and has other
// params, as after a night that has failed.
func (r *Run) RecentQueues() []string {
	if r.latest == nil {
		return []string{r.Queue}
	}
	return slices.Compact([]string{r.Queue, queueOf(r.latest.name)})
}

// explainKeys adds advice to a failure to decrypt, and returns any other error as it is.
func explainKeys(id tree.ID, err error) error {
	if !errors.Is(err, payload.ErrDecrypt) {
		return err
	}
	return fmt.Errorf("the run of tree %d is encrypted: %w; set COPPICE_ENCRYPTION_KEYS to its keys, or start over with --new", id, err)
}
