// Command table writes what the chaos tests print into the table of docs/reliability.md, a row for each
// fault: "make reliability" runs it.
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"
)

// injury is a line that a test printed. The tests have the same struct, with comments.
type injury struct {
	Fault  string
	Times  int
	Jobs   int
	Again  int
	Median float64
	Most   float64
	Server string
	Test   string
}

func main() { // in the folder of the repository, with what the tests printed as its input
	if err := update("docs/reliability.md", os.Stdin); err != nil {
		fmt.Fprintln(os.Stderr, "table:", err)
		os.Exit(1)
	}
}

func update(page string, printed io.Reader) error {
	found, err := read(printed)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(page) //nolint:gosec // a test names another
	if err != nil {
		return err
	}
	now, err := rewrite(string(text), found, fmt.Sprintf("%s on %d cores", time.Now().Format(time.DateOnly), runtime.NumCPU()))
	if err != nil {
		return err
	}
	return os.WriteFile(page, []byte(now), 0o644) //nolint:gosec // a page of the repository
}

// read finds the lines of the tests among all that go test prints.
func read(printed io.Reader) (found []injury, err error) {
	lines := bufio.NewScanner(printed)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		line := strings.TrimSpace(lines.Text())
		if strings.HasPrefix(line, "--- FAIL") {
			return nil, errors.New("a test failed: " + line)
		}
		if raw, ok := strings.CutPrefix(line, "chaos: "); ok {
			var i injury
			if err := json.Unmarshal([]byte(raw), &i); err != nil {
				return nil, fmt.Errorf("read %q: %w", line, err)
			}
			found = append(found, i)
		}
	}
	if len(found) == 0 {
		return nil, errors.New("no test has printed a row")
	}
	return found, lines.Err()
}

// runLine begins the sentence that says when and where the figures were taken.
const runLine = "One run of each test, "

// rewrite replaces the rows of the table, which keep their order and their first cells. Every fault must
// have a row, and every row a fault.
func rewrite(page string, found []injury, when string) (string, error) {
	lines := strings.Split(page, "\n")
	begin := slices.IndexFunc(lines, func(l string) bool { return strings.HasPrefix(l, "| --- ") })
	if begin < 0 {
		return "", errors.New("the page has no table")
	}
	left := slices.Clone(found)
	for n := begin + 1; strings.HasPrefix(lines[n], "| "); n++ {
		name, _, _ := strings.Cut(strings.TrimPrefix(lines[n], "| "), " | ")
		i := slices.IndexFunc(left, func(i injury) bool { return i.Fault == name })
		if i < 0 {
			return "", fmt.Errorf("no test has printed the row %q", name)
		}
		lines[n] = left[i].row()
		left = slices.Delete(left, i, i+1)
	}
	if len(left) > 0 {
		return "", fmt.Errorf("the table has no row %q", left[0].Fault)
	}
	for n, l := range lines {
		if strings.HasPrefix(l, runLine) {
			version, _, _ := strings.Cut(found[0].Server, " ")
			_, rest, _ := strings.Cut(l, ". ")
			lines[n] = strings.TrimSpace(fmt.Sprintf("%s%s, with PostgreSQL %s. %s", runLine, when, version, rest))
		}
	}
	return strings.Join(lines, "\n"), nil
}

func (i injury) row() string {
	goesOn := "it never stopped"
	if i.Most > 0 {
		goesOn = fmt.Sprintf("%.1f", i.Median)
		if i.Times > 1 {
			goesOn += fmt.Sprintf(", %.1f at most", i.Most)
		}
	}
	return fmt.Sprintf("| %s | %s | %s | %s | %s | `make chaos RUN=%s` |", i.Fault, count(i.Times), count(i.Jobs), count(i.Again), goesOn, i.Test)
}

// count writes a number in groups of three digits.
func count(n int) string {
	if n < 1_000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", count(n/1_000), n%1_000)
}
