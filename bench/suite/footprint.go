package suite

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/coppicehq/coppice/bench/footprint"
	"github.com/coppicehq/coppice/bench/wire"
)

// Footprint prints what Coppice and River each add to an application with this go.mod.
func Footprint(ctx context.Context, o Options, goMod []byte, out io.Writer) (err error) {
	s, err := startServers(ctx, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.stop(context.WithoutCancel(ctx))) }()
	for _, library := range []string{"coppice", "river"} {
		var task wire.Task
		if err := s.postgres.resetDatabases(ctx, &task); err != nil {
			return err
		}
		r, err := footprint.Measure(ctx, library, goMod, filepath.Join(s.folder, "hello-"+library), task.Database)
		if err != nil {
			return fmt.Errorf("%s: %w", library, err)
		}
		fmt.Fprintf(out, "%s\n  modules upgraded:  %d %v\n  allocated by init: %.2f MB\n  binary:            %.1f MB, or %.1f MB stripped\n",
			library, len(r.Upgraded), r.Upgraded, float64(r.InitBytes)/1e6, float64(r.BinaryBytes)/1e6, float64(r.StrippedBytes)/1e6)
	}
	return nil
}
