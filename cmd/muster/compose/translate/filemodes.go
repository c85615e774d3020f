package translate

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/secrets/catalog"
)

// Permissions holds the mode and the owner of a local file.
type Permissions struct {
	Mode     uint32
	UID, GID int
}

// applyFileModes gives the configs of bind mounts the modes of the local files. It returns the owners of the configs
// that have files which not everyone may read, by name.
func (t *translator) applyFileModes() map[string]*Permissions {
	owners := map[string]*Permissions{}
	for _, item := range t.out.Items {
		if item.local == "" || t.Stat == nil {
			continue
		}
		for i, f := range item.Content {
			if f.Dir {
				continue
			}
			p, err := t.Stat(filepath.Join(item.local, f.Path))
			if err != nil {
				t.fail("volumes", "%v", err)
				continue
			}
			if p.Mode&0o004 == 0 {
				owner := cmp.Or(owners[item.Name], &p)
				if owners[item.Name] = owner; p.UID != owner.UID || p.GID != owner.GID {
					t.fail("volumes", "%s has another owner than the other private files of its mount: "+
						"give them one owner, or mount it separately", filepath.Join(item.local, f.Path))
					continue
				}
			}
			item.Content[i].Mode = p.Mode
		}
	}
	return owners
}

// publicFileMode returns the mode of an item's local file if everyone may read it, and otherwise "". Only the owner's
// write permission is kept, so that the umask of a checkout does not restart the service.
func (t *translator) publicFileMode(kind catalog.Kind, name, file string) string {
	isFile := func(i Item) bool { return i.Kind == kind && i.Name == name && !i.Content.IsDir() }
	if t.Stat == nil || !slices.ContainsFunc(t.out.Items, isFile) {
		return ""
	}
	p, err := t.Stat(file)
	if err != nil {
		t.fail(string(kind)+"s", "%v", err)
	}
	if p.Mode&0o444 != 0o444 {
		return ""
	}
	return fmt.Sprintf("%04o", p.Mode&0o755)
}

// bindReference returns the reference to the config of a bind mount. Its files belong to the container's user by
// default. A container that starts as root may switch to the local owner, who must still be able to read private files.
func (s *service) bindReference(config string) definition.Secret {
	ref := definition.Secret{Source: config}
	user, _ := s.fields["user"].(string)
	if d := s.image().Defaults; d != nil {
		user = cmp.Or(user, d.User)
	}
	if owner := s.fileOwners[config]; owner != nil && isRootUser(user) {
		ref.UID, ref.GID = &owner.UID, &owner.GID
	}
	return ref
}
