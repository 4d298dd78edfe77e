package sourcestats

import (
	"errors"
	"strings"
	"sync/atomic"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// ErrAway is why a file cannot be read whose disk is away.
var ErrAway = errors.New("the disk is away")

// disk is where the files are, or not.
type disk struct {
	folder string // that goes away, as in FolderArgs; "": none does
	gone   atomic.Bool
}

// away takes the folder away; "" is none.
func (d *disk) away(folder string) {
	d.folder = folder
	d.gone.Store(folder != "")
}

func (d *disk) back() { d.gone.Store(false) }

// lacks reports whether the file at path, as in FileArgs, cannot be read now.
func (d *disk) lacks(path string) bool { return d.gone.Load() && strings.HasPrefix(path, d.folder+"/") }

// How many files are to be away: enough to see, and so few that nobody waits long.
const (
	leastAway   = 5
	mostAway    = 2_000
	mostOrphans = 20 // that the hasty folder leaves behind
)

// outage chooses the folder that goes away, and answers "" if there is none that would do: of the folders
// directly below the root, whose files are all in the later half, the one with the most files. Jobs run in
// the order of the tree, so it is half-way through when its turn comes.
//
// The smallest folder below it is made hasty: its finalizer does not wait for dead files ([tree.Proceed]),
// so it adds up too little, and leaves orphans behind.
func (p *planter) outage() string {
	var top, hasty *planted
	for _, f := range p.folders[1:] {
		if strings.Contains(f.path, "/") || 2*f.before < p.counts.Files || f.files > mostAway || top != nil && f.files <= top.files {
			continue
		}
		if small := p.smallest(f); small != nil && f.files-small.files >= leastAway {
			top, hasty = f, small
		}
	}
	if top == nil {
		return ""
	}
	root := p.folders[0].node
	*hasty.node = *hasty.node.With(tree.OnDead(tree.Proceed)) // in its place below its parent
	*root = *root.With(tree.Meta(metaOutage, top.path))
	return top.path
}

// smallest returns the folder with the fewest files, 1 to mostOrphans, of those below a folder that have no
// folders below them; nil: there is none.
func (p *planter) smallest(top *planted) (small *planted) {
	for _, f := range p.folders {
		if f.leaf && f.files > 0 && f.files <= mostOrphans && strings.HasPrefix(f.path, top.path+"/") && (small == nil || f.files < small.files) {
			small = f
		}
	}
	return small
}

// DiedAway reports whether a dead job died of ErrAway.
func DiedAway(job *store.JobRow) bool { return strings.HasSuffix(job.Error, ErrAway.Error()) }
