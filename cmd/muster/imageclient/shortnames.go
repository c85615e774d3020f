package imageclient

import (
	"context"
	"path"
	"slices"

	"muster/cmd/muster/cli"
	"muster/isolate/image/format"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/offers/tenant"
)

// Names maps the short names under which the user's group has pushed images to their full names.
type Names struct {
	home   definition.Home
	pushed []apitypes.PushedImage
}

// Home returns the group in which the user's short image names resolve. For the user of a project, that is its team.
func Home(ctx context.Context, nodes *client.Client) (definition.Home, error) {
	home, err := cli.Home(ctx, nodes)
	parent := path.Dir(string(home))
	if err != nil || home == "" || parent == "/" {
		return home, err
	}

	var groups []tenant.Status
	if err := nodes.GetJSON(ctx, tenant.Path, &groups); err != nil {
		return "", err
	}
	if slices.ContainsFunc(groups, func(g tenant.Status) bool { return g.ID == string(home) && g.Project }) {
		return definition.Home(parent), nil
	}
	return home, nil
}

// FetchNames reads the short names. Only a user who is limited to a group has any.
func FetchNames(ctx context.Context, nodes *client.Client) (Names, error) {
	home, err := Home(ctx, nodes)
	if err != nil || home == "" {
		return Names{}, err
	}
	names := Names{home: home}
	err = nodes.GetJSON(ctx, PushedPath, &names.pushed)
	return names, err
}

// Expand returns the full name for a short one, and any other name unchanged.
func (n Names) Expand(name string) string {
	full := n.home.Image(name)
	canonical, err := format.PushedName(full)
	matches := func(p apitypes.PushedImage) bool { return p.ShortName && p.Name == canonical }
	if err == nil && slices.ContainsFunc(n.pushed, matches) {
		return full
	}
	return name
}

// NameInGroup returns the canonical name under which the user's push of a canonical name is stored.
func NameInGroup(ctx context.Context, nodes *client.Client, name string) (_ string, isShort bool, _ error) {
	home, err := Home(ctx, nodes)
	full := home.Image(ShortName(name))
	if err != nil || full == ShortName(name) {
		return name, false, err
	}
	name, err = format.PushedName(full)
	return name, true, err
}
