package cli

import (
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/shell"
	"github.com/coppicehq/coppice/migrations"
)

// invocation records how this program was started, so that a suggested command runs the same program on the same
// database when it is pasted into the same shell.
type invocation struct {
	program string // shell words, such as "go run ./cmd/coppice"
	flags   string // shell words that select the database and schema, each after a space
	note    string // what else a suggested command needs; usually empty
}

// invocation returns that of the running command.
func (a *App) invocation(g *globals) invocation {
	in := invocation{program: "coppice"}
	// Another program that runs these commands, such as a test, takes other arguments.
	if build, ok := debug.ReadBuildInfo(); ok && build.Path == build.Main.Path+"/"+commandFolder && len(os.Args) > 0 {
		dir, _ := os.Getwd() // without one, the package is named by its import path
		in.program = programWords(os.Args[0], dir, build.Main)
	}
	// Settings from the environment become flags too: they may have been set for this one command only.
	if database := a.databaseURL(g); database != "" {
		var word string
		word, in.note = a.databaseWord(database)
		in.flags = " --database-url " + word
	} else if a.Env(cacheEnv) != "" { // which has no flag
		in.note = "Run these commands with the same " + cacheEnv + "."
	}
	if schema := a.schema(g); schema != migrations.DefaultSchema || g.schema != "" {
		in.flags += " --schema " + shell.Quote(schema)
	}
	return in
}

// command returns a command line with the given arguments, which it quotes. They must not include "--".
func (in invocation) command(args ...string) string {
	line := in.program
	for _, arg := range args {
		line += " " + shell.Quote(arg)
	}
	return line + in.flags
}

// commandFolder is where the main package is in the module.
const commandFolder = "cmd/coppice"

// goRunPattern matches the executables of "go run", which are in a temporary folder or in the build cache.
var goRunPattern = regexp.MustCompile(`/(go-build\d+/b\d+/exe|[0-9a-f]{2}/[0-9a-f]{64}-d)/[^/]+$`)

// programWords returns the shell words that start, from the folder dir, the program that was started as arg0.
func programWords(arg0, dir string, module debug.Module) string {
	if !goRunPattern.MatchString(filepath.ToSlash(arg0)) {
		return shell.Quote(arg0)
	}
	pkg := module.Path + "/" + commandFolder
	if module.Sum != "" { // downloaded, not built from a working copy
		return "go run " + shell.Quote(pkg+"@"+module.Version)
	}
	for root := dir; root != filepath.Dir(root); root = filepath.Dir(root) {
		goMod, _ := os.ReadFile(filepath.Join(root, "go.mod")) //nolint:gosec // G304: it is only compared
		words := strings.Fields(string(goMod))
		if len(words) < 2 || words[0] != "module" || words[1] != module.Path {
			continue
		}
		if path, err := filepath.Rel(dir, filepath.Join(root, commandFolder)); err == nil {
			if pkg = filepath.ToSlash(path); !strings.HasPrefix(pkg, ".") {
				pkg = "./" + pkg
			}
		}
		break
	}
	return "go run " + shell.Quote(pkg)
}

// databaseWord returns a shell word for a connection string that does not reveal its password, and a note if the
// password then has to be supplied in another way.
func (a *App) databaseWord(database string) (word, note string) {
	public := withoutPasswords(database)
	if public == database {
		return shell.Quote(database), ""
	}
	for _, name := range []string{databaseEnv, "DATABASE_URL"} {
		if strings.TrimSpace(a.Env(name)) == database {
			return `"$` + name + `"`, ""
		}
	}
	return shell.Quote(public), "The database password is not shown. Set PGPASSWORD before you run these commands."
}

// keywordPattern matches one setting of a connection string in the form "host=db password='a b'".
var keywordPattern = regexp.MustCompile(`(?s)\s*([^\s=]+)\s*=\s*('(\\.|[^\\'])*'|(\\.|[^\\\s])*)`)

// withoutPasswords removes the passwords from a connection string and leaves the rest as it is.
func withoutPasswords(database string) string {
	secret := func(key string) bool { return strings.HasSuffix(strings.ToLower(key), "password") }
	if !strings.HasPrefix(database, "postgres://") && !strings.HasPrefix(database, "postgresql://") {
		return strings.TrimSpace(keywordPattern.ReplaceAllStringFunc(database, func(setting string) string {
			if secret(keywordPattern.FindStringSubmatch(setting)[1]) {
				return ""
			}
			return setting
		}))
	}
	scheme, rest, _ := strings.Cut(database, "://")
	authority, _, _ := strings.Cut(rest, "/")
	if userinfo, after, found := strings.Cut(authority, "@"); found {
		user, _, _ := strings.Cut(userinfo, ":")
		hosts, _, _ := strings.Cut(after, "?")
		rest = user + rest[len(userinfo)+strings.LastIndex(hosts, "@")+1:] // skips the rest of a password with an unescaped "@"
	}
	if address, query, found := strings.Cut(rest, "?"); found {
		rest = address
		if kept := slices.DeleteFunc(strings.Split(query, "&"), func(setting string) bool {
			key, _, _ := strings.Cut(setting, "=")
			key, err := url.QueryUnescape(key)
			return err != nil || secret(strings.TrimSpace(key))
		}); len(kept) > 0 {
			rest += "?" + strings.Join(kept, "&")
		}
	}
	return scheme + "://" + rest
}
