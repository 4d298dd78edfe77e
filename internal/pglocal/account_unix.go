//go:build unix

package pglocal

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"strings"
	"syscall"
)

// account is the OS account that the server runs as. Nil means the current one.
type account struct {
	name     string
	uid, gid uint32
}

func runningAsRoot() bool { return os.Geteuid() == 0 }

// accounts lists the accounts that may run root's server, in order of preference. Most systems have them, without a
// login.
func accounts() []string { return []string{"postgres", "_postgres", "pgsql", "nobody", "daemon"} }

// serverAccount chooses the account that runs the server of cluster f. An existing cluster keeps its owner, because
// PostgreSQL must own its data folder.
func serverAccount(ctx context.Context, f folder, b binaries) (*account, error) {
	if !runningAsRoot() {
		return nil, nil
	}
	if f.major() != 0 {
		info, err := os.Stat(f.data())
		if err != nil {
			return nil, fmt.Errorf("pglocal: stat the data folder: %w", err)
		}
		owner := ownerOf(info)
		if owner == 0 {
			return nil, fmt.Errorf("pglocal: %s belongs to root, and PostgreSQL does not run as root: "+
				"give it to another account with chown -R", f.data())
		}
		u, err := user.LookupId(strconv.Itoa(owner))
		if err != nil {
			return nil, fmt.Errorf("pglocal: find the owner of %s: %w", f.data(), err)
		}
		acc, err := newAccount(u)
		if err != nil || b.tried {
			return acc, err
		}
		return acc, acc.probe(ctx, f, b)
	}
	var failures []error
	for _, name := range accounts() {
		u, err := user.Lookup(name)
		if err != nil {
			failures = append(failures, err)
			continue
		}
		acc, err := newAccount(u)
		if err != nil || acc.uid == 0 {
			continue
		}
		if err := acc.probe(ctx, f, b); err != nil {
			failures = append(failures, err)
			continue
		}
		return acc, nil
	}
	return nil, fmt.Errorf("pglocal: PostgreSQL does not run as root, and none of the accounts %s can run it here: "+
		"create one with `useradd --system postgres`, or run this program as another user: %w",
		strings.Join(accounts(), ", "), errors.Join(failures...))
}

func newAccount(u *user.User) (*account, error) {
	uid, err := strconv.ParseUint(u.Uid, 10, 32)
	if err != nil {
		return nil, fmt.Errorf("pglocal: read the account %s: %w", u.Username, err)
	}
	gid, err := strconv.ParseUint(u.Gid, 10, 32)
	if err != nil {
		return nil, fmt.Errorf("pglocal: read the account %s: %w", u.Username, err)
	}
	return &account{name: u.Username, uid: uint32(uid), gid: uint32(gid)}, nil
}

// probe checks that the account can run b's programs inside f. Trying is more reliable than reading file modes.
func (a *account) probe(ctx context.Context, f folder, b binaries) error {
	cmd := exec.CommandContext(ctx, b.path("postgres"), "--version")
	cmd.Dir = string(f)
	runAs(cmd, a)
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("pglocal: %s cannot run %s in %s: %w", a.name, b.path("postgres"), f, err)
	}
	return nil
}

// chown makes the account the owner of path.
func (a *account) chown(path string) error {
	if a == nil {
		return nil
	}
	return os.Lchown(path, int(a.uid), int(a.gid))
}

// runAs makes cmd run as the account. It gets its own session, so that Ctrl-C does not reach it, and a minimal
// environment, because any process of that account can read it.
func runAs(cmd *exec.Cmd, a *account) {
	cmd.Env = serverEnv()
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if a != nil {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: a.uid, Gid: a.gid}
	}
}
