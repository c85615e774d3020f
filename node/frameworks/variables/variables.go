package variables

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strings"
	"uuid"

	"muster/node/feature"
	"muster/offers/registry"
)

// MaxBody is the maximum size of a JSON-encoded Change. It allows for Base64, which makes the value a third larger.
const MaxBody = registry.MaxVariableSize*4/3 + 64<<10

const maxText = 1024 // maximum length of a space, name or version, in bytes

// View describes a variable. In a list, the value is omitted. A variable that does not exist is empty and has no
// version.
type View struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	Size    int    `json:"size"` // size of the value in bytes
	Value   []byte `json:"value,omitempty"`
}

// Change is a request to create or replace a variable.
type Change struct {
	Space    string `json:"space"` // the variable's namespace, in the form of a path; empty means /
	Name     string `json:"name"`
	Value    []byte `json:"value"`
	Replaces string `json:"replaces"` // the expected current version; ignored if the variable does not exist
	Version  string `json:"version"`  // the new version, which must be unique; defaults to a random UUID
}

func view(v *registry.Variable) View {
	return View{Name: v.GetName(), Version: string(v.GetVersion()), Size: len(v.GetValue())}
}

// Get returns the variable that the query parameters "space" and "name" identify. If no name is given, it lists all
// variables in the namespace.
func Get(t *feature.Term, principal string, query url.Values) (any, error) {
	key, err := key(principal, query.Get("space"), query.Get("name"))
	if err != nil {
		return nil, err
	}
	list := []View{}
	var one *registry.Variable
	t.Read(func(state *registry.State) {
		if one = state.Variable(key); key.Name == "" {
			for _, v := range state.Variables(key.Principal, key.Space) {
				list = append(list, view(v))
			}
		}
	})
	if key.Name == "" {
		return list, nil
	}
	v := view(one)
	v.Name, v.Value = key.Name, one.GetValue()
	return v, nil
}

// Set stores a variable, and returns its version.
func Set(ctx context.Context, t *feature.Term, principal string, c Change) (View, error) {
	key, err := key(principal, c.Space, c.Name)
	if err == nil && len(c.Version) > maxText {
		err = fmt.Errorf("%w: version is longer than %d bytes", feature.ErrRefused, maxText)
	}
	if err != nil {
		return View{}, err
	}
	v := &registry.Variable{
		Principal: &key.Principal, Space: &key.Space, Name: &key.Name, Value: c.Value, Version: []byte(cmp.Or(c.Version, uuid.New().String())),
	}
	return view(v), t.Commit(ctx, &registry.Op{Op: &registry.Op_StoreVariable{StoreVariable: &registry.StoreVariable{Variable: v, Replaces: []byte(c.Replaces)}}})
}

// Expunge deletes the variable that the query identifies by space and name, if the version matches.
func Expunge(ctx context.Context, t *feature.Term, principal string, query url.Values) error {
	key, err := key(principal, query.Get("space"), query.Get("name"))
	if err != nil {
		return err
	}
	return t.Commit(ctx, &registry.Op{Op: &registry.Op_ExpungeVariable{ExpungeVariable: &registry.ExpungeVariable{Variable: &registry.Variable{
		Principal: &key.Principal, Space: &key.Space, Name: &key.Name, Version: []byte(query.Get("version")),
	}}}})
}

// key validates space and name, and returns the variable's key with the space in canonical form.
func key(principal, space, name string) (registry.VariableKey, error) {
	if len(space) > maxText || len(name) > maxText {
		return registry.VariableKey{}, fmt.Errorf("%w: space or name is longer than %d bytes", feature.ErrRefused, maxText)
	}
	return registry.VariableKey{Principal: principal, Space: "/" + strings.Trim(space, "/"), Name: name}, nil
}
