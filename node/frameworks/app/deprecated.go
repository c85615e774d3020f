package app

// deprecatedAppFields are the top-level fields of older Marathon versions. Parsing translates them.
type deprecatedAppFields struct {
	Ports     []int    `json:"ports"`
	URIs      []string `json:"uris"`
	IPAddress struct {
		NetworkName string            `json:"networkName"`
		Groups      []string          `json:"groups"`
		Labels      map[string]string `json:"labels"`
		Discovery   struct {
			Ports []struct {
				Number   int               `json:"number"`
				Name     string            `json:"name"`
				Protocol string            `json:"protocol" enum:"tcp udp udp,tcp tcp,udp"`
				Labels   map[string]string `json:"labels"`
			} `json:"ports"`
		} `json:"discovery"`
	} `json:"ipAddress"`
}

// deprecatedDockerFields are the fields of container.docker in older Marathon versions.
type deprecatedDockerFields struct {
	Network      string        `json:"network" enum:"HOST BRIDGE USER"`
	PortMappings []PortMapping `json:"portMappings"`
	Credential   any           `json:"credential"`
}
