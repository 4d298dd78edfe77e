package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store"
)

// site is a schema that the server serves, with its own API, console and credentials.
type site struct {
	name   string
	path   string // below the prefix: "" for the first site, and "db/NAME/" for the others
	url    string // empty: the first site's database
	schema string
	keys   []api.SigningKey

	db    *database
	store *store.Store
}

var siteNamePattern = regexp.MustCompile(`^[\w-]{1,63}$`)

// site returns the site with this name, or nil.
func (s *webServer) site(name string) *site {
	for _, site := range s.sites {
		if site.name == name {
			return site
		}
	}
	return nil
}

// addSites lists the configured schema, and the values of --add-schema and --add-database.
func (s *webServer) addSites(schemas, databases []string) error {
	s.sites = []*site{{name: s.app.schema(), schema: s.app.schema()}}
	for _, text := range schemas {
		name, schema, named := strings.Cut(text, "=")
		if !named {
			schema = name
		}
		if err := s.addSite(&site{name: name, schema: schema}); err != nil {
			return fmt.Errorf("--add-schema: %w", err)
		}
	}
	for _, text := range databases {
		name, url, _ := strings.Cut(text, "=")
		suffix := "_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
		added := &site{
			name: name, url: strings.TrimSpace(cmp.Or(url, s.app.Env(databaseEnv+suffix))),
			schema: cmp.Or(s.app.Env(schemaEnv+suffix), s.app.schema()),
		}
		if err := s.addSite(added); err != nil {
			return fmt.Errorf("--add-database: %w", err)
		}
		if added.url == "" {
			return fmt.Errorf("--add-database %s: set %s, or pass %[1]s=URL", name, databaseEnv+suffix)
		}
	}
	return nil
}

func (s *webServer) addSite(added *site) error {
	if !siteNamePattern.MatchString(added.name) { // not quoted, since it may be a URL with a password
		return errors.New(`the value must begin with a name of letters, digits, "_" and "-", followed by "="`)
	}
	if s.site(added.name) != nil {
		return fmt.Errorf("the name %q is used twice", added.name)
	}
	added.path = "db/" + added.name + "/"
	s.sites = append(s.sites, added)
	return migrations.ValidSchema(added.schema)
}

// connectSites connects to every site and checks its schema. The schemas of the first database share its pool.
func (s *webServer) connectSites(ctx context.Context) error {
	codec, err := s.app.codec()
	if err != nil {
		return err
	}
	first, err := s.app.connect(ctx, true)
	if err != nil {
		return err
	}
	for _, site := range s.sites {
		site.db = &database{pool: first.pool, server: first.server, schema: site.schema, codec: codec}
		if site.url != "" {
			site.db.server = nil
			site.db.pool, err = connectPool(ctx, site.url, true)
		}
		if err == nil {
			site.store, err = site.db.store(ctx)
		}
		if err != nil && site.path != "" {
			if hinted, ok := errors.AsType[*databaseError](err); ok {
				err = hinted.err // its hint names the flags of the first site
			}
			return &databaseError{err: fmt.Errorf("%s: %w", site.name, err)}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// closeSites closes the pools of the added databases. [App.Run] closes the first.
func (s *webServer) closeSites() {
	for _, site := range s.sites {
		if site.url != "" && site.db != nil && site.db.pool != nil {
			site.db.pool.Close()
		}
	}
}

// databasesFrom lists the sites for the console of one. The URLs are relative, so they work behind any proxy.
func (s *webServer) databasesFrom(current *site) (list []api.Database) {
	root := cmp.Or(strings.Repeat("../", strings.Count(current.path, "/")), "./")
	for _, site := range s.sites {
		list = append(list, api.Database{Name: site.name, URL: root + site.path, Current: site == current})
	}
	return list
}
