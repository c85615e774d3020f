package nameserver

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/node/netmap"
)

// directProjects is like composeProjects, but names resolve to containers. The client is the second replica.
func directProjects(t *testing.T, started time.Time) (*handler, *netmap.Map) {
	h, m, c := composeProjects(t)
	c.Instance, c.Started = "1", started
	if err := c.Register(h.containers.dir); err != nil {
		t.Fatal(err)
	}
	for _, s := range m.Services {
		if s.Compose != nil {
			s.Compose.Single, s.Compose.UsesVIP = false, s.Compose.Group == "/blog"
		}
	}
	db := m.Services["db.shop.muster"]
	db.Backends = append(db.Backends[:2], unreadyContainer(1, "10.213.1.8"))
	m.Services["vault.shop.muster"].Backends = []netmap.Backend{unreadyContainer(0, "10.213.1.9")}
	return h, m
}

func unreadyContainer(index int, address string) netmap.Backend {
	return netmap.Backend{Index: &index, Address: ip(address), Own: true, State: netmap.Unready}
}

func TestProjectNamesResolveToContainers(t *testing.T) {
	h, m := directProjects(t, time.Time{})
	m.Services["cache.muster"] = m.Services["idle.muster"]
	m.Services["app.blog.muster"].Aliases = []string{"cache"}
	m.Services["web.shop.muster"].Compose.ContainerName = "www"
	expectAnswers(t, h, composeClient, map[string]string{
		"A db":                        "10.213.1.8, 10.213.2.7",
		"A main_db.compose.internal":  "10.213.1.8, 10.213.2.7",
		"AAAA db.compose.internal":    "",
		"A db.shop.muster":            "10.214.1.1",
		"A web":                       "10.213.0.9, 10.213.2.9",
		"A app.compose.internal":      "10.214.1.5",
		"A idle.compose.internal":     "10.214.0.3",
		"A db.blog.compose.internal":  "10.214.1.6",
		"A cache.compose.internal":    "NXDOMAIN", // stopped; no other service takes its name
		"A vault.compose.internal":    "NXDOMAIN",
		"PTR 8.1.213.10.in-addr.arpa": "shop-db-2.shop_default.",
		"A shop-db-2.shop_default":    "10.213.1.8",
		"PTR 9.0.213.10.in-addr.arpa": "www.shop_default.",
		"PTR 9.1.213.10.in-addr.arpa": "NXDOMAIN", // in another network
	})
}

func TestShortNamesStayInTheProjectsNetworks(t *testing.T) {
	h, m := directProjects(t, time.Time{})
	m.Services["web.shop.muster"].Compose.StaysInNetworks = true
	expectAnswers(t, h, composeClient, map[string]string{
		"A idle.compose.internal":    "NXDOMAIN",
		"A idle.muster":              "10.214.0.3",
		"A db.blog.compose.internal": "10.214.1.6",
		"A app.compose.internal":     "10.214.1.5",
	})
}

func TestOnlyNewContainerWaitsForItsPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, before := directProjects(t, time.Now())
		_, after := directProjects(t, time.Now())
		after.Services["cache.shop.muster"].Backends = []netmap.Backend{unreadyContainer(0, "10.213.1.20")}
		start := time.Now()
		h.sources.currentMap = func() *netmap.Map {
			if time.Since(start) < time.Second {
				return before
			}
			return after
		}
		expectAnswers(t, h, composeClient, map[string]string{"A cache": "10.213.1.20", "A vault": "NXDOMAIN"})
		old, _ := directProjects(t, start.Add(-startupPeriod))
		expectAnswers(t, old, composeClient, map[string]string{"A cache": "NXDOMAIN"})
		if waited := time.Since(start); waited != time.Second {
			t.Errorf("waited %v, want 1s", waited)
		}
	})
}

// A leader of 0.7.0 sends such a service without UsesVIP.
func TestServiceWithoutEditionResolvesToItsVirtualIP(t *testing.T) {
	h, m := directProjects(t, time.Time{})
	m.Services["db.shop.muster"].Compose.CurrentEdition = false
	expectAnswers(t, h, composeClient, map[string]string{"A db": "10.214.1.1", "A db.compose.internal": "10.214.1.1"})
}
