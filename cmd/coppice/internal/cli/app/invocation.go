package app

import (
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/migrations"
)

// Invocation records how this program was started, so that a suggested command runs the same program on the same
// database when it is pasted into the same shell. Every suggestion goes through Command or Rewrite.
type Invocation struct {
	program string   // shell words, such as "go run ./cmd/coppice"
	flags   []string // flags that select the database and schema, each with its value and a leading space
	Note    string   // what else a suggested command needs; usually empty
}

// setInvocation sets the database and the schema that suggested commands repeat. It omits an empty one.
func (a *App) setInvocation(databaseURL, schema string) {
	in := Invocation{program: a.Invocation.program}
	if databaseURL != "" {
		var word string
		word, in.Note = a.databaseWord(strings.TrimSpace(databaseURL))
		in.flags = append(in.flags, " --database-url "+word)
	}
	if schema != "" {
		in.flags = append(in.flags, " --schema "+shell.Quote(schema))
	}
	if a.Flags.Node != 0 {
		in.flags = append(in.flags, " --node "+strconv.Itoa(a.Flags.Node))
	}
	a.Invocation = in
}

// PinEnvironment makes suggested commands repeat the settings from the environment too, in case they were set for this
// one command only.
func (a *App) PinEnvironment() {
	schema := a.Schema()
	if schema == migrations.DefaultSchema {
		schema = a.Flags.Schema
	}
	if a.settings.loaded { // the next command reads them too
		a.setInvocation("", schema)
		return
	}
	a.setInvocation(a.DatabaseURL(), schema)
	if a.DatabaseURL() == "" && a.Env(CacheEnv) != "" { // which has no flag
		a.Invocation.Note = "Run these commands with the same " + CacheEnv + "."
	}
}

// Command returns a command line with the given arguments, which it quotes. They must not include "--".
func (in Invocation) Command(args ...string) string {
	line := in.program
	for _, arg := range args {
		line += " " + shell.Quote(arg)
	}
	return line + strings.Join(in.flags, "")
}

// suggestion matches a command in a message. The third group is set if the command uses the configured database, and
// ends where a flag may follow.
var suggestion = regexp.MustCompile("(^|[\\s\"`(])coppice " + `((?:[a-z-]+ )*--help|(?:bench|db) [a-z]+|` +
	`((?:encryption|limit|queue|schedule|token|worker) [a-z][a-z-]*|` + // a name may follow, which may begin with digits
	`(?:audit|doctor|status|demo --resume|(?:bulk|cluster|dlq|job|migrate|reaper|signal|tree) [a-z][a-z-]*)\b(?: \d+)?))`)

// Rewrite adapts the commands in a message, which are written as "coppice ...", to this invocation. Without the flags,
// a pasted command would act on the same ID in another database. A flag that the message already has is not repeated.
// Options are spelled as flags.
func (in Invocation) Rewrite(message string) string {
	flags := ""
	for _, flag := range in.flags {
		if !strings.Contains(message, flag) {
			flags += flag
		}
	}
	return suggestion.ReplaceAllStringFunc(SpellOptions(message), func(match string) string {
		parts := suggestion.FindStringSubmatch(match)
		command := parts[1] + in.program + " " + parts[2]
		if parts[3] != "" {
			command += flags
		}
		return command
	})
}

// programName returns the shell words that start this program again.
func programName() string {
	build, ok := debug.ReadBuildInfo()
	if !ok || build.Path != build.Main.Path+"/"+commandFolder || len(os.Args) == 0 {
		return "coppice" // another program that runs these commands, such as a test, takes other arguments
	}
	dir, _ := os.Getwd() // without one, the package is named by its import path
	return programWords(os.Args[0], dir, build.Main)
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
	for _, name := range []string{DatabaseEnv, "DATABASE_URL"} {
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
