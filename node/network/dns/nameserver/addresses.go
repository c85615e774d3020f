package nameserver

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"slices"

	"muster/isolate/lib/durable"
)

// taskAddresses records the name server addresses of the tasks in the host's network. A task keeps the address that it
// started with, whichever settings later daemons have.
type taskAddresses struct {
	Current netip.Addr              `json:"current"`          // for new tasks
	Former  map[netip.Addr][]string `json:"former,omitempty"` // with the IDs of the containers that may still use each
}

// switchTo returns the record for a daemon that gives new tasks an address, and has found the given containers.
func (a taskAddresses) switchTo(address netip.Addr, containers []string) taskAddresses {
	next := taskAddresses{Current: address, Former: map[netip.Addr][]string{}}
	for former, users := range a.Former {
		next.Former[former] = slices.DeleteFunc(slices.Clone(users), func(id string) bool {
			return !slices.Contains(containers, id)
		})
	}
	next.Former[a.Current] = containers
	maps.DeleteFunc(next.Former, func(former netip.Addr, users []string) bool {
		return !former.IsValid() || former == address || len(users) == 0
	})
	return next
}

func readTaskAddresses(file string) (a taskAddresses, err error) {
	data, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return a, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &a)
	}
	return a, err
}

func (a taskAddresses) write(file string) error {
	data, err := json.Marshal(a)
	if err != nil || file == "" {
		return err
	}
	return durable.Swap(file, data, 0o600)
}

// openAddresses selects the address for new tasks, and listens on it, on Config.Explicit and on the addresses of
// running tasks. It fails only if new tasks would have no name server.
func (s *Server) openAddresses() error {
	recorded, err := readTaskAddresses(s.cfg.AddressFile)
	if err != nil {
		s.log.Warn("failed to read the name server addresses of running tasks", "err", err)
	}
	primary, secondary := s.cfg.defaultAddresses()
	explicit := s.cfg.Explicit
	// A LAN address only adds a listener, unless the default address is taken.
	added := explicit.IsValid() && !explicit.IsLoopback()
	if s.address = cmp.Or(explicit, primary); added && s.listenIfFree(primary) {
		s.address = primary
	}
	if s.address == primary && s.address != explicit {
		if s.listenIfFree(secondary); !secondary.IsValid() && primary != s.cfg.Address {
			s.log.Info("not serving DNS on an address that resolv.conf lists as a resolver; "+
				"set dns to that address if muster should serve it", "address", s.cfg.Address, "dns", primary)
		}
	}
	recorded.Current = cmp.Or(recorded.Current, primary) // tasks may run although the record is missing
	next := recorded.switchTo(s.address, s.cfg.Containers)
	former := slices.SortedFunc(maps.Keys(next.Former), netip.Addr.Compare)
	s.handler.update(func(to *sources) { to.Primary, to.Former = cmp.Or(explicit, primary), former })
	if err := s.listen(s.address); err != nil {
		return err
	}
	for _, at := range append(former, explicit) {
		s.listenIfFree(at)
	}
	if err := next.write(s.cfg.AddressFile); err != nil {
		s.log.Warn("failed to record the name server address of tasks", "err", err)
	}
	return nil
}

// listenIfFree listens on an address that the server can work without, and reports whether it has succeeded.
func (s *Server) listenIfFree(at netip.Addr) bool {
	if !at.IsValid() {
		return false
	}
	err := s.listen(at)
	if err != nil && at == s.cfg.Explicit {
		s.log.Warn("failed to serve DNS on the address of the setting dns", "address", at, "err", err)
	} else if err != nil {
		s.log.Info("DNS is not served on an optional address", "address", at, "err", err)
	}
	return err == nil
}
