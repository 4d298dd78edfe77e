package store

// nanos returns SQL that converts an interval to a time.Duration, clamped to its range of 292 years, since a job may be
// due in the year 9999. Times are subtracted in the database because Go's clock may differ.
func nanos(interval string) string {
	seconds := "extract(epoch FROM " + interval + ")" // least and greatest would not preserve NULL
	return "(CASE WHEN abs(" + seconds + ") < 9223372036 THEN " + seconds + " * 1000000000 ELSE sign(" + seconds + ") * 9223372036000000000 END)::bigint"
}
