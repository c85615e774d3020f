package translate

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/node/frameworks/definition"
	"muster/node/secrets/catalog"
)

// takeSecretsAndConfigs mounts the entries of the service's keys secrets and configs.
func (s *service) takeSecretsAndConfigs() {
	for i := range s.config.Secrets {
		s.takeReference(catalog.Secret, (*types.FileReferenceConfig)(&s.config.Secrets[i]), "/run/secrets")
	}
	for i := range s.config.Configs {
		s.takeReference(catalog.Config, (*types.FileReferenceConfig)(&s.config.Configs[i]), "/")
	}
}

func (s *service) takeReference(kind catalog.Kind, r *types.FileReferenceConfig, dir string) {
	name := take(&r.Source)
	target := cmp.Or(take(&r.Target), name)
	if !path.IsAbs(target) {
		target = path.Join(dir, target)
	}
	owner := func(field, text string) *int {
		id, err := strconv.Atoi(text)
		if err != nil && text != "" {
			s.failAt(string(kind)+"s."+field, "got %q, expected a number", text)
		}
		if err != nil {
			return nil
		}
		return &id
	}
	ref := definition.Secret{Source: s.storedName(kind, name), UID: owner("uid", take(&r.UID)), GID: owner("gid", take(&r.GID))}
	if mode := take(&r.Mode); mode != nil {
		ref.Mode = fmt.Sprintf("%04o", *mode)
	}
	v := definition.Volume{ContainerPath: target}
	// Docker mounts a file read-only, but copies other content into the container.
	switch object := s.object(kind, name); {
	case bool(object.External):
	case object.File != "":
		ref.Mode = cmp.Or(ref.Mode, s.publicFileMode(kind, ref.Source, object.File))
	case kind == catalog.Config && !s.Project.Services[s.Name].ReadOnly:
		v.Mode, ref.Mode = "RW", cmp.Or(ref.Mode, "0444")
	}
	s.mountItem(kind, name, ref, v)
}

// object returns an entry of the top-level key secrets or configs.
func (t *translator) object(kind catalog.Kind, name string) types.FileObjectConfig {
	if kind == catalog.Secret {
		return types.FileObjectConfig(t.Project.Secrets[name])
	}
	return types.FileObjectConfig(t.Project.Configs[name])
}

// mountItem mounts a secret or a config. The argument name is the preferred name of its entry in the definition.
func (s *service) mountItem(kind catalog.Kind, name string, ref definition.Secret, v definition.Volume) {
	field := string(kind) + "s"
	refs, _ := s.fields[field].(map[string]definition.Secret)
	if refs == nil {
		refs = map[string]definition.Secret{}
		s.fields[field] = refs
	}
	if _, taken := refs[name]; taken { // mounted twice, possibly with different owners
		name = fmt.Sprintf("%s-%d", name, len(refs))
	}
	if refs[name] = ref; kind == catalog.Secret {
		v.Secret = name
	} else {
		v.Config = name
	}
	s.volumeMounts = append(s.volumeMounts, v)
	s.labelItem(kind, ref.Source)
}

// labelItem records that the service uses a secret or config, if that belongs to the project. It is then uploaded with
// the service, and is a part of its releases.
func (s *service) labelItem(kind catalog.Kind, stored string) {
	if slices.ContainsFunc(s.out.Items, func(i Item) bool { return i.Kind == kind && i.Name == stored }) {
		s.addToLabel(ItemsLabel, string(kind)+":"+stored)
	}
}

// resolveRouteSecrets replaces the names of top-level secrets in x-muster.expose with their names in the cluster. It
// leaves values of the wrong type to the validation.
func (s *service) resolveRouteSecrets() {
	routes, isList := s.extra["expose"].([]any)
	if !isList {
		return
	}

	routes = slices.Clone(routes) // services may share them through a YAML anchor
	for i := range routes {
		route, isObject := routes[i].(map[string]any)
		if !isObject {
			continue
		}
		route = maps.Clone(route)
		for _, field := range []string{string(catalog.CertificateField), string(catalog.PasswordField)} {
			if name, _ := route[field].(string); name != "" {
				route[field] = s.routeSecret(field, name)
			}
		}
		routes[i] = route
	}
	s.extra["expose"] = routes
}

