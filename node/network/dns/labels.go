package dns

import (
	"slices"
	"strconv"
	"strings"

	"muster/node/netmap/dnsname"
	"muster/node/network/dns/record"
)

// Framework names of the built-in schedulers.
const (
	ServicesFramework = record.ServicesFramework
	jobsFramework     = "metronome"
)

// ServiceName returns the DNS name of a service or pod, such as web-shop.marathon.mesos for the ID /shop/web. If the
// hyphenated label would be too long, it returns the dotted form, web.shop.marathon.mesos.
func ServiceName(id string) string {
	parts := strings.Split(strings.Trim(id, "/"), "/")
	slices.Reverse(parts)
	name, suffix := strings.Join(parts, "."), "."+ServicesFramework+"."+record.Zone
	if len(name) <= record.MaxLabel || !record.IsValidName(dnsname.SanitizeName(name)+suffix) {
		name = dnsname.SanitizeLabel(name)
	}
	return strings.TrimSuffix(dnsname.SanitizeName(name)+suffix, ".")
}

// InstanceName returns the DNS name of one instance of a service or pod: 0.db-shop.marathon.mesos for index 0 of
// /shop/db.
func InstanceName(id string, index int) string { return strconv.Itoa(index) + "." + ServiceName(id) }
