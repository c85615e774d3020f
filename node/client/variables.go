package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
)

const variablesPath = "/muster/v1/variables"

// Variable is a value that a framework stores in the cluster. It is updated as a whole, by compare-and-swap on its
// version.
type Variable struct {
	Name    string `json:"name"`
	Value   []byte `json:"value"`
	Version string `json:"version"` // "" if the variable does not exist
}

// ErrStale indicates that a variable has changed since it was read.
var ErrStale = errors.New("it was modified concurrently")

// Variables returns the names and versions of all variables in the namespace space, which has the form of a path.
func (c *Client) Variables(ctx context.Context, space string) (list []Variable, err error) {
	return list, c.GetJSON(ctx, variablesPath+"?"+url.Values{"space": {space}}.Encode(), &list)
}

// Variable reads a variable. If it does not exist, the result is empty.
func (c *Client) Variable(ctx context.Context, space, name string) (v Variable, err error) {
	return v, c.GetJSON(ctx, variablesPath+"?"+url.Values{"space": {space}, "name": {name}}.Encode(), &v)
}

// StoreVariable stores v if the variable's current version equals the replaces argument, and returns ErrStale
// otherwise. v must have a new version. The call is safe to retry.
func (c *Client) StoreVariable(ctx context.Context, space string, v Variable, replaces string) error {
	return stale(c.SendJSON(ctx, http.MethodPost, variablesPath, struct {
		Variable
		Space    string `json:"space"`
		Replaces string `json:"replaces"`
	}{v, space, replaces}, nil))
}

// ExpungeVariable deletes the variable with the name and version of v. It returns ErrStale if the variable has another
// version or does not exist.
func (c *Client) ExpungeVariable(ctx context.Context, space string, v Variable) error {
	query := url.Values{"space": {space}, "name": {v.Name}, "version": {v.Version}}
	return stale(c.SendJSON(ctx, http.MethodDelete, variablesPath+"?"+query.Encode(), nil, nil))
}

func stale(err error) error {
	if s := (*StatusError)(nil); errors.As(err, &s) && s.Code == http.StatusConflict {
		return ErrStale
	}
	return err
}
