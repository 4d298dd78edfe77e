package integrity

import (
	"cmp"
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
)

// goose finds its version table by the search path, which by default begins with the schema that is named after the role. If
// that is Coppice's schema, an application's goose reads Coppice's versions, and skips its own migrations as already applied.
//
// The cure is a path without that schema. But the same path has also put the application's new tables there, and changing it
// would hide them. So the statement is offered only if the schema holds nothing but Coppice's objects.

// searchPath describes a search path that leads to Coppice's version table.
type searchPath struct {
	Source  string   // as in pg_settings
	Rest    string   // its other schemas, as SQL
	Foreign []string // the objects in Coppice's schema that the migrations do not create
}

// searchPathSQL returns a row if the path leads to the version table in schema $1, where Coppice's objects have the names $2.
// It leaves out the parts of other objects, such as partitions. It reads only the catalog.
const searchPathSQL = `SELECT (SELECT source FROM pg_settings WHERE name = 'search_path'),
		array_to_string(array(SELECT quote_ident(s) FROM unnest(current_schemas(false)) AS s WHERE s <> n.nspname), ', '),
		array(SELECT o.type || ' ' || o.identity FROM pg_depend d CROSS JOIN LATERAL pg_identify_object(d.classid, d.objid, 0) o
			LEFT JOIN pg_proc p ON d.classid = 'pg_proc'::regclass AND p.oid = d.objid
			WHERE d.refclassid = 'pg_namespace'::regclass AND d.refobjid = n.oid AND d.deptype = 'n'
				AND coalesce(p.proname::text, btrim(o.name, '"'), o.identity) <> ALL ($2::text[])
				AND NOT EXISTS (SELECT FROM pg_depend part
					WHERE (part.classid, part.objid, part.objsubid) = (d.classid, d.objid, 0) AND part.deptype IN ('a', 'i', 'e'))
			ORDER BY 1)
	FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
	WHERE c.oid = to_regclass('` + versionTable + `') AND n.nspname = $1::text`

// checkSearchPath must follow checkSequences, whose ids show whether this is a node of a cluster.
func (d *diagnoser) checkSearchPath(ctx context.Context) error {
	// An application migrates on the coordinator, and whoever puts Coppice in public has chosen to share that schema.
	isNode := slices.ContainsFunc(d.sequences, func(q sequence) bool { return cluster.IsRangeStart(q.Start) })
	if isNode || d.db.Schema() == "public" {
		return nil
	}
	found, err := queryStructs[searchPath](ctx, d.db, searchPathSQL, d.db.Schema(), slices.Concat(d.want.tables, d.want.others))
	for _, path := range found {
		remedy, sql := path.remedy(d.session)
		d.warning("setting", "schema "+d.db.QuotedSchema()+" is in the search_path of role "+d.session.Role+
			", so your own goose would read Coppice's "+versionTable+" and skip your migrations", remedy, sql...)
	}
	return err
}

// remedy changes the path only for this role in this database. Any role may do that, and it overrides the other stored settings.
func (p searchPath) remedy(s session) (text string, sql []string) {
	const qualify = "if you use goose, make sure that your own SQL names the schema of Coppice's tables and functions, and then "
	switch {
	case len(p.Foreign) > 0:
		return "if you use goose, run it with -table public." + versionTable + "; keep the search_path until you have moved " +
			"your own objects out of that schema (" + nameList(p.Foreign) + ")", nil
	case p.Source == "client" || p.Source == "session":
		return qualify + "remove the schema from the search_path in the connection string, PGOPTIONS or whatever sets up the session", nil
	}
	return qualify + "change the path for new connections",
		[]string{"ALTER ROLE " + s.Login + " IN DATABASE " + s.Database + " SET search_path = " + cmp.Or(p.Rest, "public")}
}
