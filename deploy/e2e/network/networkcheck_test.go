package network

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/google/nftables"

	"muster/deploy/e2e"
)

func TestNetworkCommandsExplainPathsAndFaults_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c := e2e.StartCompany(t)
	web := containerPeer(c.ShopA)
	db := peer{name: "db", at: c.ShopB, container: true, port: 5432, fields: e2e.Object{"allowFrom": []string{web.id()}}}
	deployPeers(c, "1", web, db)

	// Run the commands on the office node. They concern other nodes, so every request has to be forwarded.
	ask := c.Office.AwaitOutput
	ask("network check cloud shop-a", e2e.Succeeds, "path ok direct, to 198.18.0.3:", "packet ok")
	ask("network check cloud shop-b", e2e.Succeeds, "path warning relayed", "packet ok")
	ask("network", e2e.Succeeds, "traffic to shop-b is relayed")
	ask("network cloud", e2e.Succeeds, "direct 198.18.0.3:", "relayed", "ingress listening on 80 443")
	ask("network services /shop/db", e2e.Succeeds, "db.shop.muster", "5432 1/1 /shop/shop-a-box", "shop-b ready")
	ask("service show /shop/db", e2e.Succeeds, "dns db.shop.muster")
	ask("__complete network check cloud db", e2e.Succeeds, "db.shop.muster")

	ask("network check cloud /shop/shop-a-box", e2e.Succeeds, "name ok", "connect ok")
	ask("network check cloud /shop/shop-a-box:9", e2e.Fails, "packet ok", "connect failed", "connection refused")
	ask("network check cloud /shop/db", e2e.Fails, "allowFrom failed")
	ask("network check /shop/shop-a-box /shop/db", e2e.Succeeds, "allowFrom ok", "packet ok")
	ask("network check cloud /shop/none -o json", e2e.Fails, `"failed": "name"`)

	b := e2e.OpenBrowser(t, 1280, 800)
	page := forwardAPI(t, c.Office)
	e2e.NoError(t, b.Open(page))
	e2e.NoError(t, b.Fill("[name=secret]", c.Office.Node.Token))
	e2e.NoError(t, b.Click("Sign in"))
	e2e.NoError(t, b.Click("Network"))
	e2e.NoError(t, b.WaitForText("4 nodes at 4 sites", "db.shop.muster"))
	e2e.NoError(t, b.Click("cloud"))
	e2e.NoError(t, b.WaitForText("Network of cloud", "relayed", "198.18.0.3:"))

	e2e.NoError(t, c.ShopA.Do(dropForwardedPackets))
	ask("network check cloud /shop/shop-a-box", e2e.Fails, "firewall warning shop-a:", "connect failed")

	c.ShopB.StopDaemon()
	c.ShopB.StartDaemon("--cluster-network", "off")
	ask = c.Cloud.AwaitOutput // the cloud node reaches the restarted daemon without a relay
	ask("network check cloud shop-b", e2e.Fails, "shop-b is outside the cluster network: cluster_network is off")
	ask("doctor", e2e.AnyExit, "shop-b: outside the cluster network", "shop-a: a firewall drops")
}

// dropForwardedPackets installs a firewall policy that drops forwarded packets, as Docker does.
func dropForwardedPackets() error {
	conn, err := nftables.New()
	if err != nil {
		return err
	}
	conn.AddChain(&nftables.Chain{
		Table: conn.AddTable(&nftables.Table{Family: nftables.TableFamilyIPv4, Name: "filter"}), Name: "FORWARD",
		Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookForward, Priority: nftables.ChainPriorityFilter,
		Policy: new(nftables.ChainPolicyDrop),
	})
	return conn.Flush()
}

// forwardAPI forwards a port in the test's network namespace to the machine's API, and returns the URL of that port.
func forwardAPI(t *testing.T, l *e2e.Site) string {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: "127.0.0.1:5050"})
	proxy.Transport = &http.Transport{DialContext: l.Node.Dial, DisableKeepAlives: true}
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	return server.URL
}
