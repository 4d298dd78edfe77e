package pglocal

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// folder is the path of a cluster folder; the package comment says what is in it.
type folder string

func clusterFolder(base string, major int, unsafe bool) folder {
	name := "pg" + strconv.Itoa(major)
	if unsafe {
		name += "-unsafe"
	}
	return folder(filepath.Join(base, name))
}

func (f folder) at(name string) string { return filepath.Join(string(f), name) }

func (f folder) data() string     { return f.at("data") }
func (f folder) run() string      { return f.at("run") }
func (f folder) users() string    { return f.at("users") }
func (f folder) lock() string     { return f.at("lock") }
func (f folder) keep() string     { return f.at("keep") }
func (f folder) password() string { return f.at("password") }
func (f folder) config() string   { return f.at("postgresql.conf") }
func (f folder) hba() string      { return f.at("pg_hba.conf") }
func (f folder) log() string      { return f.at("server.log") }

// major returns the version that created the cluster, or 0 if there is no cluster.
func (f folder) major() int {
	text, err := os.ReadFile(filepath.Join(f.data(), "PG_VERSION"))
	if err != nil {
		return 0
	}
	major, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return 0
	}
	return major
}

// kept reports whether the server should outlive the programs that use it.
func (f folder) kept() bool {
	_, err := os.Stat(f.keep())
	return err == nil
}

// prepare creates the base folder and the cluster folder, and rejects folders that another account could tamper with.
func (f folder) prepare() error {
	base := filepath.Dir(string(f))
	if err := makeFolders(base); err != nil {
		return fmt.Errorf("pglocal: create the folder for databases: %w", err)
	}
	// Check again, now that the folder exists.
	if err := checkBase(base); err != nil {
		return err
	}
	for _, dir := range []struct {
		path string
		mode os.FileMode
	}{
		{string(f), folderMode()},
		{f.users(), 0o700},
	} {
		if err := os.Mkdir(dir.path, dir.mode); err != nil && !os.IsExist(err) {
			return fmt.Errorf("pglocal: create the database's folder: %w", err)
		}
		if err := checkOwner(dir.path); err != nil {
			return err
		}
		// The umask applies to Mkdir, and an existing folder keeps its mode.
		if err := os.Chmod(dir.path, dir.mode); err != nil {
			return fmt.Errorf("pglocal: restrict access to the database's folder: %w", err)
		}
	}
	return nil
}

// folderMode is the mode of a cluster folder. Root's must be accessible to the server's account; the private files in
// it have their own modes.
func folderMode() os.FileMode {
	if runningAsRoot() {
		return 0o755
	}
	return 0o700
}

// makeFolders creates a folder and its missing parents. Root's are readable whatever the umask, because its server runs
// as another account.
func makeFolders(path string) error {
	var missing []string
	for folder := path; runningAsRoot() && folder != filepath.Dir(folder); folder = filepath.Dir(folder) {
		if _, err := os.Lstat(folder); os.IsNotExist(err) {
			missing = append(missing, folder)
		}
	}
	if err := os.MkdirAll(path, 0o755); err != nil {
		return err
	}
	for _, folder := range missing {
		if err := os.Chmod(folder, 0o755); err != nil {
			return err
		}
	}
	return nil
}
