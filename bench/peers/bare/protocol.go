package main

// claiming is the name of the variant whose claims commit.
const claiming = "bare-claims"

// protocol holds the statements that differ between the variants.
type protocol struct {
	loops      int
	moreTables string
	claimSQL   string   // returns up to $1 rows that are ready
	afterClaim []string // run before the handlers
	endSQL     string   // the tasks $1 have completed
	deadSQL    string   // the tasks $1 have died: all of a batch, or none
	restoreSQL string
	busySQL    string
}

// inPlace holds row locks while the handlers run. A dead row has -1 in pending.
func inPlace() protocol {
	return protocol{
		loops:      1,
		claimSQL:   `SELECT id, parent, args FROM task WHERE pending = 0 ORDER BY id LIMIT $1 FOR UPDATE SKIP LOCKED`,
		endSQL:     `DELETE FROM task WHERE id = ANY ($1)`,
		deadSQL:    `UPDATE task SET pending = -1 WHERE id = ANY ($1)`,
		restoreSQL: `UPDATE task SET pending = 0 WHERE pending = -1`,
		busySQL:    `SELECT EXISTS (SELECT FROM task WHERE pending >= 0)`,
	}
}

// withClaims writes the rows that Coppice writes, but narrow ones, and with only a primary key on the history and on the
// dead rows. A claimed row has -1 in pending. Like Coppice, it keeps two processors busy, and its claims do not wait for
// the disk.
func withClaims() protocol {
	return protocol{
		loops: 2,
		moreTables: `CREATE TABLE history (LIKE task, PRIMARY KEY (id));
			CREATE TABLE dead (LIKE task, PRIMARY KEY (id));`,
		claimSQL: `UPDATE task SET pending = -1
			WHERE ctid = ANY (ARRAY(SELECT ctid FROM task WHERE pending = 0 ORDER BY id LIMIT $1 FOR UPDATE SKIP LOCKED))
			RETURNING id, parent, args`,
		afterClaim: []string{`SET LOCAL synchronous_commit = off`, `COMMIT`, `BEGIN`},
		endSQL:     `WITH gone AS (DELETE FROM task WHERE id = ANY ($1) RETURNING *) INSERT INTO history SELECT * FROM gone`,
		deadSQL:    `WITH gone AS (DELETE FROM task WHERE id = ANY ($1) RETURNING *) INSERT INTO dead SELECT * FROM gone`,
		restoreSQL: `WITH back AS (DELETE FROM dead RETURNING *) INSERT INTO task SELECT id, parent, 0, args FROM back`,
		busySQL:    `SELECT EXISTS (SELECT FROM task)`,
	}
}
