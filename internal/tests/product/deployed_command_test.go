//go:build unix

package product

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
)

// otherCommand returns the path of a coppice binary to test instead of this source, if there is one.
func otherCommand() string { return os.Getenv("COPPICE_TEST_COMMAND") }

// schemaOf is a [testdb.Migrator] for the schema of the binary at a path.
type schemaOf string

func (path schemaOf) Hash() (string, error) {
	script, err := exec.Command(string(path), "migrate", "print").Output()
	return fmt.Sprintf("%x", sha256.Sum256(script)), err
}

func (path schemaOf) Migrate(ctx context.Context, url string) error {
	out, err := exec.CommandContext(ctx, string(path), "migrate", "up", "--database-url", url, "--schema", testdb.Schema).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// install creates the database and the directory.
func (d *deployment) install() {
	if path := otherCommand(); path != "" {
		d.db = testdb.NewWith(d.t, schemaOf(path))
	} else {
		d.db = testdb.New(d.t)
	}
	var err error
	d.store, err = store.New(d.db.Pool, d.db.Schema)
	d.check(nil, err)
	d.dir = d.t.TempDir()
	d.env = map[string]string{"COPPICE_DATABASE_URL": d.db.URL, "COPPICE_SCHEMA": d.db.Schema, "PATH": os.Getenv("PATH")}
	if d.chance(0.25) {
		d.logf("payloads are encrypted")
		d.env["COPPICE_ENCRYPTION_KEYS"] = strings.TrimSpace(d.quietly("encryption", "keygen", "first").stdout)
	}
}

func (d *deployment) path(name string) string { return filepath.Join(d.dir, name) }

// process prepares the command as a process, which is killed if it outlives the trial.
func (d *deployment) process(args ...string) *exec.Cmd {
	self, err := os.Executable()
	d.check(nil, err)
	cmd := exec.CommandContext(d.ctx(), cmp.Or(otherCommand(), self), args...)
	cmd.Env = []string{asCommandEnv + "=1"}
	for name, value := range d.env {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	return cmd
}

// quietly runs a command without an entry in the history.
func (d *deployment) quietly(args ...string) output {
	if otherCommand() == "" {
		return d.runInProcess(d.env, args)
	}
	var stdout, stderr strings.Builder
	cmd := d.process(args...)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := cmd.Run(); !errors.As(err, new(*exec.ExitError)) {
		d.check(nil, err)
	}
	return output{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
}

func (d *deployment) command(args ...string) output {
	out := d.quietly(args...)
	d.logCommand(args, out)
	return out
}

// mustRun runs a command that has no reason to fail.
func (d *deployment) mustRun(args ...string) {
	if out := d.command(args...); out.code != 0 {
		d.check(nil, errors.New(out.stderr))
	}
}

// sql puts the schema's name in place of {s}.
func (d *deployment) sql(text string) string { return strings.ReplaceAll(text, "{s}", d.db.Schema) }

// exec runs a statement, and returns the number of its rows.
func (d *deployment) exec(text string, args ...any) int64 {
	tag, err := d.db.Pool.Exec(d.ctx(), d.sql(text), args...)
	d.check(nil, err)
	return tag.RowsAffected()
}

// insisting lets a command that runs work go past all stops.
func (c commandLine) insisting() commandLine {
	runsWork := slices.Contains([]string{"dlq retry", "tree rerun", "tree insert", "schedule backfill", "schedule trigger"}, c.name())
	if runsWork || slices.Contains(c, "--retry") {
		return c.with("--allow", allStopsText())
	}
	return c
}
