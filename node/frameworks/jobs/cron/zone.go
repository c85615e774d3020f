package cron

import (
	"fmt"
	"path"
	"sync"
	"time"
	_ "time/tzdata" // any node can become the leader, including one without /usr/share/zoneinfo
)

// zones caches *time.Location by name, because time.LoadLocation reads a file on every call.
var zones sync.Map

// LoadZone returns the time zone with an IANA name. It prefers the machine's database, which may be newer than the
// one in the binary. It rejects names that mean something different on each machine.
func LoadZone(name string) (*time.Location, error) {
	if zone, ok := zones.Load(name); ok {
		return zone.(*time.Location), nil
	}
	zone, err := time.LoadLocation(name)
	if err != nil || name == "" || name == "Local" || name == "localtime" {
		return nil, fmt.Errorf("unknown time zone %.80q: expected an IANA name such as UTC or Europe/Berlin", name)
	}
	if path.Clean(name) == name { // a file has endless spellings, such as Europe//Berlin
		zones.Store(name, zone)
	}
	return zone, nil
}
