package cluster

import (
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/resource"
	"muster/offers/timers"
)

// Offer is one outstanding offer. Its resources count as used while it is out.
type Offer struct {
	ID        string
	Number    int
	Framework *Framework
	Agent     *Agent
	Role      string
	Resources resource.Set // allocated to role
	Made      time.Time
	Expiry    *timers.Timer
}

// SortedOffers returns a framework's offers, the oldest first.
func (f *Framework) SortedOffers() []*Offer { return ByNumber(f.Offers) }

func (f *Framework) OrAll(roles []string) []string {
	if len(roles) == 0 {
		return f.Roles
	}
	return roles
}

func (f *Framework) HasRoles(roles []string) bool {
	return len(resource.RolesWithout(roles, f.Roles)) == 0
}

// Message returns the offer with everything that can be said of it.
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
		AllocationInfo: &mesos.Resource_AllocationInfo{Role: proto.String(o.Role)},
		Unavailability: a.Maintenance.When(),
	}
	for _, e := range Sorted(a.Executors[o.Framework.ID]) {
		msg.ExecutorIds = append(msg.ExecutorIds, e.Info.GetExecutorId())
	}
	if msg.Hostname == nil {
		msg.Hostname = proto.String("")
	}
	return msg
}

// apiURL returns agentURL of the agent, made once.
func (a *Agent) apiURL() *mesos.URL {
	if a.URL == nil {
		a.URL = agentURL(a.Info.GetHostname(), a.Address, a.TLSOnly)
	}
	return a.URL
}

// agentURL returns the address of an agent's API in the form offers carry.
func agentURL(hostname, address string, tlsOnly bool) *mesos.URL {
	colon := strings.LastIndexByte(address, ':')
	if colon < 0 {
		return nil
	}
	n, err := strconv.ParseUint(address[colon+1:], 10, 16)
	if err != nil {
		return nil
	}
	host := strings.Trim(address[:colon], "[]")
	scheme := "http"
	if tlsOnly {
		scheme = "https"
	}
	return &mesos.URL{
		Scheme:  &scheme,
		Address: &mesos.Address{Hostname: proto.String(hostname), Ip: proto.String(host), Port: proto.Int32(int32(n))},
		Path:    proto.String("/slave(1)"),
	}
}
