// Package sourcestats counts a folder of source code as a tree of jobs: a job for every file, a finalizer
// for every folder, and at the root a report of the whole. By default its command counts the source
// of the Go toolchain, about 11,500 files in 1,300 folders, or generated files if Go is not installed.
//
// [Tree] describes the work as nodes of package tree, and [Run] executes it with two handlers:
// [Measure] reads one file, and a folder adds up its children with a [Rollup]. [Walk] computes the same
// [FolderStats] by a plain recursion that shares nothing with the roll-up but the reading of files,
// and [Verify] compares the two. A job that was counted twice, omitted or added in the wrong
// order shows as a difference.
//
// # An outage
//
// With RunConfig.Outage the files of one folder cannot be read, as if their disk were offline. Their
// jobs die, the folders above them wait, and RunConfig.Mend must restore them. "coppice demo" does that as
// an operator would. The totals are the same as without the outage.
//
// # What is counted
//
// Only regular files and folders are examined. Symbolic links are not followed, and neither they nor
// sockets, pipes and devices count as files. Folders are read in the order of their names, files and
// folders together, and a limit of N files means the first N in that order, depth first. An entry
// that cannot be read, or whose name is not UTF-8, causes an error that names its path.
package sourcestats
