// Package app is the definition of a service, in the form of Marathon's apps: what users
// send, in every form that is still around, becomes one present-day App with all defaults
// filled in, or errors that name the fields. It knows nothing of what runs.
package app
