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
	return Whoami(ctx, nodes)
}

// Whoami is like Identity, but also asks the node about a caller without credentials.
func Whoami(ctx context.Context, nodes *client.Client) (users.Identity, error) {
	conn := connectionOf(ctx)
	if conn != nil && conn.identity.Load() != nil {
		return *conn.identity.Load(), nil
	}

	var who users.Identity
	if err := nodes.GetJSON(ctx, users.WhoamiPath, &who); err != nil {
		return users.Identity{}, err
	}
	if conn != nil {
		conn.identity.Store(&who)
	}
	return who, nil
}

// needsIdentity reports whether a command begins by resolving a short name or a Compose project.
func needsIdentity(c *cobra.Command) bool {
	if !c.HasParent() {
		return false
	}
	expand, _ := expansionOf(c)
	return (expand != nil && c.Flags().NArg() > 0) || (c.Parent().Name() == "compose" && c.Name() != "ls")
}

// prefetchIdentity requests the user's identity from a node while Connect probes it, which saves a round trip. The
// returned function waits for the response, unless another node was chosen. It returns nil if there is none.
func prefetchIdentity(ctx context.Context, node *client.Client) func(chosen *client.Client) *users.Identity {
	result := make(chan *users.Identity, 1)
	go func() {
		who := &users.Identity{}
		if node.GetJSON(ctx, users.WhoamiPath, who) != nil { // Whoami repeats the request, and reports its error
			who = nil
		}
		result <- who
	}()
	return func(chosen *client.Client) *users.Identity {
		if chosen != node {
			return nil
		}
		return <-result
	}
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

// expansionOf returns the rule for a command's first argument, or nil, and whether it applies to the others too.
func expansionOf(c *cobra.Command) (expand func(definition.Home, string) string, repeated bool) {
	usage := strings.Fields(c.Use)
	if len(usage) < 2 || !c.HasParent() {
		return nil, false
	}
	placeholder, repeated := strings.CutSuffix(strings.Trim(usage[1], "[]"), "…")
	return expansions[c.Parent().Name()+" "+placeholder], repeated
}

// expandArguments replaces the short names in args, so that commands see only full names.
func expandArguments(c *cobra.Command, nodes *client.Client, args []string) error {
	expand, repeated := expansionOf(c)
	if len(args) == 0 || expand == nil {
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
