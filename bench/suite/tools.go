package suite

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
)

// typeScriptFolder has the TypeScript client.
const typeScriptFolder = "../clients/typescript"

// tools maps the name of each tool to a function that prepares it on first use, and returns the path of its program.
type tools map[string]func() (string, error)

func newTools(ctx context.Context, folder string, progress func(string)) tools {
	celery := sync.OnceValues(func() (string, error) { return installCelery(ctx, progress) })
	return tools{
		wire.Node:   sync.OnceValues(func() (string, error) { return installNode(ctx) }),
		wire.Celery: celery,
		wire.Python: func() (string, error) {
			if python, err := celery(); err == nil {
				return python, nil
			}
			return exec.LookPath("python3")
		},
		wire.Command: sync.OnceValues(func() (string, error) {
			progress("building the coppice command")
			binary, err := filepath.Abs(filepath.Join(folder, "coppice-command"))
			if err != nil {
				return "", err
			}
			return binary, runCommand(exec.CommandContext(ctx, "go", "build", "-C", "..", "-o", binary, "./cmd/coppice"))
		}),
		wire.TypeScript: sync.OnceValues(func() (string, error) {
			progress("building the TypeScript client")
			node, err := installNode(ctx)
			if err == nil {
				err = installPackages(ctx, typeScriptFolder)
			}
			if err != nil {
				return "", err
			}
			compiler := filepath.Join(typeScriptFolder, "node_modules", ".bin", "tsc")
			return node, runCommand(exec.CommandContext(ctx, node, compiler, "--project", typeScriptFolder))
		}),
	}
}

// supply gives the steps their tools. It drops those whose tool is unavailable, and marks their peers as missing.
func (t tools) supply(steps []step, peers []record.Peer) ([]step, error) {
	var ready []step
	for _, s := range steps {
		s.task.Tools = map[string]string{}
		var unavailable error
		for _, name := range slices.Concat(s.needs, s.variant.Needs) {
			path, err := t[name]()
			switch {
			case err != nil && name == wire.Command: // it needs only Go
				return nil, fmt.Errorf("build the coppice command: %w", err)
			case err != nil:
				unavailable = err
			}
			s.task.Tools[name] = path
		}
		if unavailable == nil {
			ready = append(ready, s)
		} else {
			peers[slices.IndexFunc(peers, func(p record.Peer) bool { return p.Name == s.variant.Name })].Missing = unavailable.Error()
		}
	}
	return ready, nil
}
