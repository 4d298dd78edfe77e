package product

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/coppicehq/coppice/tree"
)

// Imports inserts a tree from a file, and repeats the command as cron would. All of its trees share one ledger.
func (s features) Imports() feature {
	var args []string
	var latest *job
	pending := s.chance(0.5) // a command costs as much as many other actions
	run := func(*job) bool {
		var got struct{ ID tree.ID }
		if out := s.command(args...); out.code == 0 {
			s.check(nil, json.Unmarshal([]byte(out.stdout), &got))
		} else if latest == nil || out.code != 1 {
			s.violatef("the import fails")
		}
		if got.ID != 0 && s.job(got.ID) == nil {
			s.observe()
			s.enterImport(s.job(got.ID), latest)
			latest = s.job(got.ID)
		}
		return true
	}
	ended := func(j *job) bool { return j == latest && !j.live() }
	askedAt := map[tree.State]bool{} // the command is repeated once for each state of the root
	return feature{
		recovery: true,
		actions: []action{
			{"import", 2, func() bool {
				if !pending {
					return false
				}
				args, pending = s.newImport(), false
				return run(nil)
			}},
			{"import again", 8, s.onAny(func(j *job) bool { return ended(j) && !askedAt[j.state] }, func(j *job) bool {
				askedAt[j.state] = true
				return run(j)
			})},
		},
	}
}

// newImport writes a file of payments, and returns the command that imports it.
func (s *scenario) newImport() []string {
	root, file, rows := s.newTask(nil), filepath.Join(s.t.TempDir(), "rows.csv"), "name,revision,seed\n"
	root.setPolicy(policy{onDead: oneOf(s, tree.Wait, tree.Fail, tree.Fail, tree.Proceed)})
	root.fields["on_missing"] = oneOf(s, tree.MissingProceed, tree.MissingCancel)
	for range 2 {
		row := s.newTask(root)
		row.pays, root.children = true, append(root.children, row)
		rows += fmt.Sprintf("%s,%s,%d\n", row.name, firstRevision, s.seed) // Coppice remembers the rows of earlier scenarios
	}
	s.check(nil, os.WriteFile(file, []byte(rows), 0o600))
	return []string{
		"tree", "insert", "--json", "--each", file, "--key", "name", "--kind", taskKind, "--parent-kind", taskKind, "--parent-tag", root.name,
		"--parent-args", fmt.Sprintf(`{"revision":%q}`, firstRevision),
		"--on-dead", string(root.policy.onDead), "--on-missing", fmt.Sprint(root.fields["on_missing"]),
	}
}

// enterImport adds a tree to the ledger of the earlier import, if there was one. Cancelling an import is the documented way to
// have the command start over, and so a decision to repeat its payments.
func (s *scenario) enterImport(root, earlier *job) {
	if earlier == nil {
		return
	}
	l := earlier.ledger
	if earlier.cancelled && earlier == l.latest() {
		l.allowAll(root)
	}
	l.trees = append(l.trees, root)
	for _, j := range root.branch() {
		j.ledger = l
	}
	s.banDismissed(root, earlier)
}
