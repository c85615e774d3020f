package catalog

// RouteField is a field of an ingress route that names a secret.
type RouteField string

// The fields.
const (
	CertificateField RouteField = "certificateSecret"
	PasswordField    RouteField = "passwordSecret"
)

// RouteUse describes how a route of the ingress uses a secret. A route always gets the current version.
type RouteUse struct {
	Field RouteField
	Host  string
}
