package machine

import (
	"errors"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"strings"

	"muster/isolate/network/steer"
	"muster/node/config"
	"muster/node/network/dns/nameserver"
)

// openNames starts the DNS server. If DNS is off or its address is taken, the node runs without one and openNames
// returns nil.
func openNames(cfg config.Config, clusterNetwork bool, log *slog.Logger) *nameserver.Server {
	if at, err := cfg.NameServer(); err == nil && at.IsValid() { // cfg.Defaults has already reported an error
		if cfg.DNS == "" {
			at = netip.Addr{}
		}
		server, err := nameserver.NewServer(nameserver.Config{
			Address: cfg.DefaultNameServer(), Explicit: at, ResolvConf: "/etc/resolv.conf",
			AddressFile: cfg.NetworkDir() + ".dns.json", Containers: listContainers(cfg, log),
			SharesNetwork: !clusterNetwork && hasSharedNetwork(cfg, log),
			Dir:           cfg.ClusterNetworkDir(), ClusterNetwork: clusterNetwork, API: listenAddress(cfg.API),
			Steer: func(port uint16) (nameserver.Steering, error) { return steer.Open(port) },
		}, log)
		if err == nil {
			return server
		}
		log.Warn("tasks cannot resolve .mesos names: set dns to a free address in 127.0.0.0/8, or to off", "err", err)
	}
	if err := nameserver.Release(cfg.ClusterNetworkDir()); err != nil {
		log.Warn("failed to stop the DNS server of muster-net", "err", err)
	}
	return nil
}

// listContainers returns the IDs of the containers that earlier daemons have started and not yet removed.
func listContainers(cfg config.Config, log *slog.Logger) (ids []string) {
	entries, err := os.ReadDir(cfg.ContainerDir())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("failed to list the containers that may use a former DNS address", "err", err)
	}
	for _, e := range entries {
		if e.IsDir() && !strings.HasPrefix(e.Name(), ".") {
			ids = append(ids, e.Name())
		}
	}
	return ids
}

// listenAddress parses an address such as 10.0.0.1:5050 or :5050. It returns the zero value for a host name.
func listenAddress(text string) netip.AddrPort {
	if strings.HasPrefix(text, ":") {
		text = "0.0.0.0" + text
	}
	at, _ := netip.ParseAddrPort(text)
	return at
}
