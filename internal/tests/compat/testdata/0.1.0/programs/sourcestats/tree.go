package sourcestats

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// FileArgs is the job of one file.
type FileArgs struct {
	Root string `json:"root"` // absolute
	Path string `json:"path"` // from the root, with slashes
}

// Kind names the jobs of files.
func (FileArgs) Kind() string { return "sourcestats.file" }

// FolderArgs is the finalizer of one folder. It needs no root, since it reads nothing but the results of its
// children.
type FolderArgs struct {
	Path string `json:"path"` // from the root, with slashes; "." for the root
}

// Kind names the finalizers of folders.
func (FolderArgs) Kind() string { return "sourcestats.folder" }

// Counts says how large a tree is.
type Counts struct {
	Files   int // leaves
	Folders int // finalizers, the root included
}

// Tree describes the folder at root as a tree of jobs, limited to so many files as in [Walk]. Children stand in
// the order of their names and have their name as their key, which is how a finalizer knows them. The options are
// those of every job.
func Tree(root string, files int, options ...tree.Option) (*tree.Node, Counts, error) {
	p, err := plant(root, files, options...)
	if err != nil {
		return nil, Counts{}, err
	}
	return p.folders[0].node, p.counts, nil
}

// plant makes the nodes.
func plant(root string, files int, options ...tree.Option) (*planter, error) {
	root, err := absolute(root)
	if err != nil {
		return nil, err
	}
	p := &planter{root: root, left: newQuota(files), options: options}
	_, err = p.folder(".", tree.Meta(metaPath, root), tree.Meta(metaFiles, strconv.Itoa(max(files, 0))))
	return p, err
}

// What a root's metadata says of where the tree came from, for [Resume].
const (
	metaPath   = "path"
	metaFiles  = "files"
	metaOutage = "outage" // the folder whose disk was away; none: there was no outage
)

// origin returns the folder and the limit that a tree was made with, and the folder whose disk was away. It
// fails for a job that [Tree] did not make.
func origin(root *store.JobRow) (path string, files int, away string, err error) {
	var meta map[string]string
	_ = json.Unmarshal(root.Meta, &meta) // other people's jobs may have anything there
	files, err = strconv.Atoi(meta[metaFiles])
	if root.Kind != (FolderArgs{}).Kind() || root.ParentID != 0 || meta[metaPath] == "" || err != nil {
		return "", 0, "", fmt.Errorf("job %d is not the root of a tree that counts a folder", root.ID)
	}
	return meta[metaPath], files, meta[metaOutage], nil
}

type planter struct {
	root    string
	left    quota
	options []tree.Option
	counts  Counts
	folders []*planted // each before those below it
}

// planted is a folder of the tree.
type planted struct {
	path   string // as in FolderArgs
	node   *tree.Node
	before int  // files of the tree that come before its own
	files  int  // below it
	leaf   bool // no folders are below it
}

func (p *planter) folder(path string, own ...tree.Option) (*tree.Node, error) {
	entries, err := list(filepath.Join(p.root, path))
	if err != nil {
		return nil, err
	}
	p.counts.Folders++
	// An Add of nothing makes an empty folder a finalizer too.
	node := tree.New(FolderArgs{Path: filepath.ToSlash(path)}, p.with(own...)...).Add()
	here := &planted{path: filepath.ToSlash(path), node: node, before: p.counts.Files, leaf: true}
	p.folders = append(p.folders, here)
	for _, e := range entries {
		if p.left.spent() {
			break
		}
		below, key := filepath.Join(path, e.Name()), tree.Key(e.Name())
		if e.IsDir() {
			here.leaf = false
			child, err := p.folder(below, key)
			if err != nil {
				return nil, err
			}
			node.Add(child)
			continue
		}
		p.left.take()
		p.counts.Files++
		node.Add(tree.New(FileArgs{Root: p.root, Path: filepath.ToSlash(below)}, p.with(key)...))
	}
	here.files = p.counts.Files - here.before
	return node, nil
}

// with adds a job's own options to everybody's.
func (p *planter) with(own ...tree.Option) []tree.Option { return slices.Concat(p.options, own) }
