package servecmd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/access/credentials"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
)

// TokenCommand returns "coppice token".
func TokenCommand(a *app.App) *cobra.Command {
	return app.Group("token",
		"Manage tokens for the HTTP API and the console",
		`Manage bearer tokens for the HTTP API and the console (see "coppice serve").

A token belongs to one schema, which stores only its hash. Send it as "Authorization: Bearer TOKEN",
or enter it on the console's sign-in page.`,
		`  coppice token create alice --role operator --expires 90d
  coppice token list
  coppice token revoke alice`,
		tokenCreate(a),
		tokenList(a),
		tokenRevoke(a),
	)
}

func tokenCreate(a *app.App) *cobra.Command {
	var role, expires string
	var queues []string
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a token",
		Long: `Create a token and print its secret, which cannot be shown again.

The audit log records the token's actions under NAME. Several tokens may have the same name.

Roles, which can be joined with commas:
  viewer    reads everything
  operator  also acts on jobs, trees, dead letters, queues and limits
  producer  inserts jobs and trees, and waits for their outcomes
  worker    only runs jobs, as a remote worker
  admin     does everything, including changes to retention and hiding`,
		Example: `  coppice token create alice --role operator --expires 90d
  TOKEN=$(coppice token create shop --role producer --queue mail --queue media)
  TOKEN=$(coppice token create resizer --role worker,producer --queue images)`,
		Args: app.Operands("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			known, err := parseRole(role)
			if err != nil {
				return app.Usage(cmd, "--role: %v", err)
			}
			lifetime, err := input.Lifetime(expires)
			if err != nil {
				return app.Usage(cmd, "--expires: %v", err)
			}
			identity := api.Identity{Actor: args[0], Role: known, Queues: queues}
			if err := identity.Check(); err != nil {
				return app.Usage(cmd, "%s", app.Unprefixed(err))
			}
			st, err := a.OpenNode(cmd.Context(), cluster.Home)
			if err != nil {
				return err
			}
			app.Names{browse.QueueName: queues}.WarnUnknown(cmd, st, false)
			token, secret, err := api.NewTokens(st).Create(cmd.Context(), a.Flags.By, identity, lifetime)
			if err != nil {
				return err
			}
			fmt.Fprintf(a.Err, "created token %d with the role %s; it cannot be shown again\n", token.ID, token.Role)
			result := newToken(token)
			result.Token = secret
			return a.WriteResult(result, "%s", secret)
		},
	}
	cmd.Flags().StringVar(&role, "role", string(api.RoleViewer), "viewer, operator, producer, worker or admin")
	app.Repeatable(cmd, &queues, "queue", "string", "limit the token to this queue; may be repeated")
	cmd.Flags().StringVar(&expires, "expires", "never", "time until the token expires, e.g. 12h or 90d")
	a.AddAuditFlags(cmd)
	return cmd
}

// withHome returns the RunE of a command that starts by opening the node that has the tokens.
func withHome(a *app.App, run func(*cobra.Command, *store.Store, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		st, err := a.OpenNode(cmd.Context(), cluster.Home)
		if err != nil {
			return err
		}
		return run(cmd, st, args)
	}
}

// parseRole parses a role, or several that are joined with commas.
func parseRole(text string) (api.Role, error) {
	var roles []string
	for part := range strings.SplitSeq(text, ",") {
		role, err := input.Name("role", part, api.Roles())
		if err != nil {
			return "", err
		}
		if !slices.Contains(roles, string(role)) {
			roles = append(roles, string(role))
		}
	}
	return api.Role(strings.Join(roles, ",")), nil
}

func tokenList(a *app.App) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List tokens",
		Long:    `List the active tokens, without their secrets.`,
		Example: "  coppice token list\n  coppice token list --all --json",
		Args:    app.Operands(),
		RunE: withHome(a, func(cmd *cobra.Command, st *store.Store, _ []string) error {
			tokens, err := api.NewTokens(st).List(cmd.Context(), all)
			if err != nil {
				return err
			}
			return app.WriteList(a, tokens, "tokens", newToken, writeTokens)
		}),
	}
	cmd.Flags().BoolVar(&all, "all", false, "include expired and revoked tokens")
	a.AddJSONFlag(cmd)
	return cmd
}

func writeTokens(a *app.App, tokens []api.Token) error {
	t := term.NewTable("id>", "name~", "role", "queues~", "state", "created", "expires")
	for _, token := range tokens {
		expires := "never"
		if token.ExpiresAt != nil {
			expires = human.Time(token.ExpiresAt)
		}
		t.AddRow(strconv.FormatInt(token.ID, 10), human.OneLine(token.Name, 40), human.OneLine(token.Role, 40),
			human.OneLine(cmp.Or(strings.Join(token.Queues, ", "), "(all)"), 60), newToken(token).State,
			human.Time(&token.CreatedAt), expires)
	}
	return a.WriteTable(t)
}

func tokenRevoke(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "revoke ID|NAME",
		Short: "Revoke a token",
		Long: `Revoke a token, by its ID or by a name that only one active token has.

Its next request is refused on every server, also from a browser that signed in with it. Its event
streams end within about five seconds. A revocation cannot be undone.`,
		Example: "  coppice token revoke 3\n  coppice token revoke alice --why \"left the team\"",
		Args:    app.Operands("ID|NAME"),
		RunE: withHome(a, func(cmd *cobra.Command, st *store.Store, args []string) error {
			tokens := api.NewTokens(st)
			all, err := tokens.List(cmd.Context(), true)
			if err != nil {
				return err
			}
			token, err := findToken(all, args[0])
			if err != nil {
				return err
			}
			changed, err := tokens.Revoke(cmd.Context(), a.Flags.By, token.ID)
			if err != nil {
				return err
			}
			done := "is revoked"
			if !changed {
				done = "was already revoked"
			}
			result := view.TokenRevocation{ID: token.ID, Changed: changed}
			return a.WriteResult(result, "token %d (%s) %s", token.ID, human.OneLine(token.Name, 40), done)
		}),
	}
	a.AddAuditFlags(cmd)
	return cmd
}

// findToken finds a token by its ID, or else by its name: the only active one, or the newest if none is active.
func findToken(tokens []api.Token, arg string) (api.Token, error) {
	if id, err := input.ID(arg); err == nil {
		if i := slices.IndexFunc(tokens, func(t api.Token) bool { return t.ID == id }); i >= 0 {
			return tokens[i], nil
		}
	}
	var found api.Token
	for _, t := range tokens {
		switch {
		case t.Name != arg:
		case !found.Active:
			found = t
		case t.Active:
			return api.Token{}, fmt.Errorf("several active tokens have this name, such as %d and %d; pass an ID", found.ID, t.ID)
		}
	}
	if found.ID == 0 { // the argument is not repeated, in case it is a secret
		return found, errors.New("no token has this ID or name; see coppice token list")
	}
	return found, nil
}

func newToken(t api.Token) view.Token { return view.NewToken(credentials.Token(t)) }
