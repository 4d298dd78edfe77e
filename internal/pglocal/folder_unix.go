//go:build unix

package pglocal

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// checkOwner rejects a folder that is a symlink or belongs to another account, which could redirect our writes.
func checkOwner(path string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return fmt.Errorf("pglocal: stat the database's folder: %w", err)
	}
	if !info.IsDir() {
		return fmt.Errorf("pglocal: %s exists and is not a folder", path)
	}
	if owner := ownerOf(info); owner != os.Geteuid() {
		return fmt.Errorf("pglocal: %s belongs to %s and this program runs as %s: set %s to a folder of your own",
			path, accountName(owner), accountName(os.Geteuid()), CacheDirEnv)
	}
	return nil
}

// checkBase rejects a base folder if another account could replace root's files or the downloaded programs in it or
// through one of its ancestors. Missing folders are safe. Only root is checked, since other users risk only their own
// files.
func checkBase(base string) error {
	if !runningAsRoot() {
		return nil
	}
	for folder := base; ; folder = filepath.Dir(folder) {
		resolved, err := filepath.EvalSymlinks(folder)
		if errors.Is(err, os.ErrNotExist) && folder != filepath.Dir(folder) {
			continue
		}
		if err != nil {
			return fmt.Errorf("pglocal: stat the folder for databases: %w", err)
		}
		folder = resolved
		info, err := os.Stat(folder)
		if err != nil {
			return fmt.Errorf("pglocal: stat the folder for databases: %w", err)
		}
		if owner := ownerOf(info); owner != 0 {
			return fmt.Errorf("pglocal: %s belongs to %s: root requires a database folder that it owns", folder, accountName(owner))
		}
		if info.Mode().Perm()&0o022 != 0 && info.Mode()&os.ModeSticky == 0 {
			return fmt.Errorf("pglocal: %s is writable by other users: root requires a database folder that only it can write to", folder)
		}
		if folder == filepath.Dir(folder) {
			return nil
		}
	}
}

// readNoFollow reads a file without following a symlink. Under root the data folder belongs to another account, which
// could otherwise expose root's files.
func readNoFollow(path string) ([]byte, error) {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	return io.ReadAll(file)
}

func ownerOf(info os.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }

func accountName(uid int) string {
	if u, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		return u.Username
	}
	return "account " + strconv.Itoa(uid)
}

// userBase returns the base folder of a user other than root. It is in the user's cache folder or, if that is unknown or
// cannot be created, as in many containers, in the temporary folder.
func userBase() (string, error) {
	if cache, err := os.UserCacheDir(); err == nil {
		if base := filepath.Join(cache, "coppice"); existsOrCreatable(base) {
			return base, nil
		}
	}
	base, err := filepath.Abs(filepath.Join(os.TempDir(), "coppice-"+strconv.Itoa(os.Geteuid())))
	if err == nil {
		err = os.Mkdir(base, 0o700) // now, so that another user cannot create it after the checks
	}
	if err != nil && !errors.Is(err, os.ErrExist) {
		//nolint:errorlint // callers add the same hint to a path error
		return "", fmt.Errorf("pglocal: no writable cache or temporary folder (%v): set %s", err, CacheDirEnv)
	}
	if info, err := os.Lstat(base); err != nil || !info.IsDir() || ownerOf(info) != os.Geteuid() || info.Mode().Perm()&0o022 != 0 {
		return "", fmt.Errorf("pglocal: %s is not a private folder of this user: set %s to a folder of your own", base, CacheDirEnv)
	}
	return base, nil
}

func existsOrCreatable(path string) bool {
	for folder := path; ; folder = filepath.Dir(folder) {
		info, err := os.Stat(folder)
		if errors.Is(err, os.ErrNotExist) && folder != filepath.Dir(folder) {
			continue
		}
		return err == nil && (folder == path || info.IsDir() && unix.Access(folder, unix.W_OK|unix.X_OK) == nil)
	}
}
