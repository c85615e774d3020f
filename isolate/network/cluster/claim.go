package cluster

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/vishvananda/netlink"

	"muster/isolate/network/netns"
)

// ErrClaimed means that another node in this network namespace has the tunnel device.
var ErrClaimed = errors.New("another node on this machine uses the cluster network")

// Claim reserves the network namespace's cluster network for the node that owns dir, which must exist. It creates the
// tunnel device, and records dir as its alias. The claim lasts until Remove, a reboot or the deletion of dir.
func Claim(dir string) error {
	_, err := claimDevice(dir)
	return err
}

// claimDevice returns the tunnel device. A new device is down.
func claimDevice(dir string) (netlink.Link, error) {
	link, err := findDevice()
	if err != nil || link != nil && link.Attrs().Alias == aliasFor(dir) {
		return link, err
	}
	unlock, err := netns.Lock()
	if err != nil {
		return nil, err
	}
	defer unlock()
	if link, err = findDevice(); link == nil && err == nil {
		if err := createDevice(); err != nil {
			return nil, fmt.Errorf("create device %s: %w", Device, err)
		}
		link, err = netlink.LinkByName(Device)
	}
	if err != nil {
		return nil, err
	}
	if claimedByOther(link, dir) {
		return nil, fmt.Errorf("%w: device %s belongs to %s", ErrClaimed, Device, link.Attrs().Alias)
	}
	if err := netlink.LinkSetAlias(link, aliasFor(dir)); err != nil {
		return nil, fmt.Errorf("set the alias of device %s: %w", Device, err)
	}
	return link, nil
}

// maxAlias is the length limit of a device's alias in bytes.
const maxAlias = 255

// aliasFor returns the canonical path of dir, or a hash of it if it is too long.
func aliasFor(dir string) string {
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		dir = resolved
	}
	if len(dir) > maxAlias {
		return fmt.Sprintf("%x", sha256.Sum256([]byte(dir)))
	}
	return dir
}

// claimedByOther reports whether the device belongs to a directory other than dir that still exists.
func claimedByOther(link netlink.Link, dir string) bool {
	alias := link.Attrs().Alias
	if alias == "" || alias == aliasFor(dir) {
		return false
	}
	_, err := os.Stat(alias)
	return !filepath.IsAbs(alias) || !errors.Is(err, fs.ErrNotExist)
}

// Remove removes the tunnel device, the routes and the rules, unless they belong to a node other than the one that owns
// dir. Running containers keep their addresses, their host ports and their access to the site's network.
func Remove(dir string) error {
	link, err := findDevice()
	if err != nil || link != nil && claimedByOther(link, dir) {
		return err
	}
	m, err := inspectMachine()
	if err != nil || link == nil && len(m.routes) == 0 {
		return err
	}
	unlock, err := netns.Lock()
	if err != nil {
		return err
	}
	defer unlock()
	if link, err = findDevice(); err != nil || link != nil && claimedByOther(link, dir) {
		return err
	}
	// The device goes last, so that a later call finds what this one fails to remove.
	if err := unconfigure(link, m); err != nil || link == nil {
		return err
	}
	if err := netlink.LinkDel(link); err != nil {
		return fmt.Errorf("remove device %s: %w", Device, err)
	}
	return nil
}
