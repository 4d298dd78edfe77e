package pglocal

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

// CacheDirEnv names the environment variable that overrides the base folder.
const CacheDirEnv = "COPPICE_CACHE_DIR"

// MajorEnv names the environment variable with the default major version of PostgreSQL.
const MajorEnv = "COPPICE_POSTGRES"

// The oldest and newest supported major versions of PostgreSQL.
const (
	oldestMajor = 14
	newestMajor = 18
)

// defaultStartTimeout covers the replay of the largest log that max_wal_size allows
// on a slow disk.
const defaultStartTimeout = 2 * time.Minute

// Options selects a cluster and configures its server. The zero value is the durable cluster in the user's cache
// folder.
type Options struct {
	// Folder is the base folder, which holds one folder for each cluster. Empty means
	// $COPPICE_CACHE_DIR, or else the user's cache folder (for root, a folder in
	// /var/cache or /var/tmp that another account can read; without a usable cache folder, a
	// private one in the temporary folder).
	Folder string

	// Major is the major version of PostgreSQL, 14 to 18. Zero means $COPPICE_POSTGRES, or else the version of the
	// newest existing cluster, or else that of the newest binaries found.
	Major int

	// Unsafe gives up durability for speed: the data does not survive a crash of the
	// machine. It is for tests, and has a data folder of its own.
	Unsafe bool

	// StartTimeout bounds the wait for the server to accept connections, which
	// includes the replay of its log after a crash. Zero means two minutes.
	StartTimeout time.Duration

	// Force lets Stop and Reset proceed while other programs use the server.
	Force bool

	// NoGoroutine starts no goroutine to wait for a server that this program launches, for tests that look for leaked
	// goroutines. If another program stops that server, its process remains as a zombie until this program ends.
	NoGoroutine bool

	// Previous, if not nil, is a server that this program has used. If the options allow its cluster, its binaries are
	// used without searching for them or trying them out, which takes several processes.
	Previous *Server

	// Progress, if not nil, is called before slow steps such as a download, on the caller's goroutine.
	Progress func(step string)

	paths *searchPaths // nil means defaultSearchPaths
	fetch fetchFunc    // gets binaries that are not installed; nil means from the network
}

// fetchFunc puts the binaries of a major version below folder and returns the
// folder that has them.
type fetchFunc func(ctx context.Context, major int, folder string) (bin string, err error)

func (o Options) progress(format string, args ...any) {
	if o.Progress != nil {
		o.Progress(fmt.Sprintf(format, args...))
	}
}

func (o Options) startTimeout() time.Duration {
	if o.StartTimeout > 0 {
		return o.StartTimeout
	}
	return defaultStartTimeout
}

// version returns the requested major version, or zero if there is none.
func (o Options) version() (int, error) {
	major := o.Major
	if requested := os.Getenv(MajorEnv); major == 0 && requested != "" {
		var err error
		if major, err = strconv.Atoi(requested); err != nil {
			return 0, fmt.Errorf("pglocal: %s is %q: use a major version of PostgreSQL, %d to %d",
				MajorEnv, requested, oldestMajor, newestMajor)
		}
	}
	if major != 0 && (major < oldestMajor || major > newestMajor) {
		return 0, fmt.Errorf("pglocal: PostgreSQL %d is not supported: use %d to %d", major, oldestMajor, newestMajor)
	}
	return major, nil
}

// base returns the absolute path of the base folder, which need not exist.
func (o Options) base() (string, error) {
	for _, folder := range []string{o.Folder, os.Getenv(CacheDirEnv)} {
		if folder != "" {
			return filepath.Abs(folder)
		}
	}
	if runningAsRoot() {
		return rootBase(), nil
	}
	return userBase()
}

// repository returns where binaries are downloaded from.
func (Options) repository() repository { return newRepository(os.Getenv(MirrorEnv)) }

// rootBase returns root's base folder. It is not root's cache folder, because the server's account cannot enter /root.
func rootBase() string {
	if info, err := os.Stat("/var/cache"); err == nil && info.IsDir() {
		return "/var/cache/coppice"
	}
	return "/var/tmp/coppice-0"
}
