package secretclient

import (
	"context"
	"fmt"
	"net/http"

	"muster/node/client"
	"muster/node/secrets/catalog"
)

// PathOf returns the API path of an item.
func PathOf(kind catalog.Kind, name string) (string, error) {
	name, err := catalog.CleanName(name)
	return kind.Path() + name, err
}

// Set sends a request to change an item. If dryRun is true, the result describes what would happen.
func Set(
	ctx context.Context, nodes *client.Client, kind catalog.Kind, name string, r catalog.SetRequest, dryRun bool,
) (result catalog.SetResult, err error) {
	path, err := PathOf(kind, name)
	if err != nil {
		return result, err
	}
	if r.Files != nil {
		if err := r.Files.Validate(kind); err != nil {
			return result, fmt.Errorf("%s %s: %w", kind, name, err)
		}
	}
	if dryRun {
		path += "?dryRun=true"
	}
	err = nodes.SendJSON(ctx, http.MethodPut, path, r, &result)
	return result, err
}
