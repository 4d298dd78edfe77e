package democmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/jedib0t/go-pretty/v6/list"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/jobcmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/examples/sourcestats"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// proseWidth is the longest line of the demo's explanations.
const proseWidth = 80

// out returns the writer for the demo's narration.
func (d *demo) out() io.Writer {
	if d.app.Flags.JSON {
		return io.Discard
	}
	return d.app.Out
}

// narrate prints a paragraph, wrapped to the terminal.
func (d *demo) narrate(format string, args ...any) {
	width := min(proseWidth, cmp.Or(d.app.Width(), proseWidth))
	text, column := "\n", 0
	for word := range strings.FieldsSeq(human.Sanitize(fmt.Sprintf(format, args...))) {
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

// showCommand prints the command that is equivalent to the demo's next step. It is never wrapped, so that it can be
// copied.
func (d *demo) showCommand(args ...string) {
	fmt.Fprintf(d.out(), "\n$ %s\n", d.app.Paint(term.Blue, d.app.Invocation.Command(args...)))
}

// introduce explains the tree that was just inserted and draws its top.
func (d *demo) introduce(ctx context.Context, counts sourcestats.Counts) error {
	if d.app.Flags.JSON {
		return nil
	}
	what, name := d.path, human.OneLine(strings.TrimSuffix(filepath.Base(d.path), "/"), 40)
	if d.generated != "" {
		what, name = "a temporary folder of generated sample files", "."
	}
	d.narrate("This demo counts the lines in %s as one tree of jobs. Each file is a job. Each folder is a finalizer: "+
		"a job that waits for its children and then adds up their results.", what)
	l := term.NewTree()
	if err := d.outline(ctx, l, d.root, 2); err != nil {
		return err
	}
	lines := []string{"", fmt.Sprintf("%s/  finalizer: totals of %s", name, human.Plural(counts.Files, "file"))}
	if l.Length() > 0 {
		lines = append(lines, strings.Split(l.Render(), "\n")...)
	}
	if d.app.ErrTerminal {
		lines = append(lines, "") // above the progress bar
	}
	return d.app.WriteLines(lines)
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
		name, isFolder := human.OneLine(child.ChildKey, 40), child.Kind == sourcestats.FolderArgs{}.Kind()
		switch {
		case !isFolder && files > 0:
			files--
			l.AppendItem(name + "  job")
		case isFolder && folders > 0:
			folders--
			total := jobcmd.TotalChildren(view.NewCounters(child.Counters))
			l.AppendItem(fmt.Sprintf("%s/  finalizer with %s", name, human.Inflect(total, "child", "children")))
			if depth > 1 && total > 0 {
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
		l.AppendItem("… " + human.Count(hidden) + " more")
	}
	return nil
}

// showTree draws the tree as "tree show" does, without its hints, which would distract from the demo's own commands.
func (d *demo) showTree(ctx context.Context) error {
	const depth, children = 2, 2
	d.showCommand("tree", "show", d.root.String(), "--depth", strconv.Itoa(depth), "--children", strconv.Itoa(children))
	detail, err := view.ReadTree(ctx, d.store, d.root, depth, children)
	if err != nil {
		return err
	}
	return d.app.WriteLines(jobcmd.TreeDrawer{App: d.app}.Draw(detail))
}

// suggest writes commands to run next, one per line.
func (d *demo) suggest(w io.Writer, heading string, commands ...[]string) {
	fmt.Fprintln(w, heading)
	for _, args := range commands {
		fmt.Fprintln(w, "  "+d.app.Invocation.Command(args...))
	}
	if d.app.Invocation.Note != "" {
		fmt.Fprintln(w, d.app.Invocation.Note)
	}
}

func resumeArgs(root tree.ID) []string { return []string{"demo", "--resume", root.String()} }
