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

// Counts is the size of a tree.
type Counts struct {
	Files   int // leaves
	Folders int // finalizers, the root included
}

// Tree describes the folder at root as a tree of jobs, with files as the limit, as in [Walk]. Children are
// sorted by name and have their name as their key, by which a finalizer identifies them. The options apply to
// every job.
func Tree(root string, files int, options ...tree.Option) (*tree.Node, Counts, error) {
	b, err := build(root, files, options...)
	if err != nil {
		return nil, Counts{}, err
	}
	return b.folders[0].node, b.counts, nil
}

// build creates the nodes.
func build(root string, files int, options ...tree.Option) (*builder, error) {
	root, err := absolute(root)
	if err != nil {
		return nil, err
	}
	b := &builder{root: root, left: newQuota(files), options: options}
	_, err = b.folder(".", tree.Meta(metaPath, root), tree.Meta(metaFiles, strconv.Itoa(max(files, 0))))
	return b, err
}

// Metadata keys of a root, which record the tree's origin for [Resume].
const (
	metaPath   = "path"
	metaFiles  = "files"
	metaOutage = "outage" // the folder that was offline; absent without an outage
)

// Origin returns the folder and the limit on files (0: none) of the tree with the given root. It fails for a job that
// is not the root of a [Tree].
func Origin(root *store.JobRow) (path string, files int, err error) {
	path, files, _, err = origin(root)
	return path, files, err
}

// origin returns the folder and the limit that a tree was made with, and the folder that was offline. It
// fails for a job that [Tree] did not make.
func origin(root *store.JobRow) (path string, files int, offline string, err error) {
	var meta map[string]string
	_ = json.Unmarshal(root.Meta, &meta) // other jobs may have any metadata
	files, err = strconv.Atoi(meta[metaFiles])
	if root.Kind != (FolderArgs{}).Kind() || root.ParentID != 0 || meta[metaPath] == "" || err != nil {
		return "", 0, "", fmt.Errorf("job %d is not the root of a tree that counts a folder", root.ID)
	}
	return meta[metaPath], files, meta[metaOutage], nil
}

type builder struct {
	root    string
	left    quota
	options []tree.Option
	counts  Counts
	folders []*folderNode // each before those below it
}

// folderNode is a folder of the tree.
type folderNode struct {
	path   string // as in FolderArgs
	node   *tree.Node
	before int  // files of the tree that come before its own
	files  int  // below it
	leaf   bool // no folders are below it
}

func (b *builder) folder(path string, own ...tree.Option) (*tree.Node, error) {
	entries, err := list(filepath.Join(b.root, path))
	if err != nil {
		return nil, err
	}
	b.counts.Folders++
	// An Add of nothing makes an empty folder a finalizer too.
	node := tree.New(FolderArgs{Path: filepath.ToSlash(path)}, b.with(own...)...).Add()
	here := &folderNode{path: filepath.ToSlash(path), node: node, before: b.counts.Files, leaf: true}
	b.folders = append(b.folders, here)
	for _, e := range entries {
		if b.left.spent() {
			break
		}
		below, key := filepath.Join(path, e.Name()), tree.Key(e.Name())
		if e.IsDir() {
			here.leaf = false
			child, err := b.folder(below, key)
			if err != nil {
				return nil, err
			}
			node.Add(child)
			continue
		}
		b.left.take()
		b.counts.Files++
		node.Add(tree.New(FileArgs{Root: b.root, Path: filepath.ToSlash(below)}, b.with(key)...))
	}
	here.files = b.counts.Files - here.before
	return node, nil
}

// with adds a job's own options to the common ones.
func (b *builder) with(own ...tree.Option) []tree.Option { return slices.Concat(b.options, own) }
