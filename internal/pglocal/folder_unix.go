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

// ownFolder refuses a folder that is a link, or that belongs to another account,
// which could make us write wherever it likes.
func ownFolder(path string) error {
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

// safeBase refuses a base folder in which another account could swap root's files, or
// the programs fetched, for its own. So may none of the folders that it is in. Others
// than root only have their own to lose. What does not exist yet is safe.
func safeBase(base string) error {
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
			return fmt.Errorf("pglocal: %s belongs to %s: root keeps a database only in a folder of its own", folder, accountName(owner))
		}
		if info.Mode().Perm()&0o022 != 0 && info.Mode()&os.ModeSticky == 0 {
			return fmt.Errorf("pglocal: %s is writable by other users: root keeps a database only in a folder that they cannot write to", folder)
		}
		if folder == filepath.Dir(folder) {
			return nil
		}
	}
}

// readPlain reads a file but follows no link. For root the data folder belongs to
// another account, which must not get to see root's files that way.
func readPlain(path string) ([]byte, error) {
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
		err = os.Mkdir(base, 0o700) // now, so that nobody else can create it after the checks
	}
	if err != nil && !errors.Is(err, os.ErrExist) {
		return "", fmt.Errorf("pglocal: no writable cache or temporary folder (%v): set %s", err, CacheDirEnv) //nolint:errorlint // callers add the same hint to a path error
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
