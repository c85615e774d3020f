package registryconfig

// Path is where the agent's socket serves the Settings.
const Path = "/registry-settings"

// Settings holds what a node needs to pull from private image registries.
type Settings struct {
	Insecure []string           `json:"insecure,omitempty"` // hosts that may use HTTP or an unverified certificate
	Auths    map[string]Account `json:"auths,omitempty"`    // as in a Docker config
	CAs      string             `json:"cas,omitempty"`      // the machine's trusted certificates, in PEM form

	// Unavailable lists the registries whose credential helper failed. Their previous credentials still apply.
	Unavailable []string `json:"unavailable,omitempty"`
}

// Account is the credential for an image registry.
type Account struct {
	Username string `json:"username"`
	Password string `json:"password"`
}
