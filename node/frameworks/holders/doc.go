// Package holders tells the reader of a waiting message who has the missing resource. It names only the services, jobs,
// frameworks and groups that the reader may see, and adds up the rest.
package holders