// routeSecret returns the cluster's name for a top-level secret, or for an absolute name.
func (s *service) routeSecret(field, name string) string {
	if _, declared := s.Project.Secrets[name]; declared {
		name = s.storedName(catalog.Secret, name)
	} else if !path.IsAbs(name) {
		s.failAt(extensionKey+".expose."+field, "got %q, expected an entry of the top-level key secrets, or the "+
			"absolute name of a secret in the cluster", name)
	}
	s.labelItem(catalog.Secret, name)
	return name
}

// storedName returns the cluster's name for an entry of the top-level key secrets or configs. On first use, it adds
// the content to the project's items.
func (t *translator) storedName(kind catalog.Kind, name string) string {
	key := string(kind) + "s." + name
	if stored, ok := t.stored[key]; ok {
		return stored
	}
	object := t.object(kind, name)
	stored := t.out.Group + "/" + strings.TrimPrefix(object.Name, t.Project.Name+"_")
	if object.External {
		stored = t.externalName(kind, key, object.Name)
	} else {
		t.addObject(Item{Kind: kind, Name: stored}, key, object)
	}
	t.stored[key] = stored
	return stored
}

// externalName finds an existing secret or config, in the project's group or else in its parent.
func (t *translator) externalName(kind catalog.Kind, key, name string) string {
	candidates := []string{t.out.Group + "/" + name, "/" + QualifiedName(t.Parent, name)}
	if path.IsAbs(name) {
		candidates = []string{name}
	}
	if t.Stored == nil {
		return candidates[0]
	}
	for _, candidate := range candidates {
		if t.Stored(kind, candidate) {
			return candidate
		}
	}
	if last := candidates[len(candidates)-1]; t.ParentIsHidden && path.Dir(last) == t.Parent {
		return last // the cluster checks it
	}
	t.fail(key+".external", "the cluster has no such %s: create it with `muster %[1]s set %s`", kind, candidates[0])
	return candidates[0]
}

func (t *translator) addObject(item Item, key string, object types.FileObjectConfig) {
	if object.Environment != "" {
		item.VariableKey = key + ".environment"
	}
	var err error
	switch value, set := t.Project.Environment[object.Environment]; {
	case object.File != "":
		key += ".file"
		if item.Content, err = t.Read(object.File); err == nil && !item.Content.IsDir() {
			item.Content[0].Mode = 0 // readable by all of the container's users, as in Swarm
		}
	case object.Environment != "" && object.Content == "": // the loader also resolves the variables of an include
		if key += ".environment"; !set {
			err = errors.New("the variable " + object.Environment + " is not set")
		}
		item.Content = catalog.Value([]byte(value))
	default:
		item.Content = catalog.Value([]byte(object.Content))
	}
	if err == nil {
		err = t.addItem(item)
	}
	if err != nil {
		t.fail(key, "%v", err)
	}
}

func (t *translator) addItem(item Item) error {
	if _, err := catalog.CleanName(item.Name); err != nil {
		return err
	}
	for _, other := range t.out.Items {
		if other.Kind == item.Kind && other.Name == item.Name {
			if !other.Content.Equal(item.Content) {
				return fmt.Errorf("another %s is also named %s", item.Kind, item.Name)
			}
			return nil
		}
	}
	t.out.Items = append(t.out.Items, item)
	return item.Content.Validate(item.Kind)
}

// usedObject returns a top-level secret or config without the fields that storedName and takeBuild use.
func usedObject(o types.FileObjectConfig) types.FileObjectConfig {
	o.Name, o.File, o.Environment, o.Content, o.External = "", "", "", "", false
	return o
}
