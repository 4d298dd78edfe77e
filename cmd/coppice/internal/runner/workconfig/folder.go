package workconfig

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/program"
	"github.com/coppicehq/coppice/engine"
)

// folder is where the relative paths of a file start.
type folder struct {
	dir string // absolute
	// parent is set if the links in dir were resolved. It is the folder above the one that the user named, so that a path
	// such as ../data leads to the same place either way.
	parent *folder
	named  string // the file's path through the links, if they were resolved
}

// bind makes a file keep its folder, even if a symbolic link that leads there is switched later.
func (f *folder) bind(file string) error {
	bound := folder{dir: f.dir, named: filepath.Join(f.dir, file)}
	if err := bound.resolveLinks(); err != nil {
		return err
	}
	if bound.dir != f.dir && !isShortLived(bound.dir) {
		*f = bound
	}
	return nil
}

// isShortLived recognizes the folders of git-sync and of Kubernetes volumes. Both delete the old folder right after they switch
// the link, so a program that had been started by its resolved path would lose the files beside it.
func isShortLived(dir string) bool {
	return strings.Contains(dir, "/.worktrees/") || strings.Contains(dir, "/..")
}

// isGone reports whether a bound folder has been deleted. It looks for the file, because a deletion may leave the folder behind.
func (f *folder) isGone() bool {
	if f.named == "" {
		return false
	}
	_, err := os.Stat(filepath.Join(f.dir, filepath.Base(f.named)))
	return err != nil
}

// current returns the folder for a job that starts now. Once a bound folder is gone, the only programs are those behind the link.
func (f *folder) current() *folder {
	if f.isGone() {
		return &folder{dir: filepath.Dir(f.named)}
	}
	return f
}

// locator returns a function that reads a command again, and finds its programs in the current folder.
func (l *loader) locator(values *commandValues) func() (*program.Command, error) {
	return func() (*program.Command, error) {
		now := *l
		now.folder = *l.current()
		c, err := now.command(values)
		if err != nil && now.isGone() { // it was deleted just now
			now.folder = *now.current()
			return now.command(values)
		}
		return c, err
	}
}

// currentCommand returns the kind's command with the paths of the current folder.
func (k *Kind) currentCommand() (*program.Command, error) {
	if k.locate == nil || !k.template.folder.isGone() {
		return k.Command, nil
	}
	c, err := k.locate()
	if err != nil {
		return nil, err
	}
	c.Env = k.Command.Env // flags may have changed these two
	c.FatalCodes = k.Command.FatalCodes
	return c, nil
}

// Handler returns what runs the jobs of a kind that belongs to no pipeline.
func (k *Kind) Handler(programs *program.Runner) runner.Handler {
	if k.Command == nil {
		return k.Webhook
	}
	usual := programs.Handler(k.Command)
	return func(ctx context.Context, job *runner.Job, kids *engine.Children) (json.RawMessage, error) {
		c, err := k.currentCommand()
		if err != nil {
			return nil, err
		}
		if c == k.Command {
			return usual(ctx, job, kids)
		}
		return programs.Handler(c)(ctx, job, kids)
	}
}

// resolveLinks binds the folder and those above it to the present targets of their symbolic links.
func (f *folder) resolveLinks() (err error) {
	if above := filepath.Dir(f.dir); above != f.dir {
		f.parent = &folder{dir: above}
		if err = f.parent.resolveLinks(); err != nil {
			return err
		}
	}
	f.dir, err = filepath.EvalSymlinks(f.dir)
	return err
}

// resolve makes a path in the file absolute.
func (f *folder) resolve(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	if first, rest, _ := strings.Cut(filepath.Clean(path), string(filepath.Separator)); first == ".." && f.parent != nil {
		return f.parent.resolve(rest)
	}
	return filepath.Join(f.dir, path)
}

// findProgram is [program.Find] with the paths of [folder.resolve].
func (f *folder) findProgram(args, env []string) (*program.Program, error) {
	path := f.resolve(args[0])
	if path == filepath.Join(f.dir, args[0]) {
		return program.Find(args, f.dir, env)
	}
	found, err := program.Find(append([]string{path}, args[1:]...), f.dir, env)
	if err != nil {
		return nil, err
	}
	found.Args[0] = args[0]
	return found, nil
}
