package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/jedib0t/go-pretty/v6/list"

	"github.com/coppicehq/coppice/examples/sourcestats"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// proseWidth is the longest line of the demo's explanations.
const proseWidth = 80

// out is where the demo explains itself.
func (d *demo) out() io.Writer {
	if d.asJSON {
		return io.Discard
	}
	return d.app.Out
}

// say writes a paragraph.
func (d *demo) say(format string, args ...any) {
	width := min(proseWidth, cmp.Or(d.app.width(), proseWidth))
	text, column := "\n", 0
	for word := range strings.FieldsSeq(harmless(fmt.Sprintf(format, args...))) {
		switch {
		case column == 0:
		case column+1+len(word) > width:
			text, column = text+"\n", 0
		default:
			text, column = text+" ", column+1
		}
		text, column = text+word, column+len(word)
	}
	fmt.Fprintln(d.out(), text)
}

// step shows the command that does what the demo does next. It is never wrapped, so that it can be copied.
func (d *demo) step(args ...string) {
	fmt.Fprintf(d.out(), "\n$ %s\n", d.app.paint(d.app.OutTerminal, blue, d.invocation.command(args...)))
}

// writeLines writes lines that are cut to the width of the terminal.
func (d *demo) writeLines(lines []string) {
	for _, line := range lines {
		if width := d.app.width(); width > 0 {
			line = snip(line, width)
		}
		fmt.Fprintln(d.out(), line)
	}
}

// introduce explains the tree that was just inserted and draws its top.
func (d *demo) introduce(ctx context.Context, counts sourcestats.Counts) error {
	if d.asJSON {
		return nil
	}
	what, name := d.path, oneLine(strings.TrimSuffix(filepath.Base(d.path), "/"), 40)
	if d.generated != "" {
		what, name = "a temporary folder of generated sample files", "."
	}
	d.say("This demo counts the lines in %s as one tree of jobs. Each file is a job. Each folder is a finalizer: "+
		"a job that waits for its children and then adds up their results.", what)
	l := list.NewWriter()
	l.SetStyle(twigs())
	if err := d.outline(ctx, l, d.root, 2); err != nil {
		return err
	}
	lines := []string{"", fmt.Sprintf("%s/  finalizer: totals of %s", name, plural(counts.Files, "file", "files"))}
	if l.Length() > 0 {
		lines = append(lines, strings.Split(l.Render(), "\n")...)
	}
	if d.app.ErrTerminal {
		lines = append(lines, "") // above the progress bar
	}
	d.writeLines(lines)
	return nil
}

// outline lists the first folders and the first file below a job, to the given depth. Unlike "tree show", it leaves
// out the states, which change too quickly to mean anything here.
func (d *demo) outline(ctx context.Context, l list.Writer, parent tree.ID, depth int) error {
	children, next, err := d.store.Children(ctx, d.root, parent, 0, store.MaxPage)
	if err != nil {
		return err
	}
	folders, files, hidden := depth, 1, 0
	for _, child := range children {
		name, isFolder := oneLine(child.ChildKey, 40), child.Kind == sourcestats.FolderArgs{}.Kind()
		switch {
		case !isFolder && files > 0:
			files--
			l.AppendItem(name + "  job")
		case isFolder && folders > 0:
			folders--
			l.AppendItem(fmt.Sprintf("%s/  finalizer with %s", name, plural(totalOf(child.Counters), "child", "children")))
			if depth > 1 && totalOf(child.Counters) > 0 {
				l.Indent()
				if err := d.outline(ctx, l, child.ID, depth-1); err != nil {
					return err
				}
				l.UnIndent()
			}
		default:
			hidden++
		}
	}
	switch {
	case next != 0:
		l.AppendItem("… many more")
	case hidden > 0:
		l.AppendItem("… " + count(hidden) + " more")
	}
	return nil
}

// treeHint matches the command that "tree show" suggests after the children that it leaves out.
var treeHint = regexp.MustCompile(` \(coppice tree show [^)]*\)|: coppice (tree show|dlq list) [-\w ]*`)

// showTree draws the tree as "tree show" does, without the hints: they would assume that coppice is installed.
func (d *demo) showTree(ctx context.Context) error {
	v := viewport{depth: 2, children: 2}
	d.step("tree", "show", d.root.String(), "--depth", strconv.Itoa(v.depth), "--children", strconv.Itoa(v.children))
	p, err := takePicture(ctx, d.store, d.root, v)
	if err != nil {
		return err
	}
	unlimited := *d.app
	unlimited.Size = nil
	lines := unlimited.lines(p)
	for i, line := range lines {
		lines[i] = treeHint.ReplaceAllString(line, "")
	}
	d.writeLines(lines)
	return nil
}

// suggest writes commands to run next, one a line.
func (d *demo) suggest(w io.Writer, heading string, commands ...[]string) {
	fmt.Fprintln(w, heading)
	for _, args := range commands {
		fmt.Fprintln(w, "  "+d.invocation.command(args...))
	}
	if d.invocation.note != "" {
		fmt.Fprintln(w, d.invocation.note)
	}
}

func resumeArgs(root tree.ID) []string { return []string{"demo", "--resume", root.String()} }
