package cron

import (
	"fmt"
	"time"
	_ "time/tzdata" // any node can become the leader, including one without /usr/share/zoneinfo
)

// LoadZone returns the time zone with the given IANA name. It prefers the machine's time zone database, which may be
// newer than the database embedded in the binary. It rejects names whose meaning depends on the machine.
func LoadZone(name string) (*time.Location, error) {
	zone, err := time.LoadLocation(name)
	if err != nil || name == "" || name == "Local" || name == "localtime" {
		return nil, fmt.Errorf("unknown time zone %.80q: expected an IANA name such as UTC or Europe/Berlin", name)
	}
	return zone, nil
}
