package apitypes

// SecurePath is the route that secures a cluster.
const SecurePath = "/muster/v1/secure"

// SecureRequest is the body of POST SecurePath.
type SecureRequest struct {
	Admin string `json:"admin,omitempty"` // an admin to create; required if the cluster has none
	Force bool   `json:"force,omitempty"` // accept the risks
}

// SecurePlan is the response of POST SecurePath.
type SecurePlan struct {
	Secured    bool           `json:"secured"` // false after a dry run in a cluster that is not secured
	Changes    []string       `json:"changes"`
	Risks      []SecurityRisk `json:"risks"`
	AdminToken string         `json:"admin_token,omitempty"` // set if the request has created an admin
}

// SecurityRisk is a property of a node that defeats the confinement of workers.
type SecurityRisk struct {
	Node   string `json:"node"`
	Peer   string `json:"peer"`
	Cause  string `json:"cause"`
	Remedy string `json:"remedy"`
}
