// Package settings checks and stores the retention and the limits that a service or a test declares.
package settings

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
)

// setting is the declaration of one queue or key.
type setting interface {
	fmt.Stringer
	check() []error
	// store reports whether it has changed the setting, or would without dryRun. It logs what does not apply.
	store(ctx context.Context, db *pgdb.DB, log *slog.Logger, dryRun bool) (changed bool, err error)
}

// Settings is what one configuration declares.
type Settings struct{ all []setting }

// New copies the declarations, which are by queue and by key.
func New[R ~retentionFields, L ~limitFields](retention map[string]R, limits map[string]L) *Settings {
	s := &Settings{}
	for _, queue := range slices.Sorted(maps.Keys(retention)) {
		s.all = append(s.all, queueRetention{retentionFields(retention[queue]), queue})
	}
	for _, key := range slices.Sorted(maps.Keys(limits)) {
		s.all = append(s.all, keyLimit{claim.Limit(limits[key]), key})
	}
	return s
}

// Check lists every invalid declaration.
func (s *Settings) Check() error {
	var errs []error
	for _, one := range s.all {
		for _, err := range one.check() {
			if err != nil {
				errs = append(errs, fmt.Errorf("coppice: service configuration: %v: %w", one, err))
			}
		}
	}
	return errors.Join(errs...)
}

// Store declares the settings on every node. A node that missed a change would go by the old value when it returns. So while one is down,
// it succeeds only if it changes nothing.
func (s *Settings) Store(ctx context.Context, db *pgdb.DB, log *slog.Logger) error {
	if len(s.all) == 0 {
		return nil
	}
	nodes, err := cluster.Nodes(ctx, db)
	if err != nil {
		return err
	}
	var up []cluster.Node
	var down error
	for _, r := range cluster.EachReachable(ctx, nodes, func(node cluster.Node) (bool, error) { return true, node.DB.CheckSchema(ctx) }) {
		if r.Err == nil {
			up = append(up, r.Node)
		} else {
			down = cmp.Or(down, r.Node.Wrap(r.Err))
		}
	}
	if len(up) == 0 {
		return down
	}
	for _, one := range s.all {
		nodeLog := log
		for _, node := range up {
			changed, err := one.store(ctx, node.DB, nodeLog, down != nil)
			if err != nil {
				return node.Wrap(err)
			}
			if changed && down != nil {
				return fmt.Errorf("a change of the %v needs every node: %w", one, down)
			}
			nodeLog = slog.New(slog.DiscardHandler) // the others would say the same
		}
	}
	return nil
}
