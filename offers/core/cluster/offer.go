package cluster

import (
	"strconv"
	"strings"
	"time"

	"muster/offers/lib/timers"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// Offer is an outstanding offer. Its resources count as allocated until the offer is removed.
type Offer struct {
	ID        string
	Number    int
	Framework *Framework
	Agent     *Agent
	Role      string
	Group     string       // the group for whose needs a built-in scheduler gets the offer, if any
	share     string       // the group whose fair share the offer counts toward, if any
	Resources resource.Set // allocated to Role
	Created   time.Time
	Expiry    *timers.Timer
}

// SortedOffers returns the framework's offers, oldest first.
func (f *Framework) SortedOffers() []*Offer { return SortOffers(f.Offers) }

func (f *Framework) RolesOrAll(roles []string) []string {
	if len(roles) == 0 {
		return f.Roles
	}
	return roles
}

func (f *Framework) HasRoles(roles []string) bool {
	return len(resource.RolesWithout(roles, f.Roles)) == 0
}

// Message returns the complete protobuf form of the offer.
func (o *Offer) Message() *mesos.Offer {
	a := o.Agent
	msg := &mesos.Offer{
		Id:             OfferID(o.ID),
		FrameworkId:    o.Framework.Info.GetId(),
		AgentId:        a.Info.GetId(),
		Hostname:       a.Info.Hostname,
		Url:            a.apiURL(),
		Domain:         a.Info.GetDomain(),
		Resources:      o.Resources.Proto(),
		Attributes:     a.Info.GetAttributes(),
		AllocationInfo: &mesos.Resource_AllocationInfo{Role: new(o.Role)},
		Unavailability: a.Maintenance.Period(),
	}
	for _, e := range SortedValues(a.Executors[o.Framework.ID]) {
		msg.ExecutorIds = append(msg.ExecutorIds, e.Info.GetExecutorId())
	}
	if o.Group != "" {
		msg.Group = new(o.Group)
	}
	if msg.Hostname == nil {
		msg.Hostname = new("")
	}
	return msg
}

// apiURL returns the URL of the agent's API, which it computes on first use.
func (a *Agent) apiURL() *mesos.URL {
	if a.URL == nil {
		a.URL = agentURL(a.Info.GetHostname(), a.Address, a.TLSOnly)
	}
	return a.URL
}

// agentURL returns the URL of an agent's API for use in offers, or nil if address is invalid.
func agentURL(hostname, address string, tlsOnly bool) *mesos.URL {
	host, port, found := strings.CutLast(address, ":")
	if !found {
		return nil
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return nil
	}
	host = strings.Trim(host, "[]")
	scheme := "http"
	if tlsOnly {
		scheme = "https"
	}
	return &mesos.URL{
		Scheme:  &scheme,
		Address: &mesos.Address{Hostname: new(hostname), Ip: new(host), Port: new(int32(n))},
		Path:    new("/slave(1)"),
	}
}
