package settings

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/internal/validate"
)

// limitFields is the underlying type of store.Limit.
type limitFields = struct {
	MaxRunning  int
	Rate, Burst float64
}

type keyLimit struct {
	claim.Limit

	key string
}

func (l keyLimit) String() string { return fmt.Sprintf("Limit of key %q", l.key) }

func (l keyLimit) check() []error {
	errs := []error{validate.Key(l.key)}
	if l.MaxRunning == 0 && l.Rate == 0 {
		return append(errs, errors.New("set MaxRunning or Rate"))
	}
	if l.Burst != 0 && l.Rate == 0 {
		errs = append(errs, errors.New("it has a Burst without a Rate"))
	}
	if err := l.Check(); err != nil {
		errs = append(errs, errors.New(strings.TrimPrefix(err.Error(), "coppice: ")))
	}
	return errs
}

func (l keyLimit) store(ctx context.Context, db *pgdb.DB, log *slog.Logger, dryRun bool) (changed bool, _ error) {
	d, err := claim.DeclareLimit(ctx, db, l.key, l.Limit, dryRun)
	if d.After != d.Wanted {
		command := fmt.Sprintf("coppice limit set %s %s --schema %s", shell.Quote(l.key), flagsOf(d.Wanted), shell.Quote(db.Schema()))
		log.WarnContext(ctx, "coppice: a key keeps its current limit instead of the declared one",
			"key", l.key, "current", flagsOf(d.After), "reason", string(d.Why), "to_apply", command)
	}
	return d.After != d.Before, err
}

// flagsOf returns the flags of "coppice limit set" for a limit.
func flagsOf(l claim.Limit) string {
	var flags []string
	if l.MaxRunning > 0 {
		flags = append(flags, fmt.Sprint("--max ", l.MaxRunning))
	}
	if l.Rate > 0 {
		flags = append(flags, fmt.Sprint("--rate ", l.Rate, " --burst ", l.Burst))
	}
	if flags == nil {
		return "none"
	}
	return strings.Join(flags, " ")
}
