package workconfig

import (
	"regexp"
	"runtime"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/params"
)

// addParam reads a param: its default, or an object with "default", "date", "time" or "required".
func (l *pipelineLoader) addParam(name, v value) error {
	p := scheduletype.Param{Name: name.node.Value}
	if isReservedVariable(p.Name) {
		return name.errorf("a param is also an environment variable, and %s changes how programs run; choose another name", p.Name)
	}
	var err error
	switch {
	case v.node.Kind == yaml.MappingNode:
		err = readParam(&p, v)
	case v.isNull():
		err = name.errorf(`has no value; write a default, "" for an empty one, or {required: true}`)
	case v.node.Value == "required" && v.node.Style == 0:
		err = v.errorf("is ambiguous; write {required: true}, or {default: required} for the word itself")
	default:
		err = parsed(&p.Default, optional)(v)
	}
	if err != nil {
		return err
	}
	l.noteSetting(p.Name, setting{at: l.positionOf(name)})
	l.Params = append(l.Params, p)
	l.params, l.sampleParams[p.Name] = l.Params, "x"
	return name.wrap(params.Check(l.Params))
}

func readParam(p *scheduletype.Param, v value) error {
	var required bool
	err := v.object(fields{
		"default": parsed(&p.Default, optional), "required": parsed(&required, boolean),
		"date": parsed(&p.Date, verbatim), "time": parsed(&p.Time, verbatim), "description": description(&p.Description),
	})
	if err == nil && p.Required() != required {
		return v.errorf(`expected exactly one of "default", "date", "time" and "required: true"`)
	}
	return err
}

// reservedVariable matches the variables that tell a shell, the loader or a common tool what to run or where to connect, and those
// that a shell sets itself.
var reservedVariable = regexp.MustCompile(`^(` + strings.Join(strings.Fields(`
	(?i:coppice_.*|npm_config_.*|(https?|ftp|all|no)_proxy) _ histchars auto_resume
	[A-Z0-9]*PATH PATHEXT COMSPEC SYSTEMROOT HOME USER LOGNAME SHELL PWD OLDPWD TMPDIR TMP TEMP TZ TZDIR LANG LANGUAGE TERM
	EDITOR VISUAL PAGER BROWSER LESSOPEN HOSTALIASES GCONV_PATH GLIBC_TUNABLES (LD|DYLD|LC|XDG|MALLOC|OPENSSL|SSL_CERT|SUDO)_.*
	BASH.* ENV IFS SHELLOPTS SHLVL PS[0-4] PROMPT_COMMAND POSIXLY_CORRECT GLOBIGNORE EXECIGNORE ZDOTDIR TMOUT OPT(ARG|IND|ERR)
	E?UID PPID GROUPS S?RANDOM SECONDS EPOCH(SECONDS|REALTIME) LINENO FUNC(NAME|NEST) PIPESTATUS HOSTNAME DIRSTACK HISTCMD
	PYTHON[A-Z]+ PERL(5.*|LIB) RUBY(OPT|LIB) NODE_(OPTIONS|PATH|EXTRA_CA_CERTS|TLS_.*) (GEM|BUNDLE|LUA|PIP|CURL|DOTNET)_.* PHPRC
	PHP_INI_SCAN_DIR R_(PROFILE|ENVIRON|LIBS|HOME).* JAVA_(HOME|OPTS) .*JAVA_(TOOL_)?OPTIONS GO(FLAGS|ROOT|PROXY) CC CXX MAKE(FLAGS|FILES)
	GIT_(SSH.*|CONFIG.*|EXEC_PATH|DIR|ASKPASS|EDITOR|PAGER|EXTERNAL_DIFF|PROXY_COMMAND|TEMPLATE_DIR) SSH_(ASKPASS|AUTH_SOCK)
	TAR_OPTIONS RSYNC_(RSH|CONNECT_PROG) WGETRC KUBECONFIG DOCKER_(HOST|CONFIG) PG[A-Z]+ PSQLRC DATABASE_URL
`), "|") + `)$`)

// isReservedVariable reports whether a variable must not come from a param or a result. Whoever starts a run chooses those values,
// and may only pass text to the file's commands.
func isReservedVariable(name string) bool {
	return reservedVariable.MatchString(name) || runtime.GOOS == "windows" && reservedVariable.MatchString(strings.ToUpper(name))
}
