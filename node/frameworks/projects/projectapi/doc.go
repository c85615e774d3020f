// Package projectapi runs the projects on the leader, and serves their HTTP API. It executes a project's actions by
// calling the handlers of the services, jobs, secrets and configs in the name of the user who has asked for them. A
// project therefore allows nothing that those APIs would deny.
package projectapi
