package diagnose

import (
	"time"

	"muster/node/netmap/route"
	"muster/node/network/ingress/certs"
)

// certificateMargin is the remaining lifetime below which an ingress certificate is reported as expiring. It is
// limited to a quarter of the whole lifetime, because certificates are renewed when a third is left.
const certificateMargin = 36 * time.Hour

// suppliedMargin replaces certificateMargin for a certificate that a person may have to renew.
const suppliedMargin = 14 * 24 * time.Hour

// Metrics returns the metrics of the cluster network and the ingress, keyed by name. Metrics of disabled features are
// 0.
func (s *Status) Metrics(now time.Time) map[string]float64 {
	counts := map[string]int{
		"network/enabled":         boolToInt(s.Enabled),
		"network/map_current":     boolToInt(s.Map.Current && s.Map.Error == ""),
		"network/map_nodes":       s.Map.Nodes,
		"network/map_services":    s.Map.Services,
		"network/map_omissions":   len(s.Map.Omitted),
		"network/tunnel_running":  boolToInt(s.Tunnel.Running && s.Tunnel.Error == ""),
		"network/tunnel_restarts": s.Tunnel.Restarts,
		"network/rules_failing":   boolToInt(s.Rules.Error != ""),
		"network/range_clashes":   len(s.Rules.Clashes),
		"network/firewall_blocks": len(s.Rules.Firewall),

		"network/peers_direct":      s.Tunnel.Direct,
		"network/peers_relayed":     s.Tunnel.Relayed,
		"network/peers_unreachable": s.Tunnel.Unreachable,

		"ingress/services_exposed": s.Map.Exposed,
		"ingress/enabled":          0, "ingress/running": 0, "ingress/problems": 0, "ingress/certificates_expiring": 0,
	}
	values := map[string]float64{
		"network/bytes_sent": float64(s.Tunnel.Sent), "network/bytes_received": float64(s.Tunnel.Received),
	}
	if i := s.Ingress; i != nil {
		counts["ingress/enabled"], counts["ingress/running"] = 1, boolToInt(i.Process.Running)
		counts["ingress/problems"] = len(i.Problems)
		counts["ingress/certificates_expiring"] = len(s.expiringHosts(now))
		const remaining = "ingress/certificate_remaining_secs"
		for _, c := range i.Certificates {
			left := c.Expires.Sub(now).Seconds()
			if least, found := values[remaining]; c.Source != "" && (!found || left < least) {
				values[remaining] = left
			}
		}
	}
	for name, n := range counts {
		values[name] = float64(n)
	}
	return values
}

// expiringHosts returns the hosts whose certificates have expired or are about to.
func (s *Status) expiringHosts(now time.Time) (hosts []string) {
	for _, c := range s.Ingress.Certificates {
		if isExpiring(c, now) {
			hosts = append(hosts, c.Host)
		}
	}
	return hosts
}

func isExpiring(c certs.HostStatus, now time.Time) bool {
	lifetime := c.Expires.Sub(c.ValidFrom)
	margin := min(certificateMargin, lifetime/4)
	isSupplied := c.Source == route.FileCertificate || c.Source == route.SecretCertificate
	if isSupplied && lifetime > 2*suppliedMargin { // a program renews shorter ones
		margin = suppliedMargin
	}
	return c.Source != "" && c.Expires.Sub(now) < margin
}

// CertificateProblems describes, by host, the certificates that are missing, faulty or about to expire.
func (s *Status) CertificateProblems(now time.Time) map[string]string {
	if s.Ingress == nil {
		return nil
	}
	found := map[string]string{}
	for _, c := range s.Ingress.Certificates {
		if c.Problem != nil {
			found[c.Host] = c.Problem.Error()
		} else if isExpiring(c, now) {
			found[c.Host] = "the certificate for " + c.Host + " is valid until " + c.Expires.UTC().Format(time.RFC3339)
		}
	}
	return found
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}
