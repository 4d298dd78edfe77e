// Program graphile-sql is graphile-worker's SQL function add_job under measurement, called through the same driver as
// Coppice's insert_job.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"

	"github.com/coppicehq/coppice/bench/drive"
	"github.com/coppicehq/coppice/bench/wire"
)

func main() {
	var packages struct{ Dependencies map[string]string }
	text, err := os.ReadFile("peers/node/package.json")
	if err == nil {
		err = json.Unmarshal(text, &packages)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "read graphile-worker's version:", err)
		os.Exit(1)
	}
	drive.Main(drive.Program{Version: packages.Dependencies["graphile-worker"], Variants: []drive.Variant{{
		Variant: wire.Variant{
			Name: "graphile-sql", Settings: "its SQL function add_job, called from Go", Minor: true, Needs: []string{wire.Node},
		},
		Open: open,
	}}})
}

func open(ctx context.Context, env drive.Env) (drive.System, error) {
	migrate := exec.CommandContext(ctx, env.Task.Tools[wire.Node], "peers/node/node_modules/graphile-worker/dist/cli.js",
		"--schema-only", "--connection", env.Task.Database)
	if out, err := migrate.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("create graphile-worker's schema: %w\n%s", err, out)
	}
	return drive.SQLSystem{Pool: env.Pool, Function: "graphile_worker.add_job", Table: "graphile_worker._private_jobs"}, nil
}
