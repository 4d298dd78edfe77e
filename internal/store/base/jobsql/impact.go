package jobsql

import "github.com/coppicehq/coppice/tree"

// A job's subject and origin are keys of its meta, which moves with the job. The functions take
// an expression for the column.

// HasSubject is the predicate of the indexes jobs_subject and dead_jobs_subject, whose columns are [Subject] and [Origin].
func HasSubject(meta string) string { return hasMetaKey(meta, tree.MetaSubject) }

// Subject returns a job's subject, which is empty if it has none.
func Subject(meta string) string { return metaValue(meta, tree.MetaSubject) }

// Origin returns a job's origin, which is empty if it has none.
func Origin(meta string) string { return metaValue(meta, tree.MetaOrigin) }

// ShareKeyOf returns the key of a job's [tree.Share], which is empty if it has none.
func ShareKeyOf(meta string) string { return metaValue(meta, tree.MetaShare) }

// ImpactOfOrigin returns the impact of an origin, using origins_pkey.
func ImpactOfOrigin(origin string) string {
	return `coalesce((SELECT mapped.impact FROM {s}.origins mapped WHERE mapped.name = ` + origin + `),
		'` + string(tree.ImpactDegraded) + `')`
}

// Impact returns a job's impact.
func Impact(meta string) string {
	return `CASE WHEN ` + Subject(meta) + ` <> '' OR ` + Origin(meta) + ` <> '' THEN ` + ImpactOfOrigin(Origin(meta)) + `
		ELSE '` + string(tree.ImpactNone) + `' END`
}

// ImpactColumns selects a job's subject, origin and impact under those names.
func ImpactColumns(meta string) string {
	return Subject(meta) + ` AS subject, ` + Origin(meta) + ` AS origin, ` + Impact(meta) + ` AS impact`
}
