package zookeeper

import (
	"fmt"
	"net"
	"path"
	"strings"
)

// Location is a location in ZooKeeper, written as zk://user:secret@host:port,host:port/path.
type Location struct {
	Servers []string // host:port
	Path    string
	auth    string // user:secret, or "" for no authentication
}

// Parse parses a location in the format of the Mesos flag --zk. Mesos: src/zookeeper/url.cpp.
func Parse(text string) (Location, error) {
	wrong := func(why string) (Location, error) {
		return Location{}, fmt.Errorf("%s: expected a URL such as zk://host:2181,host:2181/mesos", why)
	}
	rest, is := strings.CutPrefix(strings.TrimSpace(text), "zk://")
	if !is {
		return wrong("it does not begin with zk://")
	}
	var p Location
	if auth, after, found := strings.CutLast(rest, "@"); found {
		p.auth, rest = auth, after
		if user, _, pair := strings.Cut(p.auth, ":"); !pair || user == "" {
			return wrong("the part before @ is not user:secret")
		}
	}
	servers, below, _ := strings.Cut(rest, "/")
	if p.Path = path.Clean("/" + below); p.Path == "/" {
		return wrong("it names no path")
	}
	for s := range strings.SplitSeq(servers, ",") {
		if s = strings.TrimSpace(s); s == "" {
			return wrong("it names no server, or an empty one")
		}
		if _, _, err := net.SplitHostPort(s); err != nil {
			s = net.JoinHostPort(strings.Trim(s, "[]"), "2181")
		}
		if host, port, err := net.SplitHostPort(s); err != nil || host == "" || port == "" {
			return wrong(fmt.Sprintf("%q is not host:port", s))
		}
		p.Servers = append(p.Servers, s)
	}
	return p, nil
}

// String returns the location without credentials.
func (p Location) String() string { return "zk://" + strings.Join(p.Servers, ",") + p.Path }
