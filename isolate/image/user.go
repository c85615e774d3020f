package image

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"

	"github.com/moby/sys/user"
	"golang.org/x/sys/unix"

	"muster/isolate"
)

// findUser looks up a user in an image, whose layers are given uppermost first. The argument who has the form "user" or
// "user:group", with names or numbers. The result home is the user's home directory, or "" if the image defines none.
func findUser(layers []string, who string) (found *isolate.User, home string, err error) {
	passwd, err := readFile(layers, "etc/passwd")
	if err != nil {
		return nil, "", err
	}
	group, err := readFile(layers, "etc/group")
	if err != nil {
		return nil, "", err
	}
	if who == "root" && len(passwd) == 0 {
		who = "0"
	}
	u, err := user.GetExecUser(who, &user.ExecUser{}, bytes.NewReader(passwd), bytes.NewReader(group))
	if err != nil {
		return nil, "", fmt.Errorf("%w: user %q of the image: %w", isolate.ErrStart, who, err)
	}
	return &isolate.User{UID: u.Uid, GID: u.Gid, Groups: u.Sgids}, u.Home, nil
}

// addGroups adds supplementary groups to u. They are given by number or by their names in the image.
func addGroups(u *isolate.User, layers, groups []string) error {
	file, err := readFile(layers, "etc/group")
	if err != nil {
		return err
	}
	more, err := user.GetAdditionalGroups(groups, bytes.NewReader(file))
	if err != nil {
		return fmt.Errorf("%w: docker.parameters: group-add: %w", isolate.ErrStart, err)
	}
	u.Groups = append(u.Groups, more...)
	return nil
}

// readFile reads a small file from an image as a container would see it, without mounting the layers. A missing file is
// returned as empty.
func readFile(layers []string, name string) ([]byte, error) {
links:
	for range 10 {
		for end := 1; end <= len(name); end++ { // any path element may be a symlink into another layer
			if end < len(name) && name[end] != '/' {
				continue
			}
			body, to, err := readTop(layers, name[:end])
			if err != nil || to == "" && end == len(name) {
				return body, err
			}
			if to != "" {
				if !path.IsAbs(to) {
					to = path.Join(path.Dir(name[:end]), to)
				}
				name = path.Join("/", to, name[end:])[1:]
				continue links
			}
		}
	}
	return nil, fmt.Errorf("%w: /%s in the image: too many links", isolate.ErrStart, name)
}

// readTop reads a file from the uppermost layer that contains or hides it. If the file is a symlink, it returns the
// link's target instead of the content.
func readTop(layers []string, name string) (body []byte, to string, err error) {
	for _, layer := range layers {
		root, err := os.OpenRoot(layer)
		if err != nil {
			return nil, "", err
		}
		body, to, hidden, err := readIn(root, name)
		if err = errors.Join(err, root.Close()); err != nil || body != nil || to != "" || hidden {
			return body, to, err
		}
	}
	return nil, "", nil
}

func readIn(root *os.Root, name string) (body []byte, to string, hidden bool, err error) {
	for dir := name; dir != "."; dir = path.Dir(dir) {
		info, err := root.Lstat(dir)
		switch {
		case err != nil && dir == name:
			continue // not in this layer; check whether a parent hides the lower layers
		case errors.Is(err, fs.ErrNotExist):
			continue
		case err != nil:
			return nil, "", true, nil // a parent is not a directory, or is a symlink out of this layer
		case info.Mode()&fs.ModeCharDevice != 0:
			return nil, "", true, nil // the entry is a whiteout
		case dir == name && info.Mode()&fs.ModeSymlink != 0:
			to, err := root.Readlink(name)
			return nil, to, false, err
		case dir == name && info.Mode().IsRegular():
			f, err := root.Open(name)
			if err != nil {
				return nil, "", false, err
			}
			defer f.Close()
			body, err := io.ReadAll(io.LimitReader(f, 1<<20))
			return append([]byte{}, body...), "", true, err
		case info.IsDir() && (dir == name || opaque(root, dir)): // the directory hides any file or symlink in lower layers
			return nil, "", true, nil
		}
	}
	return nil, "", false, nil
}

// opaque reports whether dir is an opaque directory, which hides its content in lower layers.
func opaque(root *os.Root, dir string) bool {
	f, err := root.Open(dir)
	if err != nil {
		return false
	}
	defer f.Close()
	var value [1]byte
	n, err := unix.Fgetxattr(int(f.Fd()), "trusted.overlay.opaque", value[:])
	return err == nil && n == 1 && value[0] == 'y'
}
