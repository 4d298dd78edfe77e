package suite

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
)

// nodeFolder has the peers for Node, with their package.json.
const nodeFolder = "peers/node"

// program runs a peer, at any of its settings.
type program struct {
	name     string
	tool     string // that runs its script; "": it is written in Go
	script   string
	command  []string
	protocol int
	version  string
	variants []wire.Variant
}

// programs lists the peers in the order of their turns: Coppice, the baseline, then the others.
func programs() []program {
	return []program{
		{name: "coppice"},
		{name: "bare"},
		{name: "river"},
		{name: "graphile", tool: wire.Node, script: nodeFolder + "/graphile.mjs"},
		{name: "graphile-sql"},
		{name: "pgboss", tool: wire.Node, script: nodeFolder + "/pgboss.mjs"},
		{name: "bullmq", tool: wire.Node, script: nodeFolder + "/bullmq.mjs"},
		{name: "celery", tool: wire.Celery, script: "peers/python/celery_peer.py"},
		{name: "asynq"},
		{name: "gue"},
		{name: "dbos"},
	}
}

// missing is a peer that cannot be measured here.
type missing struct {
	peer string
	why  error
}

// prepare builds the selected programs into folder or installs them, and reads their descriptions.
func prepare(ctx context.Context, folder string, tools tools, o Options) (ready []program, unavailable []missing) {
	for _, p := range programs() {
		if !wanted(o.Peers, p.name) {
			continue
		}
		o.Progress("preparing " + p.name)
		if err := p.prepare(ctx, folder, tools); err != nil {
			unavailable = append(unavailable, missing{p.name, err})
			continue
		}
		p.variants = slices.DeleteFunc(p.variants, func(v wire.Variant) bool { return !selected(o.Peers, v.Name) })
		ready = append(ready, p)
	}
	return ready, unavailable
}

// wanted reports whether names may select a variant of the program.
func wanted(names []string, program string) bool {
	return len(names) == 0 || slices.ContainsFunc(names, func(name string) bool {
		return selected([]string{program}, name) || selected([]string{name}, program)
	})
}

func (p *program) prepare(ctx context.Context, folder string, tools tools) error {
	if p.tool != "" {
		binary, err := tools[p.tool]()
		if err != nil {
			return err
		}
		p.command = []string{binary, p.script}
	} else {
		binary := filepath.Join(folder, p.name)
		if err := runCommand(exec.CommandContext(ctx, "go", "build", "-o", binary, "./peers/"+p.name)); err != nil {
			return err
		}
		p.command = []string{binary}
	}
	if err := p.describe(ctx); err != nil {
		return err
	}
	if slices.ContainsFunc(p.variants, func(v wire.Variant) bool { return v.Redis }) {
		_, err := findRedis()
		return err
	}
	return nil
}

func (p *program) describe(ctx context.Context) error {
	cmd := exec.CommandContext(ctx, p.command[0], append(p.command[1:len(p.command):len(p.command)], "describe")...)
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("read the peer's description: %w", withOutput(err, nil))
	}
	var d wire.Description
	if err := json.Unmarshal(out, &d); err != nil {
		return fmt.Errorf("read the peer's description: %w", err)
	}
	p.protocol, p.version, p.variants = d.Protocol, d.Version, d.Variants
	return nil
}

// installNode installs the packages of the peers for Node, at the versions of the lock file, and returns the node to run them with.
func installNode(ctx context.Context) (string, error) {
	if err := installPackages(ctx, nodeFolder); err != nil {
		return "", err
	}
	return exec.LookPath("node")
}

// installPackages installs the npm packages of a folder, unless they are newer than its lock file.
func installPackages(ctx context.Context, folder string) error {
	if _, err := exec.LookPath("npm"); err != nil {
		return errors.New("npm is not installed")
	}
	lock, err := os.Stat(filepath.Join(folder, "package-lock.json"))
	if err != nil {
		return err
	}
	// npm writes this one last.
	done, err := os.Stat(filepath.Join(folder, "node_modules", ".package-lock.json"))
	if err == nil && !done.ModTime().Before(lock.ModTime()) {
		return nil
	}
	cmd := exec.CommandContext(ctx, "npm", "ci", "--loglevel=error", "--no-audit", "--no-fund", "--ignore-scripts")
	cmd.Dir = folder
	return runCommand(cmd)
}

// runCommand runs a command, and includes its output in the error.
func runCommand(cmd *exec.Cmd) error {
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w", strings.Join(cmd.Args, " "), withOutput(err, out))
	}
	return nil
}

// withOutput adds the start of a program's output to its error. Usage text and stack traces come last.
func withOutput(err error, out []byte) error {
	var exit *exec.ExitError
	if len(out) == 0 && errors.As(err, &exit) {
		out = exit.Stderr
	}
	text := strings.TrimSpace(string(out))
	if text == "" {
		return err
	}
	const limit = 1_500
	if len(text) > limit {
		text = text[:limit] + "…"
	}
	return fmt.Errorf("%w\n%s", err, text)
}

// peers returns the program's variants as records.
func (p *program) peers() []record.Peer {
	var out []record.Peer
	for _, v := range p.variants {
		out = append(out, record.Peer{Name: v.Name, Version: p.version, Settings: v.Settings, Minor: v.Minor})
	}
	return out
}
