package pglocal_test

import "golang.org/x/sys/unix"

// tmpfsOr returns a folder in memory if it has 4 GiB free, and fallback otherwise.
func tmpfsOr(fallback string) string {
	const shm, minFree = "/dev/shm", 4 << 30
	var fs unix.Statfs_t
	if unix.Statfs(shm, &fs) != nil || fs.Type != unix.TMPFS_MAGIC || fs.Bavail*uint64(fs.Bsize) < minFree {
		return fallback
	}
	return shm
}
