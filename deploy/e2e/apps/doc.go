// Package apps tests real applications as Compose projects. Each set-up writes a record before every disruption, and
// reads all records afterwards. The same set-ups run in Docker, to show that they are correct. README.md explains how to
// add one.
package apps
