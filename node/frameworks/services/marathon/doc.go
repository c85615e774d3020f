// Package marathon serves the services scheduler through Marathon's HTTP API. It translates requests and responses,
// and leaves all decisions to package services.
package marathon
