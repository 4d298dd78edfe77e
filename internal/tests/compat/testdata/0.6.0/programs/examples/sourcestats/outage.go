package sourcestats

import (
	"errors"
	"strings"
	"sync/atomic"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// ErrAway is the error for a file whose disk is offline.
var ErrAway = errors.New("the disk is away")

// disk simulates a disk that can go offline.
type disk struct {
	folder  string // the affected folder, as in FolderArgs; "": none
	offline atomic.Bool
}

// takeOffline makes the folder unreadable, unless it is "".
func (d *disk) takeOffline(folder string) {
	d.folder = folder
	d.offline.Store(folder != "")
}

func (d *disk) bringOnline() { d.offline.Store(false) }

// unreadable reports whether the file at path, as in FileArgs, cannot be read now.
func (d *disk) unreadable(path string) bool {
	return d.offline.Load() && strings.HasPrefix(path, d.folder+"/")
}

// The number of files in an outage: enough to be visible, and few enough to recover quickly.
const (
	minOffline = 5
	maxOffline = 2_000
	maxOrphans = 20 // left by the folder that does not wait
)

// outage chooses the folder that goes offline, or returns "" if none is suitable. It is the largest top-level
// folder whose files are all in the second half of the tree. Jobs run in tree order, so the outage begins
// after half of the work is done.
//
// The finalizer of the smallest folder below it does not wait for dead files ([tree.Proceed]), so its totals
// are too low, and it leaves orphans.
func (b *builder) outage() string {
	var top, proceeding *folderNode
	for _, f := range b.folders[1:] {
		if strings.Contains(f.path, "/") || 2*f.before < b.counts.Files || f.files > maxOffline || top != nil && f.files <= top.files {
			continue
		}
		if small := b.smallest(f); small != nil && f.files-small.files >= minOffline {
			top, proceeding = f, small
		}
	}
	if top == nil {
		return ""
	}
	root := b.folders[0].node
	*proceeding.node = *proceeding.node.With(tree.OnDead(tree.Proceed)) // in place, because its parent points to it
	*root = *root.With(tree.Meta(metaOutage, top.path))
	return top.path
}

// smallest returns the folder with the fewest files, 1 to maxOrphans, among those below top that have no
// subfolders, or nil if there is none.
func (b *builder) smallest(top *folderNode) (small *folderNode) {
	for _, f := range b.folders {
		if f.leaf && f.files > 0 && f.files <= maxOrphans && strings.HasPrefix(f.path, top.path+"/") &&
			(small == nil || f.files < small.files) {
			small = f
		}
	}
	return small
}

// DiedAway reports whether a job died with [ErrAway].
func DiedAway(job *store.JobRow) bool { return strings.HasSuffix(job.Error, ErrAway.Error()) }
