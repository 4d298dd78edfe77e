package jobsql

// AppendStep returns the expression for a row's steps plus one completed step. It appends as text, because json has no
// concatenation operator.
func AppendStep(row, name, result string) string {
	one := `json_build_object(` + name + `::text, ` + result + `::text::json)`
	return `CASE WHEN ` + row + `.steps IS NULL THEN ` + one + `
		ELSE (left(` + row + `.steps::text, -1) || ', ' || right(` + one + `::text, -1))::json END`
}

// MaxRate is the highest rate of a limit or a bulk operation, per second.
const MaxRate = 1_000_000

// UpdateChunk bounds the rows per transaction of an operation on many jobs.
const UpdateChunk = 5_000

const (
	// TimeToSeal is the time that an open job was given to be sealed, from its insert, latest attempt or restore.
	TimeToSeal = `greatest(seal_by - greatest(created_at, age_from, started_at), interval '1 minute')`
	// ExtendedSealBy is the seal deadline of an open job that is released now. It is capped because TimeToSeal includes
	// earlier extensions.
	ExtendedSealBy = `greatest(seal_by, now() + least(` + TimeToSeal + `, interval '1 day'))`
)
