package catalog

// MaxRequest is the maximum size of a SetRequest in JSON, in bytes.
const MaxRequest = 2 * MaxConfigSize

// SetRequest is the body of PUT on an item. With the parameter dryRun=true, the request changes nothing.
type SetRequest struct {
	Files   Content `json:"files,omitempty"`
	Version int     `json:"version,omitempty"` // instead of Files: make this retained version current again
	Scope   *Scope  `json:"scope,omitempty"`   // nil keeps the scope, or selects DefaultScope for a new item

	NoRestart bool `json:"noRestart,omitempty"` // do not roll the services; see Item.Deferred
	// Stage stores Files as a version, but keeps the current one of an existing item. A release makes it current later.
	// The result describes that later change.
	Stage bool `json:"stage,omitempty"`

	// CallerGroup is the group to which the caller is limited, or "". The leader sets it.
	CallerGroup string `json:"-"`
	// ByDeployer reports whether the caller is a deployer. The leader sets it.
	ByDeployer bool `json:"-"`
}

// SetResult is the response to a SetRequest.
type SetResult struct {
	Item
	Previous int      `json:"previousVersion"`    // 0 for a new item; equal to Current if the content is unchanged
	Restarts []string `json:"restarts"`           // the services that roll, now or, if Deferred, at their next update
	Jobs     []string `json:"jobs"`               // the jobs whose next tasks get the new version
	Warnings []string `json:"warnings,omitempty"` // why a service could not be rolled
}

// Changed reports whether the request selected another version.
func (r SetResult) Changed() bool { return r.Previous != r.Current }

// Status is the response to GET on an item, and an element of List.
type Status struct {
	Item
	UsedBy []Consumer `json:"usedBy"`
	Files  Content    `json:"files,omitempty"` // only for GET on a config; the parameter version selects the version

	// Digest is that of the current Content. A list with embed=digest has it for the configs that the caller may read.
	Digest string `json:"digest,omitempty"`
}

// List is the response to GET on a collection.
type List struct {
	Items  []Status `json:"items"`
	Locked bool     `json:"locked,omitempty"` // the leader lacks the encryption key
}

// KeyPath is the API path of the cluster's encryption key. It has the POST endpoints export, import and rotate.
const KeyPath = "/muster/v1/secrets-key"

// Key is the cluster's encryption key in text form.
type Key struct {
	Key string `json:"key"`
}

// RotateRequest is the body of KeyPath/rotate.
type RotateRequest struct {
	Force bool `json:"force,omitempty"` // replace a lost key, which makes all stored values unreadable
}
