package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/users"
)

// Home returns the group in which the user's short names resolve.
func Home(ctx context.Context, nodes *client.Client) (definition.Home, error) {
	who, err := Identity(ctx, nodes)
	return definition.Home(who.Group), err
}

// Identity returns the user's identity, which is empty without credentials. A command makes at most one request for it.
func Identity(ctx context.Context, nodes *client.Client) (users.Identity, error) {
	conn := connectionOf(ctx)
	if conn == nil || !conn.hasCredentials {
		return users.Identity{}, nil
	}
	if who := conn.identity.Load(); who != nil {
		return *who, nil
	}

	var who users.Identity
	if err := nodes.GetJSON(ctx, users.WhoamiPath, &who); err != nil {
		return users.Identity{}, err
	}
	conn.identity.Store(&who)
	return who, nil
}

// expansions holds the rule for the first argument of a noun's commands, by its placeholder. Tasks, volumes and images
// are missing, because they have other names that take precedence.
var expansions = map[string]func(definition.Home, string) string{
	"service SERVICE": definition.Home.Path,
	"secret NAME":     definition.Home.Path,
	"config NAME":     definition.Home.Path,
	"group GROUP":     definition.Home.Path,
	"job JOB":         definition.Home.Job,
}

// expandArguments replaces the short names in args, so that commands see only full names.
func expandArguments(c *cobra.Command, nodes *client.Client, args []string) error {
	usage := strings.Fields(c.Use)
	if len(args) == 0 || len(usage) < 2 || !c.HasParent() {
		return nil
	}
	placeholder, repeated := strings.CutSuffix(strings.Trim(usage[1], "[]"), "…")
	expand := expansions[c.Parent().Name()+" "+placeholder]
	if expand == nil {
		return nil
	}

	home, err := Home(c.Context(), nodes)
	if err != nil {
		return err
	}
	if !repeated {
		args = args[:1]
	}
	for n, name := range args {
		args[n] = expand(home, name)
	}
	return nil
}
