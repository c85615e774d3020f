// Package access applies the roles of users to the HTTP APIs. It decides which routes a role may use, ends the requests
// of users that lose their rights, and records changes in the audit log. Handlers make the finer decisions, which
// depend on the object of a request.
package access
