package dns

import (
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
)

// Handlers returns the HTTP endpoints of Mesos-DNS, by pattern.
func (b *Book) Handlers(version string) map[string]http.Handler {
	answer := func(of func(*Records, *http.Request) any) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			records, err := b.Records(r.Context())
			if err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
				return
			}
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(of(records, r)) // the client may have gone
		})
	}
	return map[string]http.Handler{
		"GET /v1/version": answer(func(*Records, *http.Request) any {
			return map[string]string{
				"Service": "Mesos-DNS", "Version": version, "URL": "https://github.com/mesosphere/mesos-dns",
			}
		}),
		"GET /v1/config": answer(func(*Records, *http.Request) any {
			return map[string]any{
				"Domain": strings.TrimSuffix(Zone, "."), "TTL": ttl, "Port": port, "DnsOn": true, "HttpOn": true,
				"EnumerationOn": true, "IPSources": []string{"netinfo", "host"},
			}
		}),
		"GET /v1/enumerate": answer(func(records *Records, _ *http.Request) any {
			return map[string]any{"frameworks": records.frameworks}
		}),
		"GET /v1/axfr":               answer(zoneTransfer),
		"GET /v1/hosts/{host}":       answer(hosts),
		"GET /v1/services/{service}": answer(services),
	}
}

type hostView struct {
	Host string `json:"host"`
	IP   string `json:"ip"`
}

// hosts returns one empty element for an unknown name, as Mesos-DNS does. So does services.
func hosts(records *Records, r *http.Request) any {
	name := canonical(r.PathValue("host"))
	out := []hostView{}
	for _, a := range records.hosts[name] {
		out = append(out, hostView{name, a.String()})
	}
	if len(out) == 0 {
		out = []hostView{{}}
	}
	return out
}

type serviceView struct {
	Service string `json:"service"`
	Host    string `json:"host"`
	IP      string `json:"ip"`
	Port    string `json:"port"`
}

func services(records *Records, r *http.Request) any {
	out := []serviceView{}
	for _, at := range records.services[canonical(r.PathValue("service"))] {
		for _, a := range records.hosts[at.Host] {
			out = append(out, serviceView{r.PathValue("service"), at.Host, a.String(), strconv.Itoa(int(at.Port))})
		}
	}
	if len(out) == 0 {
		out = []serviceView{{}}
	}
	return out
}

// zoneTransfer returns all records, as Mesos-DNS's models.AXFR.
func zoneTransfer(records *Records, _ *http.Request) any {
	all := map[string]map[string][]string{"As": {}, "AAAAs": {}, "SRVs": {}}
	for name, addrs := range records.hosts {
		for _, a := range addrs {
			set := all[addressType(a)+"s"]
			set[name] = append(set[name], a.String())
		}
	}
	for name, targets := range records.services {
		for _, at := range targets {
			all["SRVs"][name] = append(all["SRVs"][name], at.String())
		}
	}
	return map[string]any{
		"TTL": ttl, "Serial": serial(), "RefreshSeconds": refreshSeconds, "Mname": nameServer, "Rname": hostmaster,
		"Domain": strings.TrimSuffix(Zone, "."), "Records": all,
	}
}
