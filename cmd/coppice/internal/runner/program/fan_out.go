package program

import (
	"context"
	"fmt"
	"io"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// maxFanOutBytes limits the file of a fan-out, which is inserted from memory in one transaction.
const maxFanOutBytes = 256 << 20

// fanOut returns the error with which the job fans out, or nil if the program did not ask for that. An empty file is a
// fan-out without children, so that an empty input still reaches the finalizer. From a finalizer it is nothing.
func (a *attempt) fanOut(ctx context.Context) error {
	var children []*tree.Node
	exists, err := a.readFile(fanOutFile, maxFanOutBytes, func(text io.ReadSeeker) (err error) {
		if err = a.secrets.CheckReader(text); err != nil {
			return err
		}
		children, err = runner.Children(ctx, text)
		return err
	})
	switch {
	case err != nil:
		return runner.BadFanOut(fmt.Errorf("COPPICE_FAN_OUT_FILE: %w", err))
	case !exists, a.finalizer && len(children) == 0:
		return nil
	}
	a.fannedOut = true
	return engine.FanOut(children...)
}
